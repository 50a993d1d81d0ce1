// Requests to the node. Each takes the AbortSignal of its page, which fires when the user navigates away.

import {podNames} from "./format.js";

const TIMEOUT_MS = 30_000;

export function withQuery(path, parameters = {}) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
  return query ? `${path}?${query.replaceAll("%2F", "/").replaceAll("%3A", ":")}` : path;
}

/** Changes the query in the address bar without opening the page again. Back and reload also restore `state`. */
export function rememberQuery(query, state = null) {
  history.replaceState(state, "", withQuery(location.hash.split("?")[0] || "#/", query));
}

export async function get(path, parameters, signal) {
  // Resolved against the origin, because fetch() rejects a page address that contains a password.
  const response = await fetch(location.origin + withQuery(path, parameters), {
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
  }).catch(cause => {
    if (cause.name === "TimeoutError") throw new Error(`${location.host} has not answered in ${TIMEOUT_MS / 1000} seconds.`, {cause});
    throw new Error(`Cannot reach ${location.host}. Every node serves this console.`, {cause});
  });
  if (response.ok) return response.json();
  const advice = response.status === 503 ? ". The administrator's Overview, or kraken status, shows the cause." : "";
  throw new Error(`${podNames((await response.text()).trim()) || response.statusText} (HTTP ${response.status})${advice}`);
}

/** Shows `message` above the page; an empty one hides the notice. */
export function showError(message) {
  const notice = document.getElementById("error");
  if (notice.textContent !== message) notice.textContent = message;
  notice.hidden = !message;
}

/** Runs `work` and reports its failure, unless it was aborted. */
export async function attempt(signal, work) {
  const message = await work().then(() => "", error => error.message);
  if (!signal.aborted) showError(message);
}

export const sleep = seconds => new Promise(resolve => setTimeout(resolve, 1000 * seconds));

/** Repeats `work` until aborted, except while the tab is hidden. */
export async function poll(signal, seconds, work) {
  let updated = null;
  while (!signal.aborted) {
    if (document.hidden) {
      await new Promise(resolve => document.addEventListener("visibilitychange", resolve, {once: true}));
      continue;
    }
    await attempt(signal, async () => {
      await work().catch(cause => {
        throw updated ? new Error(`Not updated since ${updated.toLocaleTimeString()}: ${cause.message}`) : cause;
      });
      updated = new Date();
    });
    await sleep(seconds);
  }
}

/** Returns a function that makes a new signal and aborts the one it made before. */
export function latestOnly(signal) {
  let controller = null;
  return () => {
    controller?.abort();
    controller = new AbortController();
    return AbortSignal.any([signal, controller.signal]);
  };
}
