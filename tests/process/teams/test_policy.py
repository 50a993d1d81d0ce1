"""`kraken apply`: random documents, commands, reloads and kills against a model, and each kind of entry at work."""

import json
import random
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.process.teams.site import Image
from tests.support.harness import OCI_MANIFEST, Production, wait_for, webhook
from tests.support.harness.access import PASSWORD, basic
from tests.support.harness.private_registry import PrivateRegistry, password_of
from tests.support.harness.production import ADMIN_RULE, AGENTS_RULE, RULES
from tests.support.harness.typist import Typist, code_blocks

TEAMS = ("red", "redder", "blue")  # alice administers the first
SECRET = "SECRET"  # a part of every secret
WRITER = basic("replicator")


def apply(site, *documents, options=(), user=None, node=None):
    """JSON is YAML. Without a user, it runs as the cluster's administrator."""
    file = Path(site.folder, f"documents-{threading.get_ident()}.yaml")
    file.write_text("\n---\n".join(one if isinstance(one, str) else json.dumps(one) for one in documents))
    words = ["apply", str(file), *options, *(["--host", node.host] if node else [])]
    done = site.run_as(user, " ".join(words)) if user else site.cli(*words)
    assert SECRET not in done.stdout + done.stderr, done
    return done


def put_tag(site, node, repository, tag, image):
    return site.ask(node, "PUT", f"/v2/{repository}/manifests/{tag}", WRITER | {"Content-Type": OCI_MANIFEST}, image.manifest).status


