"""Administrative commands change only what they were asked to, and report no success about nobody."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.process.security.site import Issuer
from tests.process.teams.site import Build, Image
from tests.support.harness import OCI_MANIFEST, request
from tests.support.harness.access import HASH, PASSWORD, basic

ALICE, BOB = basic("alice"), basic("bob")


@pytest.mark.cluster(nodes=3, agents=0)
def test_names_are_found_and_nothing_is_replaced_unasked(site, tmp_path):
    issuer = Issuer("https://sso.example", str(tmp_path))
    for node in site.nodes:
        site.configure("access", node, issuers=[{"issuer": issuer.name, "audience": "registry", "jwks": str(issuer.jwks)}])
    site.start()

    def code(command, stdin=""):
        return site.cli(*command.split(), stdin=stdin).returncode

    def signs_on(name):  # at another node than the one that gets the commands
        return site.ask(site.nodes[2], "GET", "/v2/", basic("sso", issuer.sign(sub=name))).status == 200

    assert signs_on("dave@example.com") and signs_on("bob")
    assert f"user:{issuer.name}/dave@example.com is disabled" in site.must("user", "disable", "dave@example.com")
    assert not signs_on("dave@example.com")
    assert code("user enable dave@example.com") == 0 and signs_on("dave@example.com")
    assert "ambiguous" in site.cli("user", "disable", "bob").stderr
    assert code("user disable user:bob") == 0 and signs_on("bob") and site.get("/v2/", BOB).status == 401
    unknown = (
        "user disable erin",
        f"user disable user:{issuer.name}/erin",
        "user enable erin",
        "user disable robot:x",
        "cert revoke user:erin",
        "cert revoke agent:x",
        "cert revoke node:x",
    )
    assert {command: code(command) for command in unknown} == dict.fromkeys(unknown, 5)
    assert code(f"cert revoke user:{issuer.name}/bob") == 5
    assert code("user disable --unknown erin") == code("cert revoke --unknown agent:x") == 0 and not signs_on("erin")
    assert "nobody can have that name" in site.cli("grant", "robot:a/b", "pull", "x").stderr
    assert "no user of a configured issuer" in site.cli("group", "add", "qa", "user:https://sso.exampel/bob").stderr

    assert [site.cli("user", *words, stdin="1234567").stderr.count("at least 8") for words in (("add", "carol"), ("hash", "carol"))] == [1, 1]
    assert [code("user add carol", PASSWORD), code("user add carol", "another one")] == [0, 9]
    assert site.get("/v2/", basic("carol")).status == 200
    assert code("user add --replace carol", "another one") == 0 and site.get("/v2/", basic("carol")).status == 401

    def put_frank(index):
        return request("PUT", site.nodes[index].host, 14002, "/rights/users?name=frank", body=f"{HASH[:-1]}{index}".encode()).status

    with ThreadPoolExecutor(3) as pool:
        assert sorted(pool.map(put_frank, range(3))) == [200, 409, 409]

    rule = "retention set team-a/** --tags pr-.* --newest"
    assert code("retention set team-a/** --newest 2") == 2
    assert request("PUT", site.node.host, 14002, "/retention/rules?repositories=team-a/**&newest=2").status == 400
    assert code(f"{rule} 2") == 0
    stored = site.report("retention", "ls")["rules"]
    assert [code(f"{rule} 2"), code(f"{rule} 1"), code("retention set team-a/** --untagged 7d")] == [0, 9, 9]
    assert site.report("retention", "ls")["rules"] == stored
    assert code(f"{rule} 1 --replace") == 0
    assert [one["newest"] for one in site.report("retention", "ls")["rules"] if one["source"] == "command"] == [1]
    assert [one["source"] for one in request("GET", site.node.host, 14002, "/retention/rules").json()["rules"]] == ["command"]

    leaked = basic("ci", site.must("token", "create", "ci", "--may", "pull", "--on", "x").strip())
    assert request("PATCH", site.node.host, 14002, "/rights/tokens?name=ci").status == 200
    assert site.get("/v2/", leaked).status == 401


@pytest.mark.cluster(agents=0, backends=[])
def test_gc_free_deletes_what_its_dry_run_lists(site):
    old, new, shared, deleted, signature = Build("old", 1000, 2000), Build("new", 1000), Image("shared"), Image("deleted"), Image("signature")
    signature.manifest = json.dumps(
        json.loads(signature.manifest) | {"subject": {"mediaType": OCI_MANIFEST, "digest": old.digest, "size": len(old.manifest)}}
    ).encode()
    site.start()
    assert site.push_build(ALICE, "team-a/app", "latest", old).status == site.push_build(ALICE, "team-a/app", "latest", new).status == 201
    for tag, image in {"signed": signature, "gone": deleted, shared.digest: shared}.items():
        assert site.push(ALICE, "team-a/app", tag, image).status == 201
    assert site.push(BOB, "team-b/app", "v1", shared).status == 201
    for reference in ("signed", deleted.digest):
        assert site.ask(site.node, "DELETE", f"/v2/team-a/app/manifests/{reference}", ALICE).status == 202

    def free(*flags):
        return [json.loads(line) for line in site.must("gc", "free", "team-a/**", "--untagged", "-o", "json", *flags).splitlines()]

    planned = free("--dry-run")
    assert {one["manifest"]: one["state"] for one in planned if "manifest" in one} == {
        old.digest: "untagged",
        shared.digest: "untagged",
        deleted.digest: "deleted",
    }
    assert request("POST", site.node.host, 14002, "/gc/free?repositories=team-a/**&untagged=true&dry_run=true").status == 200
    assert "2 untagged images will be deleted" in site.cli("gc", "free", "team-a/**", "--untagged").stderr
    assert site.get(f"/v2/team-a/app/manifests/{old.digest}", ALICE).status == 200 and site.node.has_file(deleted.layer)
    blobs, freed = ({one["digest"]: one["bytes"] for one in lines if "digest" in one} for lines in (planned, free("--yes")))
    assert blobs == freed and {old.platforms[1].layer, signature.layer, deleted.layer} <= blobs.keys() and shared.layer not in blobs
