"""Expiry, pins and counts in the production profile. tests/unit/src/node/upkeep/growth_test.cc covers the periods."""

import collections
import contextlib
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.harness import Cluster, Production, digest_of, random_bytes, request, wait_for
from tests.support.harness.object_store import ObjectStore, blob_key

SHORT = {"hold": "4s", "grace": "1s"}


class Evicting(Production):
    eviction = Production.eviction | {"above": 1, "down_to": 0}


def run(site, *arguments):
    result = site.run(*arguments)
    assert result.returncode == 0, result.stdout
    return result.stdout


def pull(process, repository, reference):
    manifest = process.pull_manifest(repository, reference).json()
    for part in (manifest["config"], *manifest["layers"]):
        assert digest_of(process.pull_blob(repository, part["digest"])) == part["digest"]


def admin(site, path):
    return request("GET", site.nodes[0].host, 14002, path).json()


@pytest.mark.sanitized
def test_cached_images_expire_unless_pinned_or_pulled(kraken):
    with Production(kraken, nodes=1, agents=1, settings={"gc": {"cache_expiry": "12s"}}) as site:
        node, agent = site.start().nodes[0], site.agents[0]
        node.push_image("team-a/app", "v1", [b"pushed"])
        digests = {tag: site.upstream.image(tag, [random_bytes(100_000, tag)]) for tag in ("used", "pinned", "old")}
        run(site, "cache", "pin", "upstream/app:pinned")
        assert "Pinned: upstream/app:pinned" in run(site, "cache", "status")
        for reference in (digests["used"], "pinned", "old"):
            pull(agent, "upstream/app", reference)

        def has_expired():
            """The scheduled run may come first, and leave nothing for this one to report."""
            with ThreadPoolExecutor() as pool:
                report = pool.submit(run, site, "retention", "run", "--yes")
                wait_for(lambda: pull(node, "upstream/app", digests["used"]) or report.done(), 60, "retention ends", 0.5)
            assert set(re.findall(r"@(sha256:\w+), cached", report.result())) <= {digests["old"]}
            return admin(site, "/catalog/size/upstream/app").get("manifests") == 2  # absent until a new cluster has counted

        wait_for(has_expired, 60, "an image expires", 1)
        assert "was not cached" in run(site, "cache", "drop", f"upstream/app@{digests['old']}")
        pull(agent, "upstream/app", "old")
        for name, reason in {"upstream/app:pinned": "is pinned", "team-a/app:v1": "not cached"}.items():
            refused = site.run("cache", "drop", name)
            assert refused.returncode != 0 and reason in refused.stdout
        run(site, "cache", "unpin", "upstream/app:pinned")
        run(site, "cache", "drop", "upstream/app")
        assert "was not cached" in run(site, "cache", "drop", "upstream/app")
        assert [admin(site, f"/catalog/size/{name}")["manifests"] for name in ("upstream/app", "team-a/app")] == [0, 1]


def test_eviction_spares_pins_and_leaves_the_rows_that_the_benchmark_loads(kraken):
    with Evicting(kraken, nodes=1, agents=0, settings={"gc": SHORT}) as site:
        node = site.start().nodes[0]
        wait_for(lambda: admin(site, "/cache")["expiry_s"] == 30 * 86400, 30, "a new cluster has the default period")
        pinned, *own = (random_bytes(70_000, seed) for seed in range(5))
        site.upstream.image("pinned", [b"base", pinned])
        run(site, "cache", "pin", "upstream/pinned:pinned")
        pull(node, "upstream/pinned", "pinned")
        real = [site.upstream.image("v0", [b"base", *own[1:]], padding=70_000, config=own[0]), *map(digest_of, own)]
        pull(node, "upstream/old1", "v0")
        wait_for(lambda: not any(map(node.has_file, real)), 60, "the image is evicted")
        assert node.has_file(digest_of(pinned))

        assert node.stop() == 0
        shape = ["--images=1", "--repositories=1", f"--shards={site.shards}", f"--base={digest_of(b'base')}"]
        subprocess.run([Path(kraken).parents[1] / "bench/fill_cache", f"{node.folder}/metadata", *shape], check=True)
        site.start()

        def shapes(names):
            """A reference is verified only after an hour."""
            rows = [row for family in ("tag", "manifest", "blob", "metainfo", "ref") for row in admin(site, f"/inspect?family={family}")["rows"]]
            lines = [re.sub("verify=.*", "verified", f"{row['key']} {row['value']}") for row in rows if any(name in row["key"] for name in names)]
            return collections.Counter(re.sub(r"[0-9a-f]{32,}|\d+", "N", line) for line in lines)

        wait_for(lambda: not any("mark=" in line or "; task" in line for line in shapes(real)), 60, "the uploads have ended", 1)
        loaded = shapes(["upstream/old0", *(digest_of(b"%d" % number) for number in range(5))])
        assert loaded == shapes(["upstream/old1", *real]) and loaded.total() > 30


def test_a_backup_finds_missing_and_cut_blobs_by_listing(kraken):
    with Cluster(kraken, nodes=1) as site, contextlib.closing(ObjectStore(f"{site.subnet.prefix}.203")) as bucket:
        site.node_yaml = f"backup: {{to: {{backend: {bucket.backend()}}}}}\n"
        site.write_config(site.nodes[0])
        _, (missing, cut, intact) = site.start().nodes[0].push_image("app", "v1", [b"missing", b"cut", b"intact"])
        run(site, "backup", "create")
        del bucket.objects[blob_key(missing)]
        bucket.objects[blob_key(cut)] = (b"c", {})
        bucket.requests.clear()
        assert json.loads(run(site, "backup", "create", "-o", "json").splitlines()[-1])["new_blobs"] == 2
        assert not any(blob_key(intact) in line for line in bucket.requests)


def test_an_agent_learns_a_long_list_of_revocations_and_its_changes(kraken):
    def revoke(name):
        assert request("PUT", site.nodes[0].host, 14002, f"/rights/revocations?name={name}").status == 200

    def known():
        return "".join(file.read_text() for file in Path(agent.folder).rglob("_trust"))

    with Production(kraken, nodes=1, agents=1) as site, ThreadPoolExecutor(32) as pool:
        agent, names = site.start().agents[0], [f"agent/host-{number:050}" for number in range(150)]
        for added, total in ((names[1:], 149), (names[:1], 150)):
            agent.stop()  # it polls at startup
            list(pool.map(revoke, added))
            agent.start()
            wait_for(lambda total=total: sum(name in known() for name in names) == total, 60, "the agent has them all")
        assert len(known()) > 8192, "too long to be sent whole"