class Model:
    """An entry is (kind, team). `stored` has its source and value, where the source of a command is None."""

    def __init__(self, site, seed):
        self.site, self.chance = site, random.Random(seed)
        self.stored, self.in_file, self.replaced = {}, set(), set()  # the file has rules that let bob push
        self.secrets = {team: [] for team in TEAMS}
        self.images = [Image(number, 100) for number in range(2)]
        self.codes = set()
        for team in TEAMS:
            assert [site.push(WRITER, f"{team}/app", f"v{number}", image).status for number, image in enumerate(self.images)] == [201, 201]
        site.must("grant", "user:alice", "admin", "red/**")

    def value_for(self, kind, team):
        if kind == "token":
            if not self.secrets[team] or self.chance.random() < 0.5:
                self.secrets[team].append(f"{SECRET}-{team}-{len(self.secrets[team]):032}")
            return self.secrets[team][-1]
        return self.chance.choice({"rule": ["pull", "push"], "quota": ["1B", "1GB"], "protect": ["v.*"]}[kind])

    @staticmethod
    def document(name, entries):
        out = {"name": name, "rules": [], "tokens": {}, "quotas": {}, "protect": []}
        for (kind, team), value in entries.items():
            own = [f"{team}/**"]
            if kind == "rule":
                out["rules"].append({"repositories": own, "to": ["user:bob"], "may": [value]})
            elif kind == "token":
                out["tokens"][team] = {"may": ["pull"], "on": own, "secret": value}
            elif kind == "quota":
                out["quotas"][own[0]] = value
            else:
                out["protect"].append({"repositories": own, "tags": value})
        return out

    def outcome(self, name, entries, take_over, user):
        """Returns `stored` and `replaced` after the apply, or None if it must be refused."""
        stored = {key: one for key, one in self.stored.items() if one[0] != name} | {key: (name, value) for key, value in entries.items()}
        changed = {key for key in stored.keys() | self.stored.keys() if stored.get(key) != self.stored.get(key)}
        foreign = {key for key in entries if key in self.stored and self.stored[key][0] != name}
        in_file = {key for key in entries if key in self.in_file}
        if (foreign or (in_file & changed) - self.replaced) and not take_over:
            return None
        if user and (
            name != "red" or in_file & changed or any(self.stored[key][0] for key in foreign) or any(team != "red" or kind == "quota" for kind, team in changed)
        ):
            return None
        return stored, (self.replaced - changed) | (in_file if take_over and not user else in_file & self.replaced)

    def choose(self):
        name = self.chance.choice(["red", "red", "blue", "site"])
        keys = [(kind, team) for kind in ("rule", "token", "quota", "protect") for team in TEAMS]
        entries = {key: self.value_for(*key) for key in keys if self.chance.random() < (0.6 if key[1] == name else 0.15 if name == "site" else 0.04)}
        return name, entries

    def apply(self):
        name, entries = self.choose()
        user, take_over = self.chance.choice([None, None, "alice"]), self.chance.random() < 0.5
        if user and name == "red":  # a team repeats its quota
            entries = {key: value for key, value in entries.items() if key[0] != "quota"}
            entries |= {key: value for key, (source, value) in self.stored.items() if key[0] == "quota" and source == name}
        document, options = self.document(name, entries), ["--take-over"] * take_over
        expected = self.outcome(name, entries, take_over, user)
        preview, done = (apply(self.site, document, options=options + more, user=user) for more in (["--dry-run"], []))
        self.codes.add((user, done.returncode == 0))
        assert (done.returncode == 0) == (expected is not None), (done, document, self.stored)
        for team in TEAMS[1:] if user else ():
            assert team not in done.stdout + done.stderr or team in json.dumps(document), done
        if expected is None:
            assert preview.returncode == done.returncode, (preview, done)
            return
        assert preview.stdout.splitlines()[:-1] == done.stdout.splitlines()[:-1]
        assert preview.returncode == (0 if expected == (self.stored, self.replaced) else 10), (preview, expected, self.stored, self.replaced)
        self.stored, self.replaced = expected
        assert apply(self.site, document, user=user).stdout == "No changes.\n"

    def command(self):
        key = kind, team = self.chance.choice(["rule", "quota"]), self.chance.choice(TEAMS)
        value, old = self.value_for(*key), self.stored.get(key)
        if kind == "rule":
            done = self.site.cli(*(["revoke", "user:bob", "all"] if old else ["grant", "user:bob", value]), f"{team}/**")
        else:
            done = self.site.cli("quota", *(["rm", f"{team}/**"] if old else ["set", f"{team}/**", value]))
        if old and old[0]:
            assert done.returncode != 0 and f"belongs to document {old[0]}" in done.stderr, done
            return
        assert done.returncode == 0 or "is saved, but" in done.stderr, done
        self.stored = {other: one for other, one in self.stored.items() if other != key} | ({} if old else {key: (None, value)})

    def reload(self):
        self.in_file ^= {("rule", self.chance.choice(TEAMS))}
        rules = [ADMIN_RULE, AGENTS_RULE, *RULES] + [{"repositories": [f"{team}/**"], "to": ["user:bob"], "may": ["push"]} for _, team in sorted(self.in_file)]
        for node in self.site.nodes:
            self.site.configure("access", node, rules=rules)

    def race(self):
        """Two versions of one document at once, through nodes of which one is killed. One of them, or neither, is the result."""
        name, first = self.choose()
        versions = [first, {key: self.value_for(*key) for key in self.chance.sample(sorted(first), len(first) // 2)} | {("protect", "redder"): "v.*"}]
        before, victim = (self.stored, self.replaced), self.chance.choice(self.site.nodes)
        with ThreadPoolExecutor() as pool:
            runs = [
                pool.submit(apply, self.site, self.document(name, one), options=["--take-over"], node=node)
                for one, node in zip(versions, self.site.nodes, strict=False)
            ]
            threading.Event().wait(self.chance.random() / 4)  # chooses the moment of the fault
            victim.kill()
            codes = [run.result().returncode for run in runs]
        self.site.wait_ready([victim.start()])
        possible = [] if {0, 8} & set(codes) else [before]
        for order in ([0], [1], [0, 1], [1, 0]):
            self.stored, self.replaced = before
            for index in order:
                self.stored, self.replaced = self.outcome(name, versions[index], True, None)
            possible.append((self.stored, self.replaced))
        wait_for(lambda: apply(self.site, {"name": "nothing"}).returncode == 0, 60, "all nodes have the documents")
        listed = self.listed()
        for self.stored, self.replaced in possible:
            own = {key: value for key, (source, value) in self.stored.items() if source == name}
            if listed == self.sources() and apply(self.site, self.document(name, own), options=["--dry-run"]).returncode == 0:
                return
        raise AssertionError((listed, possible, codes))

    def sources(self):
        kinds = {"protect": "protection"}
        stored = {(kinds.get(kind, kind), team, f"document {source}" if source else "command") for (kind, team), (source, _) in self.stored.items()}
        return stored | {(*key, "node.yaml") for key in self.in_file - self.replaced}

    def listed(self):
        entries = self.site.report("export", "--list")["entries"]
        found = {(one["kind"], one["name"].split()[-1].removesuffix("/**"), one["source"]) for one in entries if "alice" not in one["name"]}
        return {one for one in found if one[1] in TEAMS}

    def check(self):
        site = self.site
        assert self.listed() == self.sources()
        for team in TEAMS:
            rule, token, quota, protect = (self.stored.get((kind, team), (None, None))[1] for kind in ("rule", "token", "quota", "protect"))
            rule = "push" if ("rule", team) in self.in_file - self.replaced else rule
            for node in site.nodes:

                def status(method, path, login, node=node, team=team):
                    return site.ask(node, method, f"/v2/{team}/app/{path}", login, b"" if method == "POST" else None).status

                assert status("GET", "manifests/v1", basic("bob")) == (200 if rule else 403)
                assert status("POST", "blobs/uploads/", basic("bob")) == (202 if rule == "push" and quota != "1B" else 403)
                assert put_tag(site, node, f"{team}/app", "v1", self.images[0]) == (403 if protect else 201)
                assert put_tag(site, node, f"{team}/app", "v1", self.images[1]) == 201
                for secret in self.secrets[team][-3:] + [token] * bool(token):
                    assert status("GET", "manifests/v1", {"Authorization": f"Bearer {secret}"}) == (200 if secret == token else 401)
        for user in (None, "alice"):
            done = site.run_as(user, "export") if user else site.cli("export")
            assert SECRET not in done.stdout and not (user and any(team in done.stdout + done.stderr for team in TEAMS[1:])), done
            assert not done.stdout or apply(site, done.stdout, user=user).stdout == "No changes.\n"


@pytest.mark.slow
@pytest.mark.cluster(nodes=3, agents=0)
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 10))])
def test_every_node_enforces_what_the_model_expects(site, seed):
    model = Model(site.start(), seed)
    steps = [model.apply] * 14 + [model.command] * 5 + [model.reload] * 3 + [model.race] * 2
    for step in model.chance.sample(steps, len(steps)):
        step()
        model.check()
    if seed == 1:
        assert model.codes == {(user, worked) for user in (None, "alice") for worked in (False, True)}
    assert SECRET not in json.dumps(site.audit_records()) + site.must("events") + "".join(node.log_text() for node in site.nodes)


