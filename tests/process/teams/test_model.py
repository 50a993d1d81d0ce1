"""Random changes of grants, delegation, tokens, blocks, quotas, content and configuration, with an upgrade, restarts and a restore.

After each, every way to read must agree with a model, and the disk must hold no more than the quota allows."""

import collections
import contextlib
import random
import time
from pathlib import Path

import pytest

from tests.process.security.test_route_matrix import Identity, Target, try_routes
from tests.process.teams.site import Build, Image, TeamSite
from tests.support.harness import request, wait_for
from tests.support.harness.access import basic
from tests.support.harness.production import ADMIN_RULE, AGENTS_RULE, RULES
from tests.support.harness.released import released_binary
from tests.support.harness.routes import routes_of

TEAMS = ("red", "red/inner", "redder")
USERS = ("alice", "bob")
QUOTA = 400_000  # of churn/**


def covers(team, name):
    return f"{name}/".startswith(f"{team}/")


class Model:
    def __init__(self, site, seed, routes):
        self.site, self.chance = site, random.Random(seed)
        self.images = {team: Image(team) for team in TEAMS}
        self.logins = {f"user:{user}": basic(user) for user in USERS} | {"anyone": {}}
        self.grants, self.disabled, self.blocked, self.full, self.robots = set(), set(), set(), set(), {}
        self.outcomes = collections.Counter()
        self.reads = [route for route in routes if route.action.startswith("read") and "<" in route.path and route.permission == "pull"]
        self.builds, self.live, self.deleted, self.configured = [], {}, {}, set()
        for team, image in self.images.items():
            assert site.push(basic("replicator"), f"{team}/app", "v1", image).status == 201
        site.must("grant", "anyone", "push", "scratch/**")
        for user in USERS:
            assert site.run_as(user, "usage").returncode == 0

    def has(self, subject, verbs, team):
        return subject not in self.disabled and any(who == subject and verb in verbs and covers(on, team) for who, verb, on in self.grants | self.configured)

    def delegate(self, team, command):
        """Each user tries it, and then the cluster's administrator. Returns the output."""
        for user in self.chance.sample(USERS, 2):
            done, allowed = self.site.run_as(user, command), self.has(f"user:{user}", ["admin"], team)
            self.outcomes["delegation", allowed] += 1
            assert (done.returncode == 0 or "is saved, but" in done.stderr) == allowed, (user, done)
            if allowed:
                return done.stdout
        done = self.site.cli(*command.split())
        assert done.returncode == 0 or "is saved, but" in done.stderr, done
        return done.stdout

    def toggle(self, members, item, on, off):
        self.site.must(*(off if item in members else on).split())
        members ^= {item}

    def grant(self, team, verbs=("pull", "push")):
        who, verb, _ = rule = (f"user:{self.chance.choice(USERS)}", self.chance.choice(verbs), team)
        self.delegate(team, f"{'revoke' if rule in self.grants else 'grant'} {who} {verb} {team}/**")
        self.grants ^= {rule}

    def appoint(self, team):
        self.grant(team, ["admin"])

    def token(self, team):
        name, verb = f"ci{len(self.logins)}", self.chance.choice(("pull", "push"))
        login = basic(name, self.delegate(team, f"token create {name} --may {verb} --on {team}/**").strip())
        self.logins[f"robot:{name}"], self.robots[name] = login, team
        self.grants.add((f"robot:{name}", verb, team))

    def end_token(self, _):
        if not self.robots:
            return
        name, team = self.robots.popitem()
        command = self.chance.choice([f"rm {name}", f"rotate {name} --overlap 0s", f"rotate {name} --ttl 1s --overlap 1s"])
        secret = self.delegate(team, f"token {command}").strip()
        if "--ttl" in command:
            end = time.time() + 1
            wait_for(lambda: time.time() > end, 5, "the token's lifetime is over")
            self.logins[f"robot:{name}"] = basic(name, secret)
        self.grants = {rule for rule in self.grants if rule[0] != f"robot:{name}"}

    def disable(self, _):
        who = self.chance.choice(sorted(self.disabled or self.logins.keys() - {"anyone"}))
        self.toggle(self.disabled, who, f"user disable --unknown {who}", f"user enable {who}")

    def block(self, team):
        digest = self.chance.choice([self.images[team].digest, self.images[team].layer, *sorted(self.blocked)])
        self.toggle(self.blocked, digest, f"block {digest} --reason test", f"unblock {digest}")

    def quota(self, team):
        self.toggle(self.full, team, f"quota set {team}/** 1KB", f"quota rm {team}/**")

    def configure(self, team):
        self.configured ^= {(f"user:{self.chance.choice(USERS)}", "pull", team)}
        rules = [ADMIN_RULE, AGENTS_RULE, *RULES] + [{"repositories": [f"{on}/**"], "to": [who], "may": [verb]} for who, verb, on in sorted(self.configured)]
        for node in self.site.nodes:
            self.site.configure("access", node, rules=rules)

    def stored(self):
        return next(team["stored_bytes"] for team in self.site.report("usage", "churn/**")["teams"])

    def settled_usage(self):
        """A push passes through two nodes, and each reads the usage every two seconds."""
        site, stored = self.site, self.stored()
        if stored >= QUOTA:
            wait_for(lambda: site.ask(site.node, "POST", "/v2/churn/app/blobs/uploads/", basic("replicator"), b"").status == 403, 10, "the node has the usage")
        return stored

    def churn(self, _):
        """Pushes, deletes and restores multi-platform images, and frees their space only when that is the remedy."""
        site, login = self.site, basic("replicator")
        for action in self.chance.choices(["push", "delete", "undelete"], [5, 4, 1], k=12):
            if action == "push":
                tag, before = f"b{len(self.builds)}", self.settled_usage()
                self.builds.append(build := Build(tag, *self.chance.choices([1000, 90_000, 150_000], k=2)))
                answer = site.push_build(login, "churn/app", tag, build)
                self.outcomes["build", answer.status == 201] += 1
                if answer.status == 201:
                    assert before < QUOTA
                    self.live[tag] = build
                elif b"unfinished pushes" in answer.body:
                    self.check_disk()
                    site.must("gc", "free", "--untagged", "churn/**", "--yes")
                    self.deleted.clear()
                else:
                    assert answer.status == 403 and self.stored() == before >= QUOTA, answer
            elif action == "delete" and self.live:
                tag = self.chance.choice(sorted(self.live))
                self.deleted[tag] = self.live.pop(tag)
                assert site.ask(site.node, "DELETE", f"/v2/churn/app/manifests/{self.deleted[tag].digest}", login).status == 202
            elif action == "undelete" and self.deleted:
                tag, is_full = self.chance.choice(sorted(self.deleted)), self.settled_usage() >= QUOTA
                done = site.cli("repo", "undelete", f"churn/app:{tag}")
                assert ("quota exceeded" in done.stderr) == is_full, done
                if not is_full:
                    self.live[tag] = self.deleted.pop(tag)
        platforms = [one for build in self.live.values() for one in build.platforms]
        assert all(site.ask(site.node, "GET", f"/v2/churn/app/blobs/{one.layer}", login).body == one.content for one in platforms)
        assert self.stored() == sum(len(one.content) + len(one.manifest) for one in platforms) + sum(len(one.manifest) for one in self.live.values()) + 2 * bool(platforms)
        self.check_disk()

    def check_disk(self):
        layers = {one.layer[7:] for build in self.builds for one in build.platforms}
        on_disk, used = set(), 0
        for path in Path(self.site.node.folder, "blobs").rglob("*"):
            if path.name in layers:
                with contextlib.suppress(FileNotFoundError):  # just evicted
                    used += path.stat().st_size
                    on_disk.add(path.name)
        assert used <= 3 * QUOTA
        in_bucket = {path.parent.name for path in Path(self.site.backend.root).rglob("data")}  # idle layers are evicted
        assert {one.layer[7:] for build in self.live.values() for one in build.platforms} <= on_disk | in_bucket

    def check(self, subject, team):
        site, image, login, base = self.site, self.images[team], self.logins[subject], f"/v2/{team}/app"
        node, (seeder, agent) = self.chance.choice(site.nodes), site.agents
        reads, manifest, layer = self.has(subject, ["pull", "push"], team), image.digest not in self.blocked, image.layer not in self.blocked

        def expect(way, allowed, answer, content=b""):
            self.outcomes[way, allowed] += 1
            assert (answer.status in (200, 201, 206) and answer.body == content) if allowed else answer.status in (202, 401, 403, 404), (way, subject, team, answer)

        expect("loopback", layer, site.ask(seeder, "GET", f"{base}/blobs/{image.layer}"), image.content)
        assert request("DELETE", agent.host, 16002, f"/blobs/{image.layer}", tls=site.admin, keep_alive=True).status == 200
        for way, process in (("node", node), ("peer", agent), ("cache", agent)):
            expect(way, reads and layer, site.ask(process, "GET", f"{base}/blobs/{image.layer}", login), image.content)
        for process in (node, agent):
            expect("tag", reads and manifest, site.ask(process, "GET", f"{base}/manifests/v1", login), image.manifest)
            expect("digest", reads and manifest, site.ask(process, "GET", f"{base}/manifests/{image.digest}", login), image.manifest)
            expect("range", reads and layer, site.ask(process, "GET", f"{base}/blobs/{image.layer}", login, Range="bytes=5-9"), image.content[5:10])
            expect("hub", reads and manifest and layer, site.ask(process, "GET", f"/{team}/app/resolve/v1/weights", login), image.content)
            assert site.ask(process, "GET", f"/v2/public/app/blobs/{image.layer}", login).status in (401, 403, 404)
        for process in (node, agent):
            for route, answer in try_routes(site, process, Identity(set(), 0, login), {}, self.reads, Target(f"{team}/app", "v1", image.layer)):
                assert (reads and layer) or image.content[:50] not in answer.body, (route, subject, team)
                assert (reads and manifest) or b'"weights"' not in answer.body, (route, subject, team)
                self.outcomes["route", answer.status == 200] += 1
        expect("mount", reads and layer, site.ask(node, "POST", f"/v2/scratch/app/blobs/uploads/?mount={image.layer}&from={team}/app", login, b""))
        expect("push", self.has(subject, ["push"], team) and not any(covers(one, team) for one in self.full), site.upload(login, f"{team}/app", b"layer", node))

    def check_some(self, count):
        pairs = [(subject, team) for subject in self.logins for team in TEAMS]
        for pair in self.chance.sample(pairs, min(count, len(pairs))):
            self.check(*pair)


