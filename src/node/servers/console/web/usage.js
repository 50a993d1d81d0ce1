// Storage, quotas and the last hour's traffic, by team and subject.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, podName} from "./format.js";
import {badge, bar, card, empty, footnote, heading, link, muted, nowrap, prose, table, warning} from "./widgets.js";

const withBytes = (number, size) => (number || size ? [nowrap(count(number)), html("div", {}, nowrap(muted(bytes(size))))] : null);

function quota({quota_used_bytes: used, quota_bytes: limit, refusal}) {
  if (limit === undefined) return null;
  return [html("div", {}, nowrap(`${bytes(used)} of ${bytes(limit)}`)), refusal ? badge("Full", "bad") : bar(used, limit)];
}

const TRAFFIC = {
  "Open uploads": row => withBytes(row.uploads, row.upload_bytes),
  Pushes: row => withBytes(row.pushes, row.pushed_bytes),
};

const STORAGE = {
  Stored: row => nowrap(bytes(row.stored_bytes)),
  Cached: row => [row.cached_bytes_at_least && "at least ", nowrap(bytes(row.cached_bytes_at_least ?? row.cached_bytes))],
  Untagged: row => nowrap(bytes(row.untagged_bytes)),
  Unreferenced: row => nowrap(bytes(row.unreferenced_bytes)),
  ...TRAFFIC,
  Upstream: row => count(row.upstream_requests),
};

export async function showUsage({root, query, session, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  const scope = session.cluster_admin ? "" : " Only repositories that you may pull are counted, but a quota shows its whole use.";
  root.append(heading(podName(query.team) ?? "Usage", `Pushes and requests to upstreams are those of the last hour.${scope}`), view);
  const nobody = session.subject
    ? "Nobody has pushed to these repositories in the last hour."
    : "Authentication is off, so pushes have no subject.";
  await poll(signal, 15, async () => {
    const {teams, repositories, subjects, incomplete} = await get("/usage", {repositories: query.team}, signal);
    render(view,
      teams.map(team => team.refusal && warning(prose(`Pushes are refused: ${team.refusal}`))),
      card("Teams", table(teams, {Team: row => link("usage", {team: row.name}, podName(row.name)), Quota: quota, ...STORAGE}, "Nothing is stored yet.")),
      query.team && card("Repositories", table(repositories, {Repository: row => link("tags", {name: row.name}, podName(row.name)), ...STORAGE})),
      card("Subjects", table(subjects, {Subject: row => row.name, ...TRAFFIC}, nobody)),
      incomplete.map(text => footnote(prose(`Incomplete: ${text}`))));
  });
}