@pytest.mark.sanitized
@pytest.mark.cluster(nodes=3, agents=0)
def test_services_follow_a_document_and_need_their_secrets_after_a_restore(site, kraken):
    upstream = PrivateRegistry(f"{site.subnet.prefix}.205", 5000)
    listener = webhook.Listener(host := f"{site.subnet.prefix}.206")
    for server in (upstream, listener):
        site.cleanup.callback(server.close)
    upstream.login("red")
    upstream.image("red", [b"layer"])
    replica = site.cleanup.enter_context(Production(kraken, nodes=1, agents=0)).start()
    services = {
        "name": "site",
        "webhook_hosts": [f"{host}:{webhook.PORT}"],
        "mirrors": [{"host": upstream.url, "username": "red", "password": password_of("red")}],
        "remotes": {"replica": replica.as_remote() | {"match": ["^red/"]}},
    }
    hook = {
        "name": "ci",
        "url": f"http://{host}:{webhook.PORT}/{SECRET}",
        "headers": {"Authorization": "Bearer word"},
        "backoff": "1s",
        "repositories": ["red/**"],
    }
    team = {"name": "red", "webhooks": [hook], "quotas": {}, "tokens": {"ci": {"may": ["push"], "on": ["red/**"], "secret": SECRET * 6}}}
    site.start().must("grant", "user:alice", "admin", "red/**")

    def mirrored(node):
        return site.ask(node, "HEAD", f"/v2/red/app/manifests/red?ns={upstream.address}", WRITER).status

    def push_and_wait(tag):
        assert [site.push(login, f"{name}/app", tag, Image(tag, 100)).status for name, login in (("blue", WRITER), ("red", basic("ci", SECRET * 6)))] == [
            201,
            201,
        ]
        wait_for(lambda: ("red/app", tag) in [told[1:3] for told in listener.told()], 30, "the webhook hears of the push")
        wait_for(lambda: replica.nodes[0].pull_manifest("red/app", tag).status == 200, 30, "the remote has the tag")

    assert "webhook_hosts" in apply(site, team, user="alice").stderr
    assert apply(site, services).stdout.endswith("Applied 3 changes. All 3 nodes have them.\n")
    assert apply(site, team, user="alice").returncode == 0
    assert [mirrored(node) for node in site.nodes] == [200] * 3
    push_and_wait("first")

    site.must("backup", "create")
    exported = site.must("export")
    site.restart_nodes(wipe=True)
    restored = site.must("backup", "restore", "--yes")
    for line in ("red again: webhook ci", f"site again: mirror {upstream.address}", "site again: remote replica"):
        assert f"apply document {line}" in restored, restored
    wait_for(lambda: "policy_entry" in site.problems(), 20, "the status names the entries")
    assert site.must("export") == exported and apply(site, exported).returncode == 3
    assert apply(site, services, team).stdout.count("(new secret)") == 3
    assert [mirrored(node) for node in site.nodes] == [200] * 3
    site.must("backup", "resume", "--yes")
    push_and_wait("second")
    assert "policy_entry" not in site.problems() and {told[1] for told in listener.told()} == {"red/app"}

    assert site.cli("apply", "--remove", "site", "--remove", "red").returncode == 0
    assert [mirrored(node) for node in site.nodes] == [404] * 3 and site.cli("apply", "--remove", "red").returncode == 5
    assert site.push(basic("ci", SECRET * 6), "red/app", "third", Image(3, 100)).status == 401
    assert site.ask(site.node, "GET", "/v2/red/app/manifests/second", WRITER).status == 200
    everything = site.must("events") + json.dumps(site.audit_records()) + "".join(node.log_text() for node in site.nodes)
    for secret in (SECRET, "Bearer word", password_of("red"), PASSWORD):
        assert secret not in everything + exported + restored


