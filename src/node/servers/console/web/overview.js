// Health, problems, traffic, nodes and recent events.

import {get, poll} from "./api.js";
import {chart} from "./chart.js";
import {html, render} from "./dom.js";
import {NONE, bytes, capitalize, count, duration, latency, plural, podNames, rate, sum} from "./format.js";
import {
  badge, bar, card, command, empty, footnote, heading, icon, link, muted, nowrap, prose, strong, table, tile, time,
} from "./widgets.js";

const STATES = {
  ok: ["Healthy", "good"], unknown: ["Unknown", "warn"],
  degraded: ["Degraded", "warn"], unavailable: ["Unavailable", "bad"],
};
const CHARTS = [
  ["Pushed, with replicas", "received_bytes", rate],
  ["Tag lookups", "lookups", value => (value === undefined ? NONE : `${value.toFixed(1)}/s`)],
  ["Seeded to swarms", "seeded_bytes", rate],
  ["Tag lookup p99", "lookup_p99_seconds", latency],
];

/** Not every shell takes a comment, so the place goes before the command. */
function nextStep({next, node}) {
  const [text, place = node] = next.split("  # on ");
  return [place && muted(`Run on ${place}:`), command(text)];
}

function healthCard({health, problems, next, nodes, zone_risks: risks}) {
  const [title, tone] = STATES[health.state];
  const summary = capitalize(health.text.replace(/^.*?: /, "")); // without the state and its start
  return card(null,
    html("div", {class: `health ${tone}`}, icon(tone),
      html("div", {}, strong(title), html("p", {}, `${summary}. `, muted(prose(capitalize(next.words)), ".")))),
    problems.map(problem => html("div", {class: "problem"},
      html("p", {}, problem.severity === "page" ? badge("Critical", "bad") : badge("Warning", "warn"),
        strong(podNames(problem.subject)), muted(` · ${problem.code} · started `, time(problem.since))),
      html("p", {}, prose(problem.text)),
      problem.next && nextStep(problem))),
    nodes.some(node => node.open) && footnote("Anyone who reaches the nodes can read, write and administer without a login (access.open)."),
    [...new Set([...nodes.flatMap(node => node.notes ?? []), ...risks ?? []])].map(note => footnote(prose(capitalize(note)))));
}

function tiles({nodes, summary, backup, agent_states: agents = {}}) {
  const led = summary.total - summary.without_leader.length;
  const stored = nodes.map(node => node.disk?.blobs?.used_bytes).filter(Number.isFinite);
  return html("div", {class: "tiles"},
    tile("Nodes ready", `${sum(nodes, node => node.ready)} of ${nodes.length}`,
      `${led} of ${summary.total} shards have a leader`),
    tile("Agents ready", count(agents.ready ?? 0), link("agents", {},
      Object.entries(agents).filter(([state]) => state !== "ready").map(([state, n]) => `${count(n)} ${state}`).join(", ") || "List them")),
    tile("Blobs on disk", stored.length ? bytes(sum(stored, Number)) : NONE, `on ${plural(stored.length, "node")}`),
    tile("Last backup", backup?.last_success_at ? time(backup.last_success_at) : "None",
      backup?.next_at ? ["next ", time(backup.next_at)] : "not scheduled"));
}

function lastHour({last_hour: hour, savings}) {
  const share = (title, part) => tile(title, bytes(part),
    savings.received_bytes > 0 && `${Math.round((100 * part) / savings.received_bytes)}% of what hosts received`);
  return html("section", {class: "stack", "aria-label": "Last hour"},
    html("p", {}, strong(`In the last hour, hosts received ${bytes(savings.received_bytes)}. `),
      savings.spared_bytes !== null &&
        `Upstreams sent ${bytes(hour.upstream_bytes)} and were spared up to ${bytes(savings.spared_bytes)}. `,
      muted(`Agents served ${plural(hour.served, "request")}, failed ${count(hour.failed)} and passed on ${count(hour.passed_on)}. `,
        savings.partial && `These figures are ${savings.partial}.`)),
    html("div", {class: "tiles"},
      share("From their caches", savings.cache_bytes), share("From peers", savings.peer_bytes),
      share("From nodes", savings.node_bytes), share("From upstreams", savings.upstream_bytes)));
}

function charts({interval_seconds: interval, series, errors}) {
  return [
    html("div", {class: "tiles"}, CHARTS.map(([title, name, format]) =>
      chart(title, (series[name] ?? []).map((value, i) => ({age: i * interval, value})).reverse(), format))),
    errors.length > 0 && muted(`The charts leave out ${plural(errors.length, "node")} that did not respond.`),
  ];
}

const NODE_TONES = {ready: "good", waiting: "warn", "no pushes": "bad", down: "bad"};

const diskBar = disk =>
  disk?.total_bytes && bar(disk.total_bytes - disk.free_bytes, disk.total_bytes, `${bytes(disk.free_bytes)} free`);

const NODE_COLUMNS = {
  Node: node => strong(node.label),
  Address: node => node.host,
  State: node => nowrap(badge(capitalize(node.state), NODE_TONES[node.state])),
  "Shards led": node => node.groups?.led,
  Lag: node => count(node.groups?.lag_entries),
  "Blob disk": node => diskBar(node.disk?.blobs),
  Memory: node => bytes(node.resident_bytes),
  Agents: node => count(node.agents_known),
  Uptime: node => duration(node.uptime_s),
  Version: node => node.version && html("span", {title: node.commit}, node.version),
};

const EVENT_COLUMNS = {
  Time: event => time(event.time),
  Node: event => html("span", {class: "nowrap"}, event.node),
  Event: event => [badge(event.code), strong(podNames(event.subject)), " ", prose(event.text)],
};

export async function showOverview({root, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  root.append(heading("Overview"), view);
  await poll(signal, 5, async () => {
    const [status, rates, {events, unanswered}] = await Promise.all([
      get("/status", {brief: true}, signal), get("/console/rates", {}, signal), get("/events", {limit: 8}, signal)]);
    render(view, healthCard(status), tiles(status), lastHour(status), charts(rates),
      card("Nodes", table(status.nodes, NODE_COLUMNS)),
      card("Recent events", table(events.reverse(), EVENT_COLUMNS, "No events since the nodes started."),
        unanswered?.map(error => footnote(`No events from ${error}`))));
  });
}
