// Users, permissions, robot tokens and blocked digests. The node decides what of them the viewer gets.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {badge, card, digest, empty, heading, strong, table, time} from "./widgets.js";

const list = values => values.join(", ") || null;

const SECTIONS = [
  ["Permissions", "/rights", ({rules}) => table(rules, {
    Subject: rule => strong(rule.to), May: rule => list(rule.may), Repositories: rule => rule.repositories,
  }, "None was granted with `kraken grant`. Those in the configuration are not shown.")],
  ["Users", "/rights", ({users}) => table(users, {User: user => strong(user.name)}, "None was added with `kraken user add`.")],
  ["Groups", "/rights", ({groups}) => table(groups, {Member: one => strong(one.who), Groups: one => list(one.groups)})],
  ["Robot tokens", "/rights/tokens", ({tokens}) => table(tokens, {
    Name: token => strong(token.name),
    May: token => list(token.may),
    Repositories: token => list(token.on),
    Creator: token => token.creator,
    Expires: token => (new Date(token.expires) < Date.now() ? badge("Expired", "bad") : time(token.expires)),
    "Last used": token => token.last_used || "never",
  })],
  ["Blocked digests", "/blocks", ({blocks}) => table(blocks, {
    Digest: block => digest(block.digest), Reason: block => block.reason, By: block => block.by, Since: block => time(block.at),
  })],
];

export async function showAccess({root, session, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  root.append(heading("Access", "Change these with the CLI."), view);
  const sections = SECTIONS.filter(([, path]) => (path === "/blocks" ? session.admin : session.team_admin));
  await poll(signal, 15, async () => {
    const paths = [...new Set(sections.map(([, path]) => path))];
    const answers = new Map(await Promise.all(paths.map(async path => [path, await get(path, path === "/rights" ? {groups: true} : {}, signal)])));
    render(view, sections.map(([title, path, show]) => card(title, show(answers.get(path)))));
  });
}
