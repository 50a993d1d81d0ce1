// Permissions, users, robot tokens and blocked digests. The node decides what of them the viewer gets.

import {get, poll} from "./api.js";
import {html, render} from "./dom.js";
import {podName} from "./format.js";
import {badge, card, digest, empty, footnote, heading, prose, strong, table, time} from "./widgets.js";

const list = values => values.join(", ") || null;
const subject = ({name, disabled}) => [strong(name), disabled && [" ", badge("Disabled", "bad")]];

const entries = (items, columns) => table(items, {...columns, Source: item => item.source});

// Each of these returns why the viewer gets no such list, or nothing.
const needsLogins = session => !session.subject && "Authentication is off, so anyone may do anything.";
const needsAdmin = session => !session.cluster_admin && "Only the cluster's administrator may see these.";
const needsAdminPort = session => needsAdmin(session) || (!session.admin && "These are shown only on the admin port.");

const RIGHTS = "/rights?groups=true&files=true";
const SECTIONS = [
  ["Permissions", RIGHTS, [needsLogins], ({rules}) => entries(rules, {
    Subject: rule => strong(rule.to), May: rule => list(rule.may), Repositories: rule => podName(rule.repositories),
  })],
  ["Users", RIGHTS, [needsLogins, needsAdmin], ({users}) => [
    entries(users, {User: subject, Groups: user => list(user.groups)}),
    footnote(prose("Those who log in with a certificate or through an identity provider need no entry here.")),
  ]],
  ["Groups", RIGHTS, [needsLogins], ({groups}) => entries(
    groups.flatMap(({who, groups, sources}) => groups.map((group, i) => ({who, group, source: sources?.[i]}))),
    {Member: one => strong(one.who), Group: one => one.group})],
  ["Robot tokens", "/rights/tokens", [needsLogins], ({tokens}) => entries(tokens, {
    Name: subject,
    May: token => list(token.may),
    Repositories: token => list(token.on.map(podName)),
    Creator: token => token.creator,
    Expires: token => (new Date(token.expires) < Date.now() ? badge("Expired", "bad") : time(token.expires)),
    "Last used": token => token.last_used || "never",
  })],
  ["Disabled subjects", "/rights/disabled", [needsLogins, needsAdminPort], ({names}) => table(names, {Subject: name => strong(name)})],
  ["Blocked digests", "/blocks", [needsAdminPort], ({blocks}) => table(blocks, {
    Digest: block => digest(block.digest), Reason: block => block.reason, By: block => block.by, Since: block => time(block.at),
  })],
];

export async function showAccess({root, session, signal}) {
  const view = html("div", {class: "stack"}, empty("Loading…"));
  const scope = session.cluster_admin ? "" : "Only the entries of the teams that you administer are shown. ";
  root.append(heading("Access", `${scope}Change these with the CLI.`), view);
  const sections = SECTIONS.map(([title, path, needs, show]) =>
    ({title, path, show, withheld: needs.map(need => need(session)).find(Boolean)}));
  const paths = [...new Set(sections.filter(one => !one.withheld).map(one => one.path))];
  await poll(signal, 15, async () => {
    const answers = new Map(await Promise.all(paths.map(async path => [path, await get(path, {}, signal)])));
    render(view, sections.map(({title, path, show, withheld}) => card(title, withheld ? empty(withheld) : show(answers.get(path)))));
  });
}