@pytest.mark.cluster(agents=0)
def test_a_reload_takes_protection_retention_webhooks_and_remotes(site, kraken):
    replica = site.cleanup.enter_context(Production(kraken, nodes=1, agents=0)).start()
    site.start()
    first, second = Image(1, 100), Image(2, 100)
    assert [site.push(WRITER, "red/app", tag, image).status for tag, image in (("v1", first), ("old", first), ("new", second))] == [201] * 3
    site.settings["protect"] = [{"repositories": ["red/**"], "tags": ["v.*"]}]
    site.settings["retention"] = [{"repositories": ["red/**"], "tags": [{"match": ".*", "keep": {"newest": 1}}]}]
    site.settings["remotes"] = {"replica": replica.as_remote()}
    site.settings["notifications"]["endpoints"][0]["repositories"] = ["blue/**"]
    wait_for(lambda: len(site.webhook.told()) == 3, 20, "the first events")
    site.write_config(site.node)
    site.reload(site.node)

    assert put_tag(site, site.node, "red/app", "v1", second) == 403
    assert "1 tag and" in site.must("retention", "run", "--dry-run") and "node.yaml" in site.must("retention", "ls")
    assert [site.push(WRITER, f"{name}/app", "later", first).status for name in ("red", "blue")] == [201, 201]
    wait_for(lambda: replica.nodes[0].pull_manifest("red/app", "later").status == 200, 30, "the new remote has the tag")
    wait_for(lambda: len(site.webhook.told()) > 3, 20, "the event")
    assert [told[1] for told in site.webhook.told()[3:]] == ["blue/app"]


