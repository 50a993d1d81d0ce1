// Draws one blob's swarm: agents on a circle, nodes in its center, and a wedge for each transfer.

import {svg} from "./dom.js";

const WEDGES_MAX = 600;
const FEW_MEMBERS = 8;

/** Maps peer IDs to positions. Peers that were not polled are drawn too, unless that would crowd the circle. */
function placesOf(members) {
  const places = new Map(members.map(one => [one.id, {share: one.bytes_here / one.bytes || 0, label: one.number}]));
  const peers = members.flatMap(one => one.neighbours).sort((a, b) => a.peer_id.localeCompare(b.peer_id));
  for (const peer of peers)
    if (!places.has(peer.peer_id) && (peer.origin || members.length < FEW_MEMBERS))
      places.set(peer.peer_id, {share: peer.share, label: peer.ip, isNode: peer.origin});
  for (const isNode of [true, false]) {
    const ring = [...places.values()].filter(place => Boolean(place.isNode) === isNode);
    const distance = !isNode ? 80 : ring.length > 1 ? 28 : 0;
    ring.forEach((place, i) => Object.assign(place, {
      x: distance * Math.sin((2 * Math.PI * i) / ring.length),
      y: -distance * Math.cos((2 * Math.PI * i) / ring.length),
      r: Math.min(6, 230 / ring.length),
    }));
  }
  return places;
}

/** The largest transfers since the previous frame. */
function flowsOf(members, places) {
  const polled = new Set(members.map(one => one.id));
  const flows = members.flatMap(one => one.neighbours.filter(peer => places.has(peer.peer_id)).flatMap(peer => {
    const before = one.before?.neighbours.find(other => other.peer_id === peer.peer_id);
    const [here, there] = [places.get(one.id), places.get(peer.peer_id)];
    const received = {from: there, to: here, bytes: peer.bytes_from - (before?.bytes_from ?? 0)};
    const sent = {from: here, to: there, bytes: peer.bytes_to - (before?.bytes_to ?? 0)};
    return polled.has(peer.peer_id) ? [received] : [received, sent];
  }));
  return flows.filter(flow => flow.bytes > 0 && flow.from !== flow.to)
    .sort((a, b) => b.bytes - a.bytes).slice(0, WEDGES_MAX);
}

function wedge({from, to, bytes}, largest) {
  const width = (0.6 * to.r * bytes) / largest / Math.hypot(to.x - from.x, to.y - from.y);
  const [dx, dy] = [(to.y - from.y) * width, (from.x - to.x) * width];
  const points = [from.x + dx, from.y + dy, from.x - dx, from.y - dy, to.x, to.y];
  return svg("polygon", {class: from.isNode && "node", points});
}

function peer({x, y, r, share, label, isNode}) {
  return svg("g", {class: isNode && "node"},
    svg("circle", {class: "outline", cx: x, cy: y, r}),
    svg("circle", {cx: x, cy: y, r: r * Math.sqrt(share)}),
    r > 3 && svg("text", isNode ? {x, y: y + 11} : {x: 1.15 * x, y: 1.15 * y}, label));
}

export function swarmGraph(members) {
  const places = placesOf(members);
  const flows = flowsOf(members, places);
  return svg("svg", {class: "swarm", viewBox: "-100 -100 200 200", role: "img", "aria-label": "Transfers between peers"},
    flows.map(flow => wedge(flow, flows[0].bytes)),
    [...places.values()].map(peer));
}

/** `map` has a digit from 0 (none) to 9 (all) for each group of pieces. One path keeps hundreds of rows cheap. */
export function pieceMap(map = "") {
  const steps = [...map].map(digit => `V${9 - digit}h1`).join("");
  return svg("svg", {class: "pieces", viewBox: `0 0 ${map.length} 9`, preserveAspectRatio: "none", "aria-hidden": "true"},
    svg("path", {d: `M0 9${steps}V9z`}));
}
