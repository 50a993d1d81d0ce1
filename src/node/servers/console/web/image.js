// One image, index or artifact, by tag or digest.

import {get} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, capitalize, podName, shortDigest} from "./format.js";
import {AGENT, arrayOf, hubCommand, isAttestation, isDigest, isImage, kindOf, loadImage, platformName, pullCommand} from "./oci.js";
import {
  badge, bar, card, command, copyButton, digest, empty, facts, footnote, heading, link, prose, strong, table, time, warning,
} from "./widgets.js";

const CHILDREN_LOADED = 32;

const code = text => (text ? html("code", {}, text) : null);
const digestLink = (name, reference) => link("image", {name, reference}, digest(reference));
const blockNotice = ({blocked}) => blocked && html("p", {class: "card notice bad"}, blocked);
const foldedCard = (title, content) => html("details", {class: "card"}, html("summary", {}, title), content);
const labelsOf = image => ({...image.config.config?.Labels, ...image.manifest.annotations});

function summaryCard(name, image) {
  const standard = key => labelsOf(image)[`org.opencontainers.image.${key}`];
  const created = image.config.created ?? standard("created");
  return card(kindOf(image), facts({
    Description: standard("description"),
    Digest: [digest(image.digest), copyButton(image.digest)],
    Platform: image.platforms.length > 0 && image.platforms.map(platform => badge(platform)),
    Size: image.size && bytes(image.size),
    Created: created && time(created),
    "Last pulled": image.last_pulled === null ? "No pull is recorded" : time(image.last_pulled),
    Source: standard("source"),
    License: standard("licenses"),
    "Attached to": image.manifest.subject && digestLink(name, image.manifest.subject.digest),
    Type: kindOf(image) === "Artifact" && code(image.artifact_type),
  }));
}

function pullCard(name, reference, image, session) {
  const from = (source, what) => command(pullCommand(source, name, what, image));
  const node = {
    address: session.registry_port ? `${location.hostname}:${session.registry_port}` : location.host,
    isPlain: location.protocol === "http:",
  };
  const hasNode = !isImage(image) || podName(name) === name; // else only a runtime's mirror knows the name
  const need = node.isPlain
    ? isImage(image) && "Docker must list it under insecure-registries"
    : `the client must trust its CA${session.subject ? " and log in" : ""}`;
  return card("Pull", facts({
    Agent: from(AGENT, reference),
    Node: hasNode && from(node, reference),
    Pinned: !isDigest(reference) && from(AGENT, image.digest),
    "Hugging Face": hubCommand(name, image) && command(hubCommand(name, image)),
  }), hasNode && need && footnote(`To pull from a node, ${need}.`));
}

const platformCard = (name, {children}, loaded) => card("Platforms", table(children, {
  Platform: child => link("image", {name, reference: child.digest},
    strong(isAttestation(child) ? "Build attestation" : platformName(child.platform) || "Unspecified")),
  Digest: child => [digest(child.digest), loaded.get(child)?.blocked && [" ", badge("Blocked", "bad")]],
  Size: child => bytes(loaded.get(child)?.size),
  Layers: child => loaded.get(child)?.layers.length || null,
  Created: child => time(loaded.get(child)?.config.created),
}));

function layerCard({layers, config}) {
  const steps = arrayOf(config.history).filter(step => !step?.empty_layer);
  const largest = Math.max(...layers.map(layer => layer.size));
  const contentOf = (layer, i) => (steps.length === layers.length && steps[i]?.created_by) ||
    layer.annotations?.["org.opencontainers.image.title"] || layer.mediaType;
  return card("Layers", table(layers, {
    Content: (layer, i) => code(contentOf(layer, i)),
    Digest: layer => digest(layer.digest),
    Size: layer => bar(layer.size, largest, bytes(layer.size)),
  }));
}

const attachmentCard = (name, image) => card("Signatures and attachments",
  table(image.referrers, {
    Kind: one => strong(kindOf(one)),
    Digest: one => digestLink(name, one.digest),
    Type: one => code(one.artifact_type),
    Created: one => time(one.annotations["org.opencontainers.image.created"]),
  }, image.cached ? "None is cached." : "None found."),
  image.hasSignature && footnote("Kraken does not verify signatures. Check them with cosign or notation."));

const historyCard = (name, history) => card("Tag history", table(history, {
  Change: entry => [strong(capitalize(entry.action ?? "unknown")), " ", entry.current && badge("Current", "good")],
  Digest: entry => entry.digest && (entry.available ? digestLink(name, entry.digest) : [digest(entry.digest), " (deleted)"]),
  Time: entry => time(entry.time),
  By: entry => entry.by?.replace(/^user:/, ""),
  Revision: entry => entry.revision,
}));

function configCard(image) {
  const run = image.config.config ?? {};
  const values = {
    Entrypoint: code(arrayOf(run.Entrypoint).join(" ")),
    Command: code(arrayOf(run.Cmd).join(" ")),
    User: code(run.User),
    Directory: code(run.WorkingDir),
    Ports: code(Object.keys(run.ExposedPorts ?? {}).join(", ")),
    Environment: code(arrayOf(run.Env).join("\n")),
    Labels: code(Object.entries(labelsOf(image)).map(entry => entry.join("=")).join("\n")),
  };
  return Object.values(values).some(Boolean) && card("Configuration", facts(values));
}

export async function showImage({root, query: {name, reference = "latest"}, session, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  const title = isDigest(reference) ? `${name}@${shortDigest(reference)}` : `${name}:${reference}`;
  root.append(heading(podName(title), null, [link("repositories", {}, "Repositories"), link("tags", {name}, podName(name))]), view);

  const [{value: image, reason}, past] = await Promise.allSettled([
    loadImage(name, reference, signal),
    !isDigest(reference) && get(`/catalog/history/${encodeURIComponent(`${name}:${reference}`)}`, {}, signal),
  ]);
  const history = () => past.value && historyCard(name, past.value.history);
  if (!image) {
    render(view, history()); // a deleted tag still has one
    throw reason;
  }

  if (!image.media_type) return render(view, blockNotice(image), history()); // its manifest is withheld

  const loaded = new Map();
  const draw = () => render(view,
    blockNotice(image),
    image.warnings.map(text => warning(prose(text))),
    image.cached && html("p", {class: "muted"}, "This is what the cluster has cached. Its upstream may have more, or a newer image."),
    image.blocked
      ? summaryCard(name, image)
      : html("div", {class: "columns narrow-first"}, summaryCard(name, image), pullCard(name, reference, image, session)),
    image.manifest.manifests ? platformCard(name, image, loaded) : layerCard(image),
    attachmentCard(name, image),
    past.reason ? warning(`Cannot read the tag history: ${past.reason.message}`) : history(),
    configCard(image),
    foldedCard("Manifest", html("pre", {}, JSON.stringify(image.manifest, null, 2))));
  draw();
  for (const child of image.children.slice(0, CHILDREN_LOADED)) {
    // A pull-through cache has only the platforms that were pulled.
    loaded.set(child, await loadImage(name, child.digest, signal, {local: true}).catch(() => null));
    draw();
  }
}