@pytest.fixture
def site(kraken, tmp_path):
    with TeamSite(released_binary(str(tmp_path)), nodes=3, agents=2) as cluster:
        yield cluster


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 6))])
def test_nobody_gets_more_or_less_than_the_model_allows(site, kraken, seed):
    model = Model(site.start(), seed, routes_of(kraken))
    site.must("quota", "set", "churn/**", f"{QUOTA}B")
    model.appoint("red")
    for change in (model.grant, model.token, model.block, model.configure):
        change(model.chance.choice(TEAMS))
    site.upgrade(kraken)
    model.check_some(5)

    def restart():
        site.restart_nodes()
        for agent in site.agents:
            site.restart(agent)

    def restore():
        site.must("backup", "create")
        site.restart_nodes(wipe=True)
        site.must("backup", "restore", "--yes")
        model.deleted.clear()
        for agent in site.agents:
            site.restart(agent)
        wait_for(lambda: (done := site.cli("block", "-o", "json")).returncode == 0 and '"agents": 2' in done.stdout, 60, "the agents have the restored blocks")

    changes = [model.grant, model.token, model.block, model.disable] * 2 + [model.appoint, model.configure, model.end_token, model.quota, model.churn, model.churn]
    for event in (restart, restore):
        for change in model.chance.sample(changes, len(changes)):
            change(model.chance.choice(TEAMS))
            model.check_some(3)
        event()
        model.check_some(100)
    if seed == 1:
        assert all(model.outcomes[way, not allowed] for way, allowed in list(model.outcomes)), model.outcomes