@pytest.mark.cluster(nodes=3, agents=0)
def test_the_guide_onboards_changes_and_moves_a_team(site, kraken, tmp_path):
    site.start()
    page, typist = "guides/policy.md", Typist(kraken, str(tmp_path))
    typist.environment |= {"KRAKEN_HOST": site.node.host, **site.cli_environment}
    (document,), (commands,), (output,) = (code_blocks(page, "Apply a document", language) for language in ("yaml", "sh", "console"))
    file = tmp_path / "team-a.yaml"
    file.write_text(document.replace("alice", "carol"))
    secret = typist.type(f"set -e; {commands.replace('alice', 'carol')} echo $CI_SECRET", words="carol's password\n").split()[-1]
    typist.environment["CI_SECRET"] = secret
    assert [site.push(login, "team-a/app", "v1", Image(1, 100)).status for login in (basic("ci", secret), basic("carol", "carol's password"))] == [201, 201]

    file.write_text(file.read_text().replace("push, delete", "push").replace("500GB", "1TB"))
    command, _, expected = output.removeprefix("$ ").partition("\n")
    assert typist.type(command) == expected
    for refused in ("token rotate team-a-ci", "token rm team-a-ci", "user remove carol", "group remove team-a user:carol", "retention rm team-a/**"):
        assert "belongs to document team-a" in site.cli(*refused.split()).stderr, refused
    site.must("user", "disable", "robot:team-a-ci")
    assert "team-a-ci (disabled)" in site.must("token", "ls") and "document team-a" in site.must("user", "list")

    site.must("token", "create", "other", "--may", "pull", "--on", "b/**")
    site.must("retention", "set", "b/**", "--untagged", "7d")
    typist.type("set -e; " + code_blocks(page, "Move existing settings into documents")[0])
    assert "command" not in {one["source"] for one in site.report("export", "--list")["entries"]}
    assert subprocess.run([kraken, "apply", str(file)], env={}, capture_output=True, check=False).returncode == 3


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ('tokens: {ci: {may: [push], on: [red/**], ttl: "${WORD}"}}', 'invalid ttl: "${WORD}"'),
        ("tokens: {ci: {may: [push], on: [red/**], secret THE_SECRET}}", "put a colon and a space after `secret`"),
        ("tokens: {ci: {may: [push], on: [red/**], secret:THE_SECRET}}", "secret needs a space after the colon"),
        ('webhooks: [{name: ci, url: "http://a/", headers: {"Authorization Bearer ${WORD}"}}]', "after `Authorization`"),
        ('quotas: {red/**: "${file:word}"}', "${file:word}"),
    ],
)
def test_an_error_quotes_no_secret(kraken, tmp_path, line, expected):
    (tmp_path / "word").write_text(SECRET * 20)
    (file := tmp_path / "red.yaml").write_text(f"name: red\n{line.replace('THE_SECRET', SECRET)}\n")
    done = subprocess.run([kraken, "apply", str(file)], env={"WORD": SECRET * 20}, capture_output=True, text=True, check=False)
    assert done.returncode == 3 and expected in done.stderr and SECRET not in done.stderr, done
