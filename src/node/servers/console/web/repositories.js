// The repositories that the user may pull, and the tags of one of them.

import {get, withQuery} from "./api.js";
import {html, render} from "./dom.js";
import {bytes, count, podName, shortDigest} from "./format.js";
import {AGENT, fullName, isDigest, kindOf, loadImage, pullCommand} from "./oci.js";
import {pagedList} from "./paged_list.js";
import {badge, copyButton, digest, heading, icon, link, muted, strong, time} from "./widgets.js";

const BADGES_MAX = 3;
const VIEWS = {"": "Tags by name", newest: "Newest tags", untagged: "Untagged images"};

const catalogPath = (route, name) => `/catalog/${route}/${encodeURIComponent(name)}`;
const isCosignTag = tag => /^sha256-[0-9a-f]{64}/.test(tag);
const tagLabel = tag => (isCosignTag(tag) ? `${tag.slice(0, 15)}…${tag.slice(71)}` : tag);
const changeOf = tag => [time(tag.time), tag.by && muted(` by ${tag.by.replace(/^user:/, "")}`)];

const sizeText = (name, signal) => get(catalogPath("size", name), {}, signal).then(
  size => `${size.complete ? "" : "at least "}${bytes(size.bytes)}`, () => "unknown");

/** A column that needs the item's details. */
const detail = cellOf => item =>
  (item.details ? cellOf(item.details, item) : html("span", {title: item.error?.message}, muted(item.error ? "?" : "…")));

export async function showRepositories({root, query, signal}) {
  async function detailsOf({name}, current) {
    const [{tags, total}, size] = await Promise.all([
      get(catalogPath("tags", name), {sort: "time", signatures: "false", limit: BADGES_MAX}, current),
      sizeText(name, current),
    ]);
    return {total, size, newest: tags};
  }
  const columns = {
    Repository: ({name, reference}) => link(reference ? "image" : "tags", {name, reference}, html("span", {class: "named"},
      icon("repositories"), strong(podName(reference ? fullName(name, isDigest(reference) ? shortDigest(reference) : reference) : name)))),
    Tags: detail(({total}) => count(total)),
    Size: detail(({size}) => html("span", {class: "nowrap"}, size)),
    Newest: detail(({newest}, {name}) => newest[0] && newest.map(({tag, blocked}) =>
      link("image", {name, reference: tag}, blocked ? badge(`${tag} (blocked)`, "bad") : badge(tag)))),
    Updated: detail(({newest}) => newest[0] && changeOf(newest[0])),
  };
  root.append(heading("Repositories", "Images and artifacts that you may pull."), pagedList({
    path: "/catalog/repositories", field: "repositories", label: "Search by name, NAME:TAG or whole digest", columns, detailsOf, query, signal,
    whenEmpty: "No repositories. Push an image, or ask an administrator for the pull permission.",
  }));
}

const blockMark = reason => reason && html("div", {}, badge("Blocked", "bad"), html("small", {class: "reason"}, reason.replace(/sha256:[0-9a-f]{64}/, shortDigest)));

function signature(image) {
  if (image.hasSignature) return badge("Attached", "good");
  if (!image.media_type) return null;
  return muted(image.warnings.length ? "?" : image.cached ? "Not cached" : "None");
}

function platformBadges(image) {
  if (!image.media_type) return null;
  const more = image.platforms.length - BADGES_MAX;
  if (image.platforms.length === 0) return badge(kindOf(image));
  return [image.platforms.slice(0, BADGES_MAX).map(name => badge(name)), more > 0 && muted(`+${more}`)];
}

export async function showTags({root, query, signal}) {
  const {name, view = ""} = query;
  const untagged = view === "untagged";
  async function detailsOf(tag, current) {
    const load = reference => loadImage(name, reference, current, {local: true});
    const image = await load(tag.digest);
    const first = image.children[0] && await load(image.children[0].digest).catch(() => null);
    return {...image, size: image.size ?? first?.size, sizeOf: first?.platforms[0]};
  }
  const columns = {
    ...(untagged ? {} : {Tag: ({tag}) => link("image", {name, reference: tag}, strong(tagLabel(tag)))}),
    Digest: item => [
      untagged ? link("image", {name, reference: item.digest}, digest(item.digest)) : digest(item.digest),
      blockMark(item.blocked ?? item.details?.blocked),
    ],
    Platforms: detail(platformBadges),
    Size: detail(({size, sizeOf}) => html("span", {class: "nowrap", title: sizeOf && `for ${sizeOf}`}, bytes(size))),
    Signature: detail(signature),
    Updated: changeOf,
    "Last pulled": item => time(item.last_pulled),
    Pull: detail((image, item) => (image.blocked ? null : copyButton(pullCommand(AGENT, name, item.tag ?? item.digest, image)))),
  };
  const source = untagged
    ? {path: catalogPath("untagged", name), field: "images", whenEmpty: "This repository has no untagged images."}
    : {path: catalogPath("tags", name), field: "tags", sort: view === "newest" && "time", whenEmpty: "This repository has no tags."};
  const size = html("span", {}, "…");
  root.append(
    heading(podName(name), ["Size: ", size], [link("repositories", {}, "Repositories")]),
    html("nav", {class: "toolbar views", "aria-label": "View"}, Object.entries(VIEWS).map(([key, title]) =>
      html("a", {href: withQuery("#/tags", {name, view: key}), "aria-current": key === view && "page"}, title))),
    pagedList({...source, label: untagged ? "Search by digest" : "Search by tag or digest", columns, detailsOf, query, signal}));
  render(size, await sizeText(name, signal));
}
