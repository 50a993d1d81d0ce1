// A searchable list from a /catalog route. The node searches and pages, so the browser holds one page at a time.

import {attempt, get, latestOnly, rememberQuery} from "./api.js";
import {html, render} from "./dom.js";
import {card, empty, muted, searchBox, table} from "./widgets.js";

const PAGE_SIZE = 25;
const PARALLEL_REQUESTS = 4;

/** A node limits the names that one request searches, so a page can take several. */
async function loadPage(path, sort, field, search, after, signal) {
  const items = [];
  let next = after;
  do {
    const page = await get(path, {q: search, sort, after: next, limit: PAGE_SIZE - items.length}, signal);
    items.push(...page[field]);
    next = page.next;
  } while (next && items.length < PAGE_SIZE);
  return {items, next};
}

/**
 * `field` names the response's array. Once a page is shown, each item gets the result of `detailsOf(item, signal)` as
 * `details`, or its failure as `error`.
 */
export function pagedList({path, sort, field, label, columns, detailsOf, whenEmpty, query, signal}) {
  let {search} = query;
  // Of this page and the earlier ones. A link from elsewhere has only its own, so null stands for those in between.
  let cursors = history.state?.cursors ?? (query.after ? [null, query.after] : [""]);
  let next = null;
  const nextSignal = latestOnly(signal);
  const list = html("div", {}, empty("Loading…"));
  const summary = muted();
  const back = html("button", {onclick: () => open(cursors.at(-2) === null ? [""] : cursors.slice(0, -1))});
  const forward = html("button", {disabled: true, onclick: () => next && open([...cursors, next])}, "Next");

  async function load(current) {
    const page = await loadPage(path, sort, field, search, cursors.at(-1), current).catch(error => {
      if (!current.aborted) render(list);
      throw error;
    });
    const draw = () => render(list, table(page.items, columns, search ? `No ${field} match.` : whenEmpty));
    draw();
    next = page.next;
    forward.disabled = !next;
    render(summary, `${page.items.length} shown`);

    const pending = [...page.items];
    await Promise.all(Array.from({length: PARALLEL_REQUESTS}, async () => {
      for (let item = pending.shift(); item; item = pending.shift()) {
        Object.assign(item, await detailsOf(item, current).then(details => ({details}), error => ({error})));
        current.throwIfAborted();
        draw();
      }
    }));
  }

  function open(newCursors) {
    [cursors, next] = [newCursors, null];
    back.disabled = cursors.length === 1;
    back.textContent = cursors.at(-2) === null ? "First page" : "Previous";
    rememberQuery({...query, search, after: cursors.at(-1)}, {cursors});
    const current = nextSignal();
    attempt(current, () => load(current));
  }

  function find(text) {
    search = text;
    open([""]);
  }

  open(cursors);
  return card(null, searchBox(label, search, find), list,
    html("div", {class: "toolbar pager"}, summary, back, forward));
}
