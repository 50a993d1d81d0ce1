// A line chart of the last five minutes, with its values as a table.

import {html, svg} from "./dom.js";
import {muted, strong, table} from "./widgets.js";

const SECONDS = 300;
const HEIGHT = 70;
const ROWS = 10;

const clock = point => new Date(Date.now() - 1000 * point.age).toLocaleTimeString();

/** Splits the points where a value is unknown. */
function runsOf(points) {
  const runs = [[]];
  for (const point of points) {
    if (point.value === null) runs.push([]);
    else runs.at(-1).push(point);
  }
  return runs.filter(run => run.length > 0);
}

/** `points` are {age in seconds, value or null}, oldest first. */
export function chart(title, points, format) {
  const runs = runsOf(points.filter(point => point.age <= SECONDS));
  const known = runs.flat();
  const peak = Math.max(...known.map(point => point.value));
  const x = point => (SECONDS - point.age).toFixed(1);
  const y = point => (HEIGHT * (1 - point.value / (peak || 1))).toFixed(1);
  const line = run => `M${run.map(point => `${x(point)} ${y(point)}`).join("L")}h0`;
  const area = run => `${line(run)}V${HEIGHT}H${x(run[0])}z`;
  const rows = known.toReversed().filter((_, i) => i % Math.ceil(known.length / ROWS) === 0);
  return html("section", {class: "card tile chart", "aria-label": title},
    muted(title), strong(format(points.at(-1)?.value)),
    svg("svg", {viewBox: `0 0 ${SECONDS} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true"},
      svg("path", {class: "grid", d: [0, HEIGHT / 2, HEIGHT].map(level => `M0 ${level}h${SECONDS}`).join("")}),
      svg("path", {class: "area", d: runs.map(area).join("")}),
      svg("path", {class: "line", d: runs.map(line).join("")}),
      known.map(point => svg("rect", {x: x(point) - 2.5, width: 5, height: HEIGHT},
        svg("title", {}, `${clock(point)}: ${format(point.value)}`)))),
    html("details", {},
      html("summary", {}, known.length ? `5 min peak: ${format(peak)}` : "No data in the last 5 min"),
      table(rows, {Time: clock, Value: point => format(point.value)})));
}
