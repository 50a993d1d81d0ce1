// Loads and interprets manifests. The registry validates descriptors, but a config may contain anything.

import {get} from "./api.js";
import {podNames, sum} from "./format.js";

export const AGENT_ADDRESS = "localhost:16000";

const ARTIFACT_KINDS = [
  [/\.helm\./, "Helm chart"],
  [/\.cncf\.model\./, "Model"],
  [/\.kraken\.directory\./, "Directory"],
  [/spdx|cyclonedx|sbom/, "SBOM"],
  [/in-toto|dsse|\.att\./, "Attestation"],
  [/signature|simplesigning|\.sig\.|sigstore\.bundle/, "Signature"],
  [/\.image\.config\.|\.container\.image\./, "Image"],
];

export const arrayOf = value => (Array.isArray(value) ? value : []);

function parseObject(text) {
  try {
    return {...JSON.parse(text)};
  } catch {
    return {};
  }
}

/** Of an image or a referrer. */
export function kindOf({artifact_type: type, manifest, annotations}) {
  if (!type) return manifest?.manifests ? "Image index" : "Artifact";
  // Cosign uses one bundle type for signatures and attestations.
  const predicate = annotations?.["dev.sigstore.bundle.predicateType"];
  if (predicate && !/\/cosign\/sign\//.test(predicate)) return "Attestation";
  // Its tags have an image config, so only the layer tells them from images.
  const types = `${type} ${manifest?.layers?.[0]?.mediaType ?? ""}`;
  return ARTIFACT_KINDS.find(([pattern]) => pattern.test(types))?.[1] ?? "Artifact";
}

export const platformName = platform => [platform?.os, platform?.architecture, platform?.variant].filter(Boolean).join("/");

export const isAttestation = child => child.annotations?.["vnd.docker.reference.type"] === "attestation-manifest";

/** With `local`, the node does not look for the manifest in a backend or an upstream registry. */
export async function loadImage(name, reference, signal, {local = false} = {}) {
  const path = `/console/images/${encodeURIComponent(name)}/${encodeURIComponent(reference)}`;
  const response = await get(path, {local}, signal);
  const manifest = parseObject(response.manifest);
  const config = parseObject(response.config);
  const children = arrayOf(manifest.manifests);
  const layers = arrayOf(manifest.layers);
  const referrers = response.referrers.map(one => ({...one, annotations: parseObject(one.annotations)}));
  const platforms = [config, ...children.filter(child => !isAttestation(child)).map(child => child.platform)];
  return {
    ...response, manifest, config, children, layers, referrers,
    platforms: [...new Set(platforms.map(platformName).filter(Boolean))],
    size: manifest.config ? sum([manifest.config, ...layers], blob => blob.size) : null,
    hasSignature: referrers.some(one => kindOf(one) === "Signature"),
  };
}

export const isDigest = reference => reference.includes(":");

export function pullCommand(address, name, reference, image) {
  const kind = image ? kindOf(image) : "Image";
  if (kind === "Model" || kind === "Directory")
    return `kraken pull ${address}/${name}${isDigest(reference) ? "@" : ":"}${reference} --to ${name.split("/").at(-1)}`;
  if (kind === "Helm chart" && !isDigest(reference)) return `helm pull oci://${address}/${name} --version ${reference}`;
  // A host's runtime asks its agent for a mirrored image.
  if (address === AGENT_ADDRESS && kind.startsWith("Image") && podNames(name) !== name)
    return `crictl pull ${podNames(name)}${isDigest(reference) ? "@" : ":"}${reference}`;
  return `${kind.startsWith("Image") ? "docker" : "oras"} pull ${address}/${name}${isDigest(reference) ? "@" : ":"}${reference}`;
}

/** For Hugging Face clients. Null if they cannot name it. */
export function hubCommand(name, image) {
  const parts = name.split("/");
  const {"vnd.kraken.hub.id": hubId, "org.opencontainers.image.revision": commit} = image.manifest?.annotations ?? {};
  const isImported = /^[0-9a-f]{40}$/.test(commit) && name.endsWith(`/${hubId}`.toLowerCase());
  const id = isImported ? hubId : parts.slice(-2).join("/");
  if (kindOf(image) !== "Model" || parts.length < 2) return null;
  const endpoint = [AGENT_ADDRESS, ...parts.slice(0, -id.split("/").length)].join("/");
  return `HF_ENDPOINT=http://${endpoint} hf download ${id} --revision ${isImported ? commit : image.digest.slice(7, 47)}`;
}
