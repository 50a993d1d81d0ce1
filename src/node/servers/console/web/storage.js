// Backups, backends, replication, placement, background tasks and certificates.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {NONE, bytes, capitalize, count, duration, podName} from "./format.js";
import {badge, card, empty, facts, footnote, heading, prose, strong, table, time} from "./widgets.js";

const CERTIFICATES = {Server: "server", External: "external", "Cluster CA": "ca", "Agent CA": "agents_ca"};

const failure = why => [badge("Failing", "bad"), prose(why)];
const backlog = (waiting, seconds) => (waiting ? `${count(waiting)}, oldest ${duration(seconds)}` : "0");

function backupCard({location, schedule, next_at: next, running, last_error: error, restore, recent}) {
  return card("Backups",
    facts({
      Location: location,
      Schedule: schedule ? [html("code", {}, schedule), next && [", next ", time(next)]] : "None",
      Running: running && [`${running.operation} on ${running.node}, started `, time(running.since)],
      "Last error": error && [badge(time(error.at), "bad"), prose(error.text)],
      Restore: restore && prose(`${restore.id} ${restore.complete ? "waits for `kraken backup resume`" : "is incomplete"}`),
    }),
    table(recent ?? [], {
      Backup: set => strong(set.id),
      State: set => badge(capitalize(set.state), set.state === "complete" ? "good" : "bad"),
      Finished: set => time(set.finished_at),
      Tags: set => count(set.tags),
      Size: set => bytes(set.total_bytes),
      Copied: set => bytes(set.new_bytes),
      Verified: set => (set.verified_at ? time(set.verified_at) : "Never"),
    }, location
      ? "No backups yet. Run `kraken backup create`."
      : "No backups yet. Set `backup.to`, or run `kraken backup create --to DIRECTORY` with a directory on the node."));
}

const backendCard = backends => card("Backends", table(backends, {
  Backend: backend => strong(podName(backend.name)),
  State: ({state, why}) => [badge(capitalize(state), why && "bad"), prose(why ?? "")],
  Waiting: backend => (backend.written ? backlog(backend.waiting, backend.oldest_seconds) : NONE),
}, "No backend is configured."),
backends.some(backend => !backend.written) && footnote("An upstream registry is checked when a node starts, and after a failed request."));

const remoteCard = remotes => card("Replication", table(remotes, {
  Remote: remote => strong(remote.name),
  State: remote => (remote.why ? failure(remote.why) : remote.waiting ? badge("Sending") : badge("Up to date", "good")),
  Waiting: remote => backlog(remote.waiting, remote.lag_s),
}, "No remote is configured."));

function ringCard({nodes, asked, ring, repair, rollout}) {
  const {hashring} = nodes.find(node => node.label === asked) ?? {};
  return card("Ring", facts({
    State: ring && [ring.settled ? badge("Settled", "good") : badge("Rebalancing", "warn"), `epoch ${ring.epoch}`],
    Weights: nodes.map(node => `${node.label}: ${node.weight}`).join(", "),
    "Copies per blob": hashring?.max_replica,
    "Copies to make": `${count(repair.copies_left)} (${bytes(repair.bytes_left)})`,
    "Time left": repair.eta_s && duration(repair.eta_s),
    "Cluster version": rollout.version,
  }));
}

const taskCard = tasks => card("Background tasks", table(Object.entries(tasks).filter(([, task]) => task.waiting), {
  Kind: ([kind]) => strong(kind),
  Waiting: ([, task]) => backlog(task.waiting, task.oldest_seconds),
}, "No task is waiting."));

const certificateCard = nodes => card("Certificate expiry", table(nodes.filter(node => node.certificates?.length), {
  Node: node => strong(node.label),
  ...Object.fromEntries(Object.entries(CERTIFICATES).map(([title, name]) =>
    [title, node => time(node.certificates.find(one => one.name === name)?.not_after)])),
}, "TLS is off."));

export async function showStorage({root, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  root.append(heading("Storage"), view);
  await poll(signal, 5, async () => {
    const status = await get("/status", {brief: true}, signal);
    render(view, backupCard(status.backup ?? {}), backendCard(status.backends), remoteCard(status.remotes),
      html("div", {class: "columns"}, ringCard(status), taskCard(status.tasks)), certificateCard(status.nodes));
  });
}
