// The agents that report to any node, and preheat jobs.

import {get, latestOnly, poll, rememberQuery} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, duration, plural, podNames} from "./format.js";
import {badge, bar, card, empty, footnote, heading, prose, searchBox, strong, table, time} from "./widgets.js";

const COLUMNS = {
  Agent: agent => strong(agent.name),
  Address: agent => agent.address,
  State: agent => (agent.problem ? [badge("Problem", "warn"), prose(agent.problem)] : badge("Ready", "good")),
  Version: agent => agent.version,
  Zone: agent => agent.zone || null,
  Cache: agent => bytes(agent.cache_bytes),
  "Last pull": agent => (agent.last_pull_seconds === undefined ? null : `${duration(agent.last_pull_seconds)} ago`),
  "Reports to": agent => agent.node,
  "Last report": agent => `${duration(agent.heard_seconds)} ago`,
};

const PREHEATS_SHOWN = 20;
const PREHEAT_COLUMNS = {
  Image: job => strong(podNames(job.image)),
  State: job => badge(job.state, {SUCCESS: "good", FAIL: "bad"}[job.state]),
  Targets: job => [`${job.done} of ${job.of}`, job.failed > 0 && `, ${job.failed} failed`],
  Fetched: job => bar(job.done_bytes, job.total_bytes, bytes(job.done_bytes)),
  Started: job => time(job.created),
};

/** The list needs a quorum, so its failure must not hide the agents. */
const preheatTable = signal => get("/preheat", {}, signal).then(
  ({jobs}) => table(jobs.sort((a, b) => b.created.localeCompare(a.created)).slice(0, PREHEATS_SHOWN), PREHEAT_COLUMNS,
    "None. Run `kraken preheat start IMAGE` to fetch an image ahead of a deployment."),
  error => empty(error.message));

export async function showAgents({root, query, signal}) {
  const list = html("div", {}, empty("Loading…"));
  const preheats = html("div", {}, empty("Loading…"));
  const nextSignal = latestOnly(signal);

  function watch(search) {
    rememberQuery({search});
    const current = nextSignal();
    poll(current, 5, async () => {
      const {agents, omitted, errors} = await get("/console/agents", {search}, current);
      render(list,
        errors.map(error => html("p", {class: "notice warn"}, `The list may be incomplete: ${error}`)),
        table(agents, COLUMNS, search ? "No agent matches." : "No agent has reported in the last 90 seconds."),
        footnote(plural(agents.length, "agent"), omitted > 0 && `. Use the search to find the other ${count(omitted)}.`));
      const jobs = await preheatTable(current);
      if (!current.aborted) render(preheats, jobs);
    });
  }

  root.append(
    heading("Agents", "Agents report every 30 seconds. Those with a problem are listed first."),
    card(null, searchBox("Search by name or address", query.search, watch), list),
    card("Recent preheats", preheats));
  watch(query.search);
}
