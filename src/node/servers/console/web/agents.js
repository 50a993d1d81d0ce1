// What `kraken agents` lists, and preheat jobs. The node filters, counts, sorts and pages.

import {get, latestOnly, poll, rememberQuery} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, capitalize, count, duration, plural, podName} from "./format.js";
import {badge, bar, card, empty, heading, link, muted, nowrap, prose, searchBox, strong, table, time} from "./widgets.js";

const PAGE_SIZE = 50;
const TONES = {problem: "warn", unknown: "warn", missing: "bad", ready: "good", stopped: undefined};
const ORDERS = {state: "State", name: "Name", version: "Version", zone: "Zone", cache: "Largest cache", report: "Oldest report"};

const ago = seconds => (Number.isFinite(seconds) ? nowrap(`${duration(seconds)} ago`) : null);

const COLUMNS = {
  Agent: agent => html("div", {class: "host"}, strong(agent.name), html("div", {class: "muted"}, agent.address)),
  State: agent => [nowrap(badge(capitalize(agent.state), TONES[agent.state])), agent.problem && prose(agent.problem)],
  Version: agent => nowrap(agent.version),
  Zone: agent => nowrap(agent.zone),
  Cache: agent => nowrap(bytes(agent.cache_bytes)),
  "Last pull": agent => ago(agent.heard_s + agent.last_pull_s),
  "Reports to": agent => nowrap(agent.node),
  "Last report": agent => ago(agent.heard_s),
};

/** Links that set one parameter of the query. `choices` are pairs of a value and its text. */
function choose(title, name, choices, query) {
  return html("nav", {class: "toolbar views choices", "aria-label": title}, muted(title), choices.map(([value, text]) => {
    const choice = link("agents", {...query, offset: "", [name]: value}, text);
    if ((query[name] ?? "") === value) choice.setAttribute("aria-current", "true");
    return choice;
  }));
}

function filters({states, versions}, query) {
  const counted = (counts, names, text) =>
    [["", "All"], ...names.filter(name => counts[name]).map(name => [name, `${text(name)} (${count(counts[name])})`])];
  return [
    choose("State", "state", counted(states, Object.keys(TONES), capitalize), query),
    choose("Version", "version", counted(versions, Object.keys(versions), String), query),
    choose("Sort by", "sort", Object.entries(ORDERS).map(([order, text]) => [order === "state" ? "" : order, text]), query),
  ];
}

function pager({agents, total}, query) {
  const offset = Number(query.offset ?? 0);
  const end = offset + agents.length;
  return html("div", {class: "toolbar pager"},
    muted(agents.length > 0 && agents.length < total && `${count(offset + 1)} to ${count(end)} of `, plural(total, "agent")),
    offset > 0 && link("agents", {...query, offset: Math.max(0, offset - PAGE_SIZE)}, "Previous"),
    end < total && link("agents", {...query, offset: end}, "Next"));
}

const PREHEATS_SHOWN = 20;
const PREHEAT_COLUMNS = {
  Image: job => strong(podName(job.image)),
  State: job => badge(job.state, {SUCCESS: "good", FAIL: "bad"}[job.state]),
  Targets: job => [`${job.done} of ${job.of}`, job.failed > 0 && `, ${job.failed} failed`,
    job.missing?.length > 0 && html("div", {class: "muted"}, prose(`Missing: ${job.missing.join(", ")}`))],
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

  function watch(wanted) {
    rememberQuery(wanted);
    const current = nextSignal();
    poll(current, 5, async () => {
      const found = await get("/agents", {...wanted, limit: PAGE_SIZE}, current);
      const isFiltered = ["search", "state", "version", "zone", "offset"].some(name => wanted[name]);
      render(list,
        found.unanswered.map(error => html("p", {class: "notice warn"}, `The list may be incomplete: ${error}`)),
        found.is_full && html("p", {class: "notice warn"},
          "A node has reached its limit of missing and stopped agents, and forgets the oldest."),
        filters(found, wanted),
        table(found.agents, COLUMNS, isFiltered ? "No agent matches." : "No agent has reported in the last day."),
        pager(found, wanted));
      const jobs = await preheatTable(current);
      if (!current.aborted) render(preheats, jobs);
    });
  }

  root.append(
    heading("Agents", "Agents report every 30 seconds. Missing and stopped ones are listed for a day."),
    card(null, searchBox("Search by name or address", query.search, search => watch({...query, search, offset: ""})), list),
    card("Recent preheats", preheats));
  watch(query);
}
