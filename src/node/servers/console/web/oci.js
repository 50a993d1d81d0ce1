// Loads and interprets manifests. The registry validates descriptors, but a config may contain anything.

import {get} from "./api.js";
import {podName, sum} from "./format.js";

/** Where a command pulls from. */
export const AGENT = {address: "localhost:16000", isPlain: true};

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

export const isImage = image => kindOf(image).startsWith("Image");

export const fullName = (name, reference) => `${name}${isDigest(reference) ? "@" : ":"}${reference}`;

export function pullCommand({address, isPlain}, name, reference, image) {
  const kind = kindOf(image);
  const source = `${address}/${fullName(name, reference)}`;
  const option = isPlain ? " --plain-http" : "";
  // A host's runtime asks its agent for a mirrored image.
  if (isImage(image)) return podName(name) === name ? `docker pull ${source}` : `crictl pull ${fullName(podName(name), reference)}`;
  if (kind === "Helm chart") {
    // Helm takes only a version for a tag, and stores its "+" as "_".
    const chart = /^v?\d+\.\d+\.\d+([-_][\w.-]+)?$/.test(reference) ? ` --version ${reference.replace("_", "+")}` : `@${image.digest}`;
    return `helm pull${option} oci://${address}/${name}${chart}`;
  }
  const hasFiles = kind === "Model" || kind === "Directory";
  // oras writes only the layers that have a file name. Anything else is saved as an OCI layout.
  if (!hasFiles && image.layers.length > 0 && image.layers.every(layer => layer.annotations?.["org.opencontainers.image.title"]))
    return `oras pull${option} ${source}`;
  return `kraken pull ${isPlain ? "http://" : ""}${address}/${fullName(podName(name), reference)} ${hasFiles ? "--to " : ""}${name.split("/").at(-1)}`;
}

/** For Hugging Face clients. Null if they cannot name it. */
export function hubCommand(name, image) {
  const parts = name.split("/");
  const {"vnd.kraken.hub.id": hubId, "org.opencontainers.image.revision": commit} = image.manifest?.annotations ?? {};
  const isImported = /^[0-9a-f]{40}$/.test(commit) && name.endsWith(`/${hubId}`.toLowerCase());
  const id = isImported ? hubId : parts.slice(-2).join("/");
  if (kindOf(image) !== "Model" || parts.length < 2) return null;
  const endpoint = [AGENT.address, ...parts.slice(0, -id.split("/").length)].join("/");
  return `HF_ENDPOINT=http://${endpoint} hf download ${id} --revision ${isImported ? commit : image.digest.slice(7, 47)}`;
}
