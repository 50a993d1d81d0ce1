// The repositories that the user may pull, and the tags of one of them.

import {get} from "./api.js";
import {html} from "./dom.js";
import {bytes} from "./format.js";
import {AGENT_ADDRESS, kindOf, loadImage, pullCommand} from "./oci.js";
import {pagedList} from "./paged_list.js";
import {badge, copyButton, digest, heading, icon, link, muted, strong, time} from "./widgets.js";

const TAGS_COUNTED = 100;
const BADGES_MAX = 3;

const tagsPath = name => `/catalog/tags/${encodeURIComponent(name)}`;
const isCosignTag = tag => /^sha256-[0-9a-f]{64}/.test(tag);
const tagLabel = tag => (isCosignTag(tag) ? `${tag.slice(0, 15)}…${tag.slice(71)}` : tag);
const changeOf = tag => [time(tag.time), tag.by && muted(` by ${tag.by.replace(/^user:/, "")}`)];

/** A column that needs the item's details. */
const detail = cellOf => item =>
  (item.details ? cellOf(item.details, item) : html("span", {title: item.error?.message}, muted(item.error ? "?" : "…")));

export async function showRepositories({root, query, signal}) {
  async function detailsOf({name}, current) {
    const {tags, next} = await get(tagsPath(name), {limit: TAGS_COUNTED}, current);
    // Tags are listed by name, so the newest are known only if these are all.
    const newest = next ? [] : tags.filter(({tag}) => !isCosignTag(tag)).sort((a, b) => new Date(b.time) - new Date(a.time));
    return {total: `${tags.length}${next ? "+" : ""}`, newest: newest.slice(0, BADGES_MAX)};
  }
  const columns = {
    Repository: ({name}) => link("tags", {name}, html("span", {class: "named"}, icon("repositories"), strong(name))),
    Tags: detail(({total}) => total),
    Newest: detail(({newest}, {name}) => newest[0] && newest.map(({tag}) => link("image", {name, reference: tag}, badge(tag)))),
    Updated: detail(({newest}) => newest[0] && changeOf(newest[0])),
  };
  root.append(heading("Repositories", "Images and artifacts that you may pull."), pagedList({
    path: "/catalog/repositories", field: "repositories", columns, detailsOf, query, signal,
    whenEmpty: "No repositories. Push an image, or ask an administrator for the pull permission.",
  }));
}

function platformBadges(image) {
  const more = image.platforms.length - BADGES_MAX;
  if (image.platforms.length === 0) return badge(kindOf(image));
  return [image.platforms.slice(0, BADGES_MAX).map(name => badge(name)), more > 0 && muted(`+${more}`)];
}

export async function showTags({root, query, signal}) {
  const {name} = query;
  async function detailsOf(tag, current) {
    const load = reference => loadImage(name, reference, current, {local: true});
    const image = await load(tag.digest);
    const first = image.children[0] && await load(image.children[0].digest).catch(() => null);
    return {...image, size: image.size ?? first?.size, sizeOf: first?.platforms[0]};
  }
  const columns = {
    Tag: ({tag}) => link("image", {name, reference: tag}, strong(tagLabel(tag))),
    Digest: tag => digest(tag.digest),
    Platforms: detail(platformBadges),
    Size: detail(({size, sizeOf}) => html("span", {class: "nowrap", title: sizeOf && `for ${sizeOf}`}, bytes(size))),
    Signature: detail(image => (image.hasSignature ? badge("Attached", "good") : muted(image.warnings.length ? "?" : "None"))),
    Updated: changeOf,
    Pull: ({tag, details}) => copyButton(pullCommand(AGENT_ADDRESS, name, tag, details)),
  };
  root.append(heading(name, null, [link("repositories", {}, "Repositories")]), pagedList({
    path: tagsPath(name), field: "tags", columns, detailsOf, query, signal, whenEmpty: "This repository has no tags.",
  }));
}
