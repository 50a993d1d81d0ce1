// Running and recent jobs, and the schedules.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, duration, podNames} from "./format.js";
import {badge, bar, card, empty, heading, muted, prose, strong, table, time} from "./widgets.js";

const title = job => [strong(job.kind), ` ${podNames(job.subject)}`, job.dry_run && muted(" (dry run)")];

function progress({done, total, phase}) {
  if (total) return bar(done, total, `${count(done)} of ${count(total)} ${phase}`);
  return phase ? `${phase}: ${count(done)}` : null;
}

const totals = counts => Object.entries(counts).filter(([, value]) => value).map(([name, value]) =>
  `${name.replaceAll("_", " ")}: ${name.endsWith("bytes") ? bytes(value) : count(value)}`).join(", ") || null;

const JOB_COLUMNS = {
  Job: job => [title(job), html("div", {}, html("code", {class: "digest"}, job.id))],
  State: job => html("span", {class: "nowrap"}, badge(job.state, {SUCCESS: "good", FAIL: "bad"}[job.state])),
  Started: job => [time(job.started_ms), muted(job.by && ` by ${job.by}`, job.node && ` on ${job.node}`)],
  Progress: progress,
  Result: job => (job.error ? prose(job.error) : totals(job.counts)),
};

const SCHEDULE_COLUMNS = {
  Job: title,
  Every: schedule => duration(schedule.interval_ms / 1000),
  Last: schedule => (schedule.last_ms ? time(schedule.last_ms) : "Never"),
  Next: schedule => (schedule.paused ? [badge("Paused"), prose(schedule.paused)] : time(schedule.next_ms)),
};

export async function showJobs({root, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  root.append(heading("Jobs", prose("Stop one with `kraken job cancel ID`.")), view);
  await poll(signal, 3, async () => {
    const {jobs, schedules} = await get("/jobs", {}, signal);
    render(view, card("Schedules", table(schedules, SCHEDULE_COLUMNS)), card("Runs", table(jobs, JOB_COLUMNS, "No job has run yet.")));
  });
}
