// Live or recorded peer-to-peer transfers. A frame is one response of /swarm/look, or one line of a recording.

import {attempt, get, latestOnly, poll, sleep} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, percent, plural, podName, rate, sum} from "./format.js";
import {pieceMap, swarmGraph} from "./swarm_graph.js";
import {bar, card, digest, footnote, heading, muted, table} from "./widgets.js";

const FRAMES_KEPT = 300;
const SWARMS_LISTED = 8;

// `kraken swarm record` writes the frames of a single host.
const hostsOf = frame => frame.hosts ?? [frame];
const missing = member => member.bytes - member.bytes_here;
const fromPeers = members =>
  percent(sum(members, one => one.bytes_from_peers), sum(members, one => one.bytes_from_peers + one.bytes_from_origins));

function membersOf(frame) {
  return hostsOf(frame)
    .toSorted((a, b) => a.ip.localeCompare(b.ip, "en", {numeric: true}))
    .flatMap(host => host.torrents.map(one => ({...one, id: host.peer_id, name: host.name ?? host.ip ?? "this agent"})));
}

/** Unfinished swarms first, then large ones. */
function swarmsOf(frame, previous) {
  const earlier = new Map(previous && membersOf(previous).map(one => [one.id + one.digest, one]));
  const swarms = new Map();
  for (const one of membersOf(frame)) {
    if (!swarms.has(one.digest)) swarms.set(one.digest, {blob: one, members: []});
    const {members} = swarms.get(one.digest);
    const before = earlier.get(one.id + one.digest);
    const speed = before ? Math.max(0, one.bytes_here - before.bytes_here) / (frame.seconds - previous.seconds) : null;
    members.push({...one, before, speed, number: members.length + 1});
  }
  const isBusy = swarm => swarm.members.some(missing);
  return [...swarms.values()].sort((a, b) => isBusy(b) - isBusy(a) || b.blob.bytes - a.blob.bytes);
}

function swarmTable(swarms, selected) {
  return table(swarms, {
    Blob: ({blob}) => html("button", {"data-blob": blob.digest, "aria-pressed": String(blob === selected.blob)},
      digest(blob.digest)),
    Repository: ({blob}) => podName(blob.repository),
    Size: ({blob}) => bytes(blob.bytes),
    Complete: ({blob, members}) => bar(sum(members, one => one.bytes_here), blob.bytes * members.length,
      `${sum(members, one => one.complete)} of ${members.length}`),
    Rate: ({members}) => rate(members.some(one => one.before) && sum(members, one => one.speed)),
    "From peers": ({members}) => fromPeers(members),
  }, "No transfers. A swarm appears here when agents pull a large layer.");
}

function swarmDetails({members}) {
  return html("div", {class: "columns narrow-first"},
    card("Transfers", swarmGraph(members),
      footnote("Nodes are in the center. Each wedge points to the downloader, and its width shows the rate.")),
    card("Agents, slowest first", table(members.toSorted((a, b) => missing(b) - missing(a)), {
      Agent: one => [muted(`${one.number} `), one.name, one.waits_for && html("p", {}, muted(`waits for ${one.waits_for}`))],
      Pieces: one => html("span", {class: "bar"}, pieceMap(one.map), percent(one.bytes_here, one.bytes)),
      Rate: one => rate(one.speed),
      "From peers": one => fromPeers([one]),
    })));
}

function frameView(frame, previous, chosen) {
  const swarms = swarmsOf(frame, previous);
  const selected = swarms.find(({blob}) => blob.digest === chosen) ?? swarms[0];
  const others = swarms.slice(SWARMS_LISTED);
  const polled = hostsOf(frame).length;
  return [
    card("Blobs", swarmTable(swarms.slice(0, SWARMS_LISTED), selected),
      others.length > 0 && html("details", {}, html("summary", {}, `${others.length} more`), swarmTable(others, selected)),
      footnote(`${count(polled)} of ${plural(frame.agents ?? polled, "agent")} shown.`,
        frame.unanswered?.length > 0 && ` ${frame.unanswered.length} did not respond, including ${frame.unanswered[0]}`)),
    selected && swarmDetails(selected),
  ];
}

async function readRecording(file) {
  const raw = new Uint8Array(await file.arrayBuffer());
  const text = new TextDecoder(raw[0] === 0xff ? "utf-16le" : "utf-8").decode(raw); // PowerShell writes UTF-16
  try {
    const frames = text.trim().split(/\s*\n\s*/).map(line => JSON.parse(line));
    if (frames.every(frame => frame.seconds >= 0 && hostsOf(frame).every(host => host.torrents))) return frames;
    throw new Error("each line must have the fields seconds and torrents");
  } catch (error) {
    throw new Error(`${file.name} is not a swarm recording: ${error.message}`);
  }
}

function saveRecording(frames) {
  const href = URL.createObjectURL(new Blob(frames.map(frame => `${JSON.stringify(frame)}\n`)));
  html("a", {href, download: "swarm.jsonl"}).click();
  URL.revokeObjectURL(href);
}

export async function showSwarms({root, signal}) {
  let frames = [];
  let isRecording = false;
  let chosen = null;
  const nextSignal = latestOnly(signal);
  const view = html("div", {class: "stack", onclick: choose});
  const liveButton = html("button", {onclick: watch}, "Live");
  const slider = html("input", {type: "range", max: 0, "aria-label": "Time", oninput: seek});
  const position = muted();
  const picker = html("input", {type: "file", hidden: true, onchange: replay});

  function show(index) {
    if (!frames[index]) return;
    Object.assign(slider, {max: frames.length - 1, value: index});
    render(position, isRecording && "Recorded, ", `${(frames[index].seconds - frames[0].seconds).toFixed(1)} s`);
    render(view, frameView(frames[index], frames[index - 1], chosen));
  }

  /** Stops polling or playback, and returns the signal for what follows. */
  function setLive(isLive) {
    liveButton.setAttribute("aria-pressed", isLive);
    return nextSignal();
  }

  function watch() {
    if (isRecording) [frames, isRecording] = [[], false];
    const current = setLive(true);
    poll(current, 1, async () => {
      const frame = await get("/swarm/look", {}, current);
      frames = [...frames.slice(1 - FRAMES_KEPT), {...frame, seconds: performance.now() / 1000}];
      show(frames.length - 1);
    });
  }

  async function play(start) {
    const current = setLive(false);
    for (let i = start; i < frames.length && !current.aborted; i++) {
      show(i);
      await sleep(Math.min(1, (frames[i + 1] ?? frames[i]).seconds - frames[i].seconds));
    }
  }

  function seek() {
    setLive(false);
    show(slider.valueAsNumber);
  }

  function choose({target}) {
    chosen = target.closest("[data-blob]")?.dataset.blob ?? chosen;
    show(slider.valueAsNumber);
  }

  function replay() {
    if (picker.files.length === 0) return;
    setLive(false);
    attempt(signal, async () => {
      [frames, isRecording] = [await readRecording(picker.files[0]), true];
      picker.value = "";
      play(0);
    });
  }

  root.append(
    heading("Swarms", "Peer-to-peer transfers. The page keeps the last five minutes."),
    html("div", {class: "toolbar"}, liveButton,
      html("button", {onclick: () => play(slider.value === slider.max ? 0 : slider.valueAsNumber)}, "Play"),
      slider, position,
      html("button", {onclick: () => saveRecording(frames)}, "Save"),
      html("button", {onclick: () => picker.click()}, "Open recording"), picker),
    view);
  watch();
}
