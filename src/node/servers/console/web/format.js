// Numbers, times and digests as text.

export const NONE = "–";

export const sum = (items, valueOf) => items.reduce((total, item) => total + (valueOf(item) ?? 0), 0);
export const count = value => value?.toLocaleString("en-US") ?? NONE;
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;
export const percent = (part, whole) => (whole ? `${Math.floor((100 * part) / whole)}%` : NONE);
export const shortDigest = digest => digest.slice(0, 19);
export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

let renamings = null;

/** Takes the node's rules for the names of mirrored images, which the CLI follows too. */
export function setRenamings(rules) {
  renamings = rules;
}

const rename = (text, rules) =>
  text && rules.reduce((shown, [pattern, replacement]) => shown.replace(new RegExp(pattern, "g"), replacement), text);

/** Of a stored repository, image, pattern or backend. */
export const podName = name => rename(name, renamings.name);
/** The same for each name in a sentence. */
export const podNames = sentence => rename(sentence, renamings?.sentence ?? []);

/** In powers of 1024, like the command line. */
export function bytes(value) {
  if (!Number.isFinite(value)) return NONE;
  const units = ["B", "KB", "MB", "GB", "TB", "PB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  return `${(value / 1024 ** power).toFixed(power ? 1 : 0)} ${units[power]}`;
}

export const rate = value => (Number.isFinite(value) ? `${bytes(value)}/s` : NONE);

export function latency(seconds) {
  if (!Number.isFinite(seconds)) return NONE;
  return seconds < 1 ? `${Number((1000 * seconds).toPrecision(2))} ms` : `${seconds.toFixed(1)} s`;
}

export function duration(seconds) {
  if (!Number.isFinite(seconds)) return NONE;
  if (seconds < 90) return `${Math.round(seconds)} s`;
  if (seconds < 90 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)} h`;
  return plural(Math.round(seconds / 86400), "day");
}
