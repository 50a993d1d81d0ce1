"""Random changes of grants, delegation, tokens, blocks and quotas. After each, every way to read must agree with a model."""

import collections
import random
import time

import pytest

from tests.harness import request, wait_for
from tests.harness.access import basic
from tests.teams.site import Image

TEAMS = ("red", "red/inner", "redder")
USERS = ("alice", "bob")


def covers(team, name):
    return f"{name}/".startswith(f"{team}/")


class Model:
    def __init__(self, site, seed):
        self.site, self.chance = site, random.Random(seed)
        self.images = {team: Image(team) for team in TEAMS}
        self.logins = {f"user:{user}": basic(user) for user in USERS} | {"anyone": {}}
        self.grants, self.disabled, self.blocked, self.full, self.robots = set(), set(), set(), set(), {}
        self.outcomes = collections.Counter()
        for team, image in self.images.items():
            assert site.push(basic("replicator"), f"{team}/app", "v1", image).status == 201
        site.must("grant", "anyone", "push", "scratch/**")
        for user in USERS:
            assert site.run_as(user, "usage").returncode == 0

    def has(self, subject, verbs, team):
        return subject not in self.disabled and any(who == subject and verb in verbs and covers(on, team) for who, verb, on in self.grants)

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
        self.toggle(self.disabled, who, f"user disable {who}", f"user enable {who}")

    def block(self, team):
        digest = self.chance.choice([self.images[team].digest, self.images[team].layer, *sorted(self.blocked)])
        self.toggle(self.blocked, digest, f"block {digest} --reason test", f"unblock {digest}")

    def quota(self, team):
        self.toggle(self.full, team, f"quota set {team}/** 1KB", f"quota rm {team}/**")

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
        expect("mount", reads and layer, site.ask(node, "POST", f"/v2/scratch/app/blobs/uploads/?mount={image.layer}&from={team}/app", login, b""))
        expect("push", self.has(subject, ["push"], team) and not any(covers(one, team) for one in self.full), site.upload(login, f"{team}/app", b"{}", node))

    def check_some(self, count):
        pairs = [(subject, team) for subject in self.logins for team in TEAMS]
        for pair in self.chance.sample(pairs, min(count, len(pairs))):
            self.check(*pair)


@pytest.mark.slow
@pytest.mark.cluster(nodes=3, agents=2)
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 6))])
def test_nobody_gets_more_or_less_than_the_model_allows(site, seed):
    model = Model(site.start(), seed)

    def restart():
        site.restart_nodes()
        for agent in site.agents:
            site.restart(agent)

    def restore():
        site.must("backup", "create")
        site.restart_nodes(wipe=True)
        site.must("backup", "restore", "--yes")
        for agent in site.agents:
            site.restart(agent)
        wait_for(lambda: (done := site.cli("block", "-o", "json")).returncode == 0 and '"agents": 2' in done.stdout, 60, "the agents have the restored blocks")

    changes = [model.grant, model.token, model.block, model.disable] * 2 + [model.appoint, model.grant, model.end_token, model.quota]
    model.appoint("red")
    for event in (restart, restore):
        for change in model.chance.sample(changes, len(changes)):
            change(model.chance.choice(TEAMS))
            model.check_some(3)
        event()
        model.check_some(100)
    if seed == 1:
        assert all(model.outcomes[way, not allowed] for way, allowed in list(model.outcomes)), model.outcomes
