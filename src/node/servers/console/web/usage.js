// Storage, quotas and the last hour's traffic, by team and subject.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, percent, podNames} from "./format.js";
import {badge, bar, card, empty, footnote, heading, link, muted, prose, table} from "./widgets.js";

const withBytes = (number, size) => (number || size ? [count(number), muted(` (${bytes(size)})`)] : null);

function quota({stored_bytes: stored, quota_bytes: limit}) {
  if (limit === undefined) return null;
  if (stored >= limit) return badge(`${bytes(limit)} reached`, "bad");
  return bar(stored, limit, `${percent(stored, limit)} of ${bytes(limit)}`);
}

const TRAFFIC = {
  "Open uploads": row => withBytes(row.uploads, row.upload_bytes),
  Pushes: row => withBytes(row.pushes, row.pushed_bytes),
};

const STORAGE = {
  Stored: row => bytes(row.stored_bytes),
  Untagged: row => row.untagged_bytes === undefined ? "–" : bytes(row.untagged_bytes),
  Unreferenced: row => bytes(row.unreferenced_bytes),
  Cached: row => row.cached_bytes === undefined ? "–" : bytes(row.cached_bytes),
  ...TRAFFIC,
  "Upstream requests": row => count(row.upstream_requests),
};

export async function showUsage({root, query, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  root.append(heading(query.team ?? "Usage", "Pushes and upstream requests are those of the last hour."), view);
  await poll(signal, 15, async () => {
    const {teams, repositories, subjects, incomplete} = await get("/usage", {repositories: query.team}, signal);
    render(view,
      card("Teams", table(teams, {Team: row => link("usage", {team: row.name}, podNames(`${row.name}/`).slice(0, -1)), Quota: quota, ...STORAGE}, "Nothing is stored yet.")),
      query.team && card("Repositories", table(repositories, {Repository: row => podNames(row.name), ...STORAGE}, "None.")),
      card("Subjects", table(subjects, {Subject: row => row.name, ...TRAFFIC}, "Nobody has pushed in the last hour.")),
      incomplete.map(text => footnote(prose(`Incomplete: ${text}`))));
  });
}
