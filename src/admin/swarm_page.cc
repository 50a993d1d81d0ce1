#include "src/admin/swarm.h"

namespace kraken::admin {
namespace {

// Live or recorded, it draws a list of looks; a rate is the difference between two of them.
constexpr std::string_view kPage = R"page(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Kraken: the swarm</title>
<style>
  :root { color-scheme: light dark; --line: #8884; --peer: #2a7; --node: #d82; }
  body { font: 15px/1.5 system-ui, sans-serif; max-width: 80rem; margin: 2rem auto; padding: 0 1rem; }
  h1 { font-size: 1.4rem; margin: 0; }
  nav, main { display: flex; flex-wrap: wrap; gap: .6rem 1rem; align-items: center; margin: 1rem 0; }
  main { align-items: start; } #at { flex: 1; } select { max-width: 100%; }
  figure { flex: 1 1 20rem; margin: 0; } figcaption, th { opacity: .7; }
  section { flex: 1.4 1 30rem; max-height: 75vh; overflow: auto; }
  table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; white-space: nowrap; }
  th, td { text-align: left; padding: .2rem .8rem .2rem 0; border-bottom: 1px solid var(--line); }
  td i { display: block; width: 12rem; height: .8rem; outline: 1px solid var(--line); }
  svg text { font-size: 4px; fill: currentColor; text-anchor: middle; dominant-baseline: middle; }
  #wrong { color: #c33; }
</style>
<h1><a href="/">Kraken</a>: the swarm</h1>
<nav>
  <select id="blob" aria-label="Blob"></select>
  <button id="live">Live</button><button id="play">Play</button>
  <input id="at" type="range" min="0" max="0" aria-label="Time">
  <button id="save">Save</button><label>Replay <input id="file" type="file"></label>
</nav>
<p id="words">Loading transfers...</p>
<p id="wrong" role="alert"></p>
<main>
  <figure>
    <svg id="graph" viewBox="-100 -100 200 200" role="img" aria-label="Transfers between peers"></svg>
    <figcaption>Each agent's circle fills as it downloads the blob. Nodes are orange, in the center.
      A wedge points from uploader to downloader; its width shows the transfer rate.</figcaption>
  </figure>
  <section><table>
    <thead><tr><th>#<th>host<th>pieces<th>progress<th>rate<th>from peers<th>waiting for</thead>
    <tbody id="hosts"></tbody>
  </table></section>
</main>
<script>
const KEPT = 300, WEDGES = 600;
const $ = id => document.getElementById(id);
const percent = (part, whole) => whole ? Math.floor(100 * part / whole) + " %" : "";
const sum = (list, of) => list.reduce((all, one) => all + of(one), 0);
const pause = seconds => new Promise(done => setTimeout(done, 1000 * seconds));
let looks = [], isRecording = false, chosen = "", listed = "";
let turn = 0;  // whatever plays or asks ends when this changes

function bytes(n) {
  const unit = Math.max(0, Math.min(4, Math.floor(Math.log2(n) / 10)));
  return (n / 1024 ** unit).toFixed(unit ? 1 : 0) + " " + ["B", "KB", "MB", "GB", "TB"][unit];
}
function add(tag, attributes, text = "") {
  const element = $("graph").appendChild(document.createElementNS("http://www.w3.org/2000/svg", tag));
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.textContent = text;
}

// What `kraken swarm record` writes is one host's.
const hostsOf = look => look.hosts ?? [look];
function membersOf(look, digest) {
  const members = hostsOf(look).flatMap(host => host.torrents.filter(one => one.digest == digest)
    .map(one => ({...one, id: host.peer_id, ip: host.ip ?? "this agent", name: host.name ?? ""})));
  members.sort((a, b) => a.ip.localeCompare(b.ip, "en", {numeric: true}));
  return new Map(members.map(one => [one.id, one]));
}

// Until somebody chooses: the one of which most is missing, else the one that was shown.
function chooseBlob(look) {
  const blobs = new Map();
  for (const one of hostsOf(look).flatMap(host => host.torrents))
    blobs.set(one.digest, {...one, missing: (blobs.get(one.digest)?.missing ?? 0) + one.bytes - one.bytes_here});
  const shown = blobs.get($("blob").value), digests = [...blobs.keys()].sort();
  const busiest = [...blobs.values()].sort((a, b) => b.missing - a.missing || b.bytes - a.bytes)[0];
  if (listed != digests.join())
    $("blob").replaceChildren(...digests.map(digest =>
      new Option(`${blobs.get(digest).repository} ${digest.slice(0, 19)}, ${bytes(blobs.get(digest).bytes)}`, digest)));
  listed = digests.join();
  const stays = shown && (shown.missing || !busiest.missing);
  return $("blob").value = (blobs.get(chosen) ?? (stays ? shown : busiest))?.digest ?? "";
}

// Neighbours that were not asked are drawn too, unless there is a fleet of them.
function placesOf(members) {
  const places = new Map(members.map((one, i) => [one.id, {share: one.bytes_here / one.bytes, label: i + 1}]));
  const others = members.flatMap(one => one.neighbours).sort((a, b) => a.peer_id.localeCompare(b.peer_id));
  for (const peer of others)
    if (!places.has(peer.peer_id) && (peer.origin || members.length < 8))
      places.set(peer.peer_id, {share: peer.share, label: peer.ip, origin: peer.origin});
  for (const origin of [true, false]) {
    const ring = [...places.values()].filter(place => !!place.origin == origin);
    const radius = !origin ? 82 : ring.length > 1 ? 24 : 0;
    ring.forEach((place, i) => Object.assign(place, {
      x: radius * Math.sin(2 * Math.PI * i / ring.length), y: -radius * Math.cos(2 * Math.PI * i / ring.length),
      r: Math.min(5, 230 / ring.length), fill: origin ? "var(--node)" : "var(--peer)"}));
  }
  return places;
}

function flowsOf(members, places) {
  const asked = new Set(members.map(one => one.id));
  return members.flatMap(one => one.neighbours.filter(peer => places.has(peer.peer_id)).flatMap(peer => {
    const was = one.before?.neighbours.find(other => other.peer_id == peer.peer_id);
    const here = places.get(one.id), there = places.get(peer.peer_id);
    const got = {from: there, to: here, bytes: peer.bytes_from - (was?.bytes_from ?? 0)};
    return asked.has(peer.peer_id) ? [got] : [got, {from: here, to: there, bytes: peer.bytes_to - (was?.bytes_to ?? 0)}];
  })).filter(flow => flow.bytes > 0 && flow.from != flow.to).sort((a, b) => b.bytes - a.bytes).slice(0, WEDGES);
}

function drawGraph(members) {
  const places = placesOf(members), flows = flowsOf(members, places);
  $("graph").replaceChildren();
  for (const {from, to, bytes} of flows) {
    const width = .6 * to.r * bytes / flows[0].bytes / Math.hypot(to.x - from.x, to.y - from.y);
    const dx = (to.y - from.y) * width, dy = (from.x - to.x) * width;
    const points = [from.x + dx, from.y + dy, from.x - dx, from.y - dy, to.x, to.y];
    add("polygon", {points, fill: from.fill, opacity: from.origin ? .8 : .35});
  }
  for (const {x, y, r, share, fill, label, origin} of places.values()) {
    add("circle", {cx: x, cy: y, r, fill: "Canvas", stroke: fill, "stroke-width": .4});
    add("circle", {cx: x, cy: y, r: r * Math.sqrt(share), fill});
    const out = 1 + 10 / Math.hypot(x, y);
    if (r > 3) add("text", origin ? {x, y: y + 9} : {x: x * out, y: y * out}, label);
  }
}

function drawTable(members) {
  $("hosts").replaceChildren();
  members.forEach((one, i) => {
    const map = document.createElement("i"), digits = [...one.map ?? ""], row = $("hosts").insertRow();
    const stops = digits.map((digit, at) => `rgb(34 170 119 / ${digit / 9}) 0 ${100 * (at + 1) / digits.length}%`);
    map.style.background = `linear-gradient(90deg, ${stops})`;
    row.title = one.name;
    const fromPeers = percent(one.bytes_from_peers, one.bytes_from_peers + one.bytes_from_origins);
    const rate = one.rate > 0 ? bytes(one.rate) + "/s" : "";
    for (const cell of [i + 1, one.ip, map, percent(one.bytes_here, one.bytes), rate, fromPeers, one.waits_for])
      row.insertCell().append(cell);
  });
}

function show(at) {
  const look = looks[at], earlier = looks[at - 1];
  if (!look) return;
  $("at").max = looks.length - 1;
  $("at").value = at;
  const digest = chooseBlob(look), members = [...membersOf(look, digest).values()];
  const before = earlier ? membersOf(earlier, digest) : new Map();
  for (const one of members) {
    one.before = before.get(one.id);
    one.rate = one.before ? (one.bytes_here - one.before.bytes_here) / (look.seconds - earlier.seconds) : 0;
  }
  drawGraph(members);
  drawTable(members);
  const state = !members.length ? "no active transfers." :
    `${sum(members, one => one.complete)} of ${members.length} complete; ` +
    `total download rate ${bytes(Math.max(0, sum(members, one => one.rate)))}/s.`;
  const sample = look.agents > hostsOf(look).length ? ` ${hostsOf(look).length} of ${look.agents} agents are shown.` : "";
  $("words").textContent = `${isRecording ? "Recorded, at" : "At"} ${look.seconds.toFixed(1)} s: ${state}${sample}`;
  $("wrong").textContent = look.unanswered?.length ? `No response from ${look.unanswered.length} agent(s): ${look.unanswered[0]}` : "";
}

async function live() {
  if (isRecording) looks = [];
  isRecording = false;
  for (const mine = ++turn; mine == turn; await pause(1)) {
    if (document.hidden) continue;
    try {
      const answer = await fetch("/swarm/look");
      if (!answer.ok) throw new Error(await answer.text());
      const look = await answer.json();
      if (mine != turn) return;
      looks = [...looks.slice(1 - KEPT), {...look, seconds: performance.now() / 1000}];
      show(looks.length - 1);
    } catch (error) { $("wrong").textContent = "Request to this node failed: " + error.message; }
  }
}

async function play(at) {
  for (const mine = ++turn; mine == turn && at < looks.length; at++) {
    show(at);
    await pause(Math.min(1, (looks[at + 1] ?? looks[at]).seconds - looks[at].seconds));
  }
}

async function replay(file) {
  turn++;
  try {
    // PowerShell redirects into UTF-16.
    const raw = new Uint8Array(await file.arrayBuffer());
    const lines = new TextDecoder(raw[0] == 0xff ? "utf-16le" : "utf-8").decode(raw).split("\n");
    const read = lines.filter(line => line.trim()).map(line => JSON.parse(line));
    if (!read.length || !read.every(look => look.seconds >= 0 && hostsOf(look).every(host => host.torrents)))
      throw new Error("each line must have the fields seconds and torrents");
    [looks, isRecording] = [read, true];
    await play(0);
  } catch (error) { $("wrong").textContent = `${file.name} is not a swarm recording: ${error.message}`; }
}

function save() {
  const href = URL.createObjectURL(new Blob(looks.map(look => JSON.stringify(look) + "\n")));
  Object.assign(document.createElement("a"), {href, download: "swarm.jsonl"}).click();
  URL.revokeObjectURL(href);
}

$("live").onclick = live;
$("save").onclick = save;
$("play").onclick = () => play($("at").value == $("at").max ? 0 : +$("at").value);
$("at").oninput = () => { turn++; show(+$("at").value); };
$("blob").onchange = () => { chosen = $("blob").value; show(+$("at").value); };
$("file").onchange = () => $("file").files.length && replay($("file").files[0]);
live();
</script>
</html>
)page";

}  // namespace

std::string_view swarm_page() { return kPage; }

}  // namespace kraken::admin
