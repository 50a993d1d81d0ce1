// Navigation. An address is #/PAGE?QUERY, and a page is an async function of {root, query, session, signal}.

import {showAccess} from "./access.js";
import {showAgents} from "./agents.js";
import {get, latestOnly, showError, sleep} from "./api.js";
import {html, render} from "./dom.js";
import {capitalize, setRenamings} from "./format.js";
import {showImage} from "./image.js";
import {showJobs} from "./jobs.js";
import {showOverview} from "./overview.js";
import {showRepositories, showTags} from "./repositories.js";
import {showStorage} from "./storage.js";
import {showSwarms} from "./swarms.js";
import {showUsage} from "./usage.js";
import {icon, strong} from "./widgets.js";

// `admin` only hides pages that would be empty. The node checks every request.
const PAGES = [
  {name: "overview", show: showOverview, admin: true},
  {name: "repositories", show: showRepositories},
  {name: "tags", show: showTags, parent: "repositories"},
  {name: "image", show: showImage, parent: "repositories"},
  {name: "usage", show: showUsage},
  {name: "access", show: showAccess, admin: true, teams: true},
  {name: "agents", show: showAgents, admin: true},
  {name: "swarms", show: showSwarms, admin: true},
  {name: "storage", show: showStorage, admin: true},
  {name: "jobs", show: showJobs, admin: true},
];

const nextSignal = latestOnly(new AbortController().signal);
let session = null;

async function navigate(signal) {
  session ??= await get("/console/session", {}, signal);
  setRenamings(session.renamings);
  render(document.getElementById("session"),
    strong(session.subject?.replace(/^user:/, "") ?? "Authentication is off"), `${session.node} · ${session.version}`);

  const allowed = PAGES.filter(page => session.admin || !page.admin || (page.teams && session.team_admin));
  const [name, query] = location.hash.slice(2).split("?");
  const page = name ? PAGES.find(other => other.name === name) : allowed[0];
  render(document.getElementById("menu"), allowed.filter(entry => !entry.parent).map(entry =>
    html("a", {href: `#/${entry.name}`, "aria-current": entry.name === (page?.parent ?? page?.name) && "page"},
      icon(entry.name), capitalize(entry.name))));

  const root = html("div", {id: "page", class: "stack"});
  document.getElementById("page").replaceWith(root);
  showError("");
  if (!page) throw new Error("This page does not exist.");
  if (!allowed.includes(page)) throw new Error("This page requires the admin permission and the admin port.");
  await page.show({root, query: Object.fromEntries(new URLSearchParams(query)), session, signal});
}

function openPage() {
  const signal = nextSignal();
  navigate(signal).catch(error => signal.aborted || showError(error.message));
}

async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text).then(() => true, () => false);
  // Browsers offer navigator.clipboard only with TLS.
  document.addEventListener("copy", event => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  }, {once: true});
  return document.execCommand("copy");
}

document.addEventListener("click", async ({target}) => {
  const text = target.closest("[data-copy]")?.dataset.copy;
  if (!text) return;
  const message = html("span", {}, await copy(text) ? `Copied ${text}` : "The browser denied access to the clipboard.");
  document.getElementById("toast").replaceChildren(message);
  await sleep(3);
  message.remove();
});

addEventListener("hashchange", () => {
  document.querySelector("main").focus();
  scrollTo(0, 0);
  openPage();
});

if (location.pathname === "/swarm" && !location.hash) location.replace("#/swarms");
else openPage();
