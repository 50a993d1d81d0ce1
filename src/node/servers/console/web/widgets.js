// Elements that several pages share.

import {withQuery} from "./api.js";
import {html, svg} from "./dom.js";
import {NONE, duration, podNames, shortDigest} from "./format.js";

const ICONS = {
  overview: "M2 10h4l2-6 4 12 2-6h4",
  repositories: "M10 2l7 4v8l-7 4-7-4V6zM3 6l7 4 7-4M10 10v8",
  agents: "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1",
  swarms: "M8 2h4v4H8zM2 13h4v4H2zM14 13h4v4h-4zM9 6l-4 7M11 6l4 7M6 15h8",
  storage: "M3 5c0-4 14-4 14 0S3 9 3 5v10c0 4 14 4 14 0V5M3 10c0 4 14 4 14 0",
  usage: "M3 3v14h14M7 14v-3M11 14V5M15 14V8",
  access: "M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3M10 12v2",
  jobs: "M10 2a8 8 0 1 0 0 16 8 8 0 0 0 0-16M10 6v4l3 2",
  copy: "M7 7h10v10H7zM13 4V3H3v10h1",
  search: "M13 13A5.6 5.6 0 1 0 5 5a5.6 5.6 0 0 0 8 8l4 4",
  good: "M4 11l4 4 8-9",
  warn: "M10 4v8M10 15.5v.5",
  bad: "M5 5l10 10M15 5L5 15",
};
const TYPING_DELAY_MS = 250;

export const icon = name =>
  svg("svg", {class: "icon", viewBox: "0 0 20 20", "aria-hidden": "true"}, svg("path", {d: ICONS[name]}));

export const link = (page, query, ...content) => html("a", {href: withQuery(`#/${page}`, query)}, content);
export const muted = (...content) => html("span", {class: "muted"}, content);
export const nowrap = content => content && html("span", {class: "nowrap"}, content);
export const strong = (...content) => html("strong", {}, content);
export const empty = (...content) => html("p", {class: "empty"}, content);
export const footnote = (...content) => html("p", {class: "footnote"}, content);
export const warning = (...content) => html("p", {class: "card notice warn"}, content);
export const digest = value => html("code", {class: "digest", title: value}, shortDigest(value));

/** `tone` is "good", "warn", "bad" or absent. */
export const badge = (text, tone) => html("span", {class: `badge ${tone ?? ""}`}, tone && icon(tone), text);

/** Text in which `backticks` mark commands, as in the node's messages. */
export const prose = text => podNames(text).split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part));

export function heading(title, subtitle, trail = []) {
  document.title = `${title} · Kraken`;
  return html("div", {class: "heading"},
    trail.length > 0 && html("nav", {class: "trail", "aria-label": "Breadcrumb"}, trail),
    html("h1", {}, title),
    subtitle && html("p", {class: "muted"}, subtitle));
}

export const card = (title, ...content) =>
  html("section", {class: "card", "aria-label": title}, title && html("h2", {}, title), content);

export const tile = (label, value, note) =>
  html("div", {class: "card tile"}, muted(label), strong(value), html("small", {class: "muted"}, note));

export const bar = (part, whole, text) =>
  html("span", {class: "bar"}, html("progress", {value: part, max: whole || 1, "aria-hidden": "true"}), text);

export function time(value) {
  const date = new Date(value ?? NaN);
  if (!(date > 0)) return NONE;
  const seconds = (Date.now() - date) / 1000;
  return html("time", {datetime: date.toISOString(), title: date.toLocaleString()},
    seconds < -5 ? `in ${duration(-seconds)}` : `${duration(Math.max(0, seconds))} ago`);
}

/** `columns` maps each title to a function from an item to its cell. On narrow screens, CSS stacks the cells. */
export function table(items, columns, whenEmpty) {
  if (items.length === 0) return empty(prose(whenEmpty ?? "None."));
  const cells = (item, i) => Object.entries(columns).map(([title, cellOf]) =>
    html("td", {"data-label": title}, html("div", {}, cellOf(item, i) ?? NONE)));
  return html("table", {},
    html("thead", {}, html("tr", {}, Object.keys(columns).map(title => html("th", {scope: "col"}, title)))),
    html("tbody", {}, items.map((item, i) => html("tr", {}, cells(item, i)))));
}

/** Names and values; empty values are left out. */
export const facts = values =>
  html("dl", {}, Object.entries(values).filter(([, value]) => value).map(([name, value]) =>
    [html("dt", {}, name), html("dd", {}, value)]));

export const copyButton = text =>
  html("button", {class: "copy", "data-copy": text, title: text, "aria-label": `Copy ${text}`}, icon("copy"));

export const command = text => html("div", {class: "command"}, html("code", {}, text), copyButton(text));

export function searchBox(label, value, onChange) {
  let timer = null;
  const oninput = ({target}) => {
    clearTimeout(timer);
    timer = setTimeout(() => target.isConnected && onChange(target.value.trim()), TYPING_DELAY_MS);
  };
  return html("label", {class: "search"}, icon("search"),
    html("input", {type: "search", value, placeholder: label, "aria-label": label, maxlength: 512, oninput}));
}
