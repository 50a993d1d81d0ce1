"""Each client gets what the upstream allows its own pull secret."""

import json
import subprocess
from pathlib import Path

import pytest

from bench.fleet import containerd
from tests.deploy.containerd import newest_containerd
from tests.support.harness import digest_of, random_bytes, request, require_program, wait_for
from tests.support.harness.access import basic, bearer
from tests.support.harness.private_registry import password_of


@pytest.mark.cluster(nodes=3, agents=2)
@pytest.mark.parametrize("scheme", ["Basic", pytest.param("Bearer", marks=pytest.mark.sanitized)])
def test_cached_or_not_a_private_image_needs_its_secret(site, scheme):
    upstream = site.add_private_registry(scheme)
    agent, other = site.start().agents
    layers = [random_bytes(200_000, seed) for seed in range(6)]
    manifest, layer = upstream.image("red", layers), digest_of(layers[0])
    upstream.image("blue", [b"blue"])
    upstream.image("public", [b"public"])
    red, blue, local = upstream.login("red"), upstream.login("blue"), "ns--" + upstream.address.replace(":", "-")

    def get(path, login, through=agent, **headers):
        return site.ask(through, "GET", f"/v2/{path}?ns={upstream.address}", login, **headers)

    def check_others_get_nothing():
        for login in (None, blue, bearer(site.node, "replicator", f"repository:{local}/red/app:pull")):
            for path in ("manifests/red", f"manifests/{manifest}", f"blobs/{layer}", "tags/list", f"referrers/{manifest}"):
                refused = get(f"red/app/{path}", login, Range="bytes=0-9")
                assert refused.status == 401 and refused.headers["WWW-Authenticate"].startswith(f'{scheme} realm="{upstream.url}'), refused
                assert site.ask(agent, "GET", f"/v2/{local}/red/app/{path}", login).status == 403, "a challenge would get the agent's credentials"
                assert site.node.registry("GET", f"/v2/{local}/red/app/{path}").status == 403
        assert site.ask(agent, "GET", f"/v2/{local}/red/app/manifests/red", basic("alice")).status == 403
        assert site.ask(agent, "GET", f"/v2/{local}/red/app/manifests/red?ns=other.example", basic("other")).status in (403, 404)
        assert [get(f"{team}/app/blobs/{layer}", blue).status for team in ("blue", "public")] == [404, 404]
        assert [agent.api("GET", path).status for path in (f"/x/cache/{layer}", "/x/swarm", f"/namespace/{local}%2Fred%2Fapp/blobs/{layer}")] == [401, 200, 403]
        assert b"red/app" not in agent.api("GET", "/x/swarm").body
        assert site.node.registry("POST", f"/v2/team-a/app/blobs/uploads/?mount={layer}&from={local}/red/app", body=b"").status == 202
        assert site.get(f"/v2/{local}/red/app/blobs/{layer}", tls=site.context_of(agent)).status == 403, "an agent's certificate alone is not enough"
        assert b"red" not in agent.registry("GET", "/v2/_catalog").body

    check_others_get_nothing()
    assert digest_of(get("red/app/manifests/red", red).body) == manifest
    if scheme == "Bearer":  # the newest token expires, and the other waiter's continues
        expired = upstream.login("red")
        assert get("red/app/manifests/red", expired).status == 200
        del upstream.teams[expired["Authorization"]]
        assert get(f"red/app/blobs/{layer}", expired).body == layers[0]
    for through in (agent, other):
        assert [get(f"red/app/blobs/{digest_of(one)}", red, through).body for one in layers] == layers
    assert upstream.bytes_sent < 1.05 * sum(map(len, layers))
    assert get("blue/app/manifests/blue", blue).status == get("public/app/manifests/public", None).status == 200
    assert site.node.pull_manifest(f"{local}/public/app", "public").status == 200
    site.must("preheat", "start", f"{local}/public/app:public")
    check_others_get_nothing()
    assert b"red/app" in agent.api("GET", "/x/swarm", tls=site.context_of(agent)).body

    assert len(upstream.seen - upstream.teams.keys() - {""}) <= (scheme == "Bearer"), "only its own secrets reach the upstream"
    assert request("GET", site.node.host, 14002, f"/internal/v1/lent-secrets?repository={upstream.address}/red/app").status == 403
    assert "without a pull secret" in site.cli("status").stdout and "pulls_failing" not in site.problems()
    for node in site.nodes:
        node.stop()
    assert [get(f"red/app/blobs/{layer}", login).status for login in (None, red, blue)] == [401, 200, 503]
    assert subprocess.run(["grep", "-rlF", "--exclude=BALLAST", red["Authorization"].split()[1], site.folder], check=False).returncode == 1


def test_privacy_outlasts_restarts_outages_and_the_configuration(site):
    upstream = site.add_private_registry("Basic")
    (agent,) = site.start().agents
    red, local = upstream.login("red"), "ns--" + upstream.address.replace(":", "-")
    for team, login in (("red", red), ("public", None)):
        upstream.image(team, [team.encode()])
        manifest = site.ask(agent, "GET", f"/v2/{team}/app/manifests/{team}?ns={upstream.address}", login).json()
        for part in (manifest["config"], *manifest["layers"]):
            assert site.ask(agent, "GET", f"/v2/{team}/app/blobs/{part['digest']}?ns={upstream.address}", login).status == 200

    def readable():
        answers = {(team, one.role): site.ask(one, "GET", f"/v2/{local}/{team}/app/manifests/{team}", basic("replicator")) for team in ("red", "public") for one in (site.node, agent)}
        return {key for key, answer in answers.items() if answer.status == 200}

    def restart():
        site.restart_nodes()
        site.restart(agent)

    public = {("public", "node"), ("public", "agent")}
    upstream.close()
    restart()
    assert readable() == public
    site.configure("registry", passthrough=False)
    restart()
    assert readable() == public
    site.configure("registry", mirrors=[])
    assert readable() == public
    assert f"kraken cache open {local}/red/app" in site.get(f"/v2/{local}/red/app/manifests/red", basic("replicator")).body.decode()
    assert site.report("cache", "open", f"{local}/**")["repositories"] == [f"{local}/red/app"]
    assert len(readable()) == 4


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("scheme", ["Basic", "Bearer"])
@pytest.mark.parametrize("version", ["debian", "newest"])
def test_containerd_pulls_with_each_teams_secret(site, scheme, version):
    program = str(newest_containerd() / "containerd") if version == "newest" else require_program("containerd")
    upstream = site.add_private_registry(scheme)
    agent = site.start().agents[0]
    layers = {team: containerd.archive(100_000) for team in ("red", "blue")}
    for team, layer in layers.items():
        upstream.login(team)
        config = {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [digest_of(layer)]}}
        upstream.image(team, [layer], config=json.dumps(config).encode())
    for _ in ("cold", "cached"):
        with containerd.serving(program, upstream.address, f"http://{agent.host}:16000", upstream.url) as pull:
            for team, other in (("red", "blue"), ("blue", "red")):
                image = f"{upstream.address}/{team}/app:{team}"
                assert [pull(image, user, password_of(user)) for user in ("", other, team)] == [False, False, True]
    assert upstream.bytes_sent < 1.05 * sum(map(len, layers.values()))
    wait_for(lambda: all(any(Path(agent.folder).rglob(f"*{digest_of(one)[7:]}*")) for one in layers.values()), 10, "the agent has the layers")
