"""Leaving a registry: `kraken import`, and copy tools under names that the cluster shares with an upstream."""

import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.process.content.images import Client, make_image, make_index
from tests.process.content.sites import Site
from tests.support.harness import Cluster, digest_of, random_bytes, wait_for
from tests.support.harness.access import bearer
from tests.support.harness.link import Link

BASE_BYTES = 1_000_000


@pytest.fixture
def old(kraken: str) -> Iterator[Cluster]:
    """The registry that is being left."""
    with Cluster(kraken, nodes=1) as cluster:
        yield cluster.start()


def link_to(old: Cluster) -> Link:
    link = Link(old.nodes[0].host, (old.nodes[0].host, 15000))
    old.cleanup.callback(link.close)
    return link


def shared_names(old: Cluster) -> list[dict[str, object]]:
    return [{"namespace": ".*", "backend": {"registry_blob": {"address": f"http://{old.nodes[0].host}:15000"}}}]


def test_an_import_owns_everything_and_a_second_one_copies_the_difference(kraken: str, old: Cluster) -> None:
    there, link, base = Client(old.nodes[0], "team-a/app"), link_to(old), random_bytes(BASE_BYTES, "base")
    amd, lib, mine = make_image("amd", layer=base), make_image("lib", layer=base), make_image("mine")
    index, cosign, sbom = make_index(amd, make_image("arm")), make_image("cosign"), make_image("sbom", subject=amd)
    for image, tag in [(index, "v1"), (cosign, index.cosign_tag), (sbom, None), (make_image("first"), "latest")]:
        assert there.push(image, tag) == 201
    assert Client(old.nodes[0], "team-a/lib").push(lib, "v1") == Client(old.nodes[0], "team-b/app").push(make_image("b"), "v1") == 201
    with Site(kraken, backends=[], registry={"mirrors": [f"http://{link.address}"]}).start() as site:
        here, everything = site.client("own/app"), ("import", f"{link.address}/team-a/**", "--to", "own")
        assert "Would import 2 repositories, 3 tags and 1 signature" in site.command(*everything, "--dry-run")
        assert here.tags() == [] and link.bytes < BASE_BYTES
        assert "Imported 2 repositories, 2 tags and 2 signatures" in site.command(*everything, "--tags", "v.*")
        assert link.bytes < 2 * BASE_BYTES, "the shared layer is sent once"
        assert "Imported 1 repository, 1 tag and 0 signatures" in site.command(*everything)

        moved = make_image("second")
        assert there.push(moved, "latest") == there.push(make_image("theirs"), "v2") == here.push(mine, "v2") == 201
        again = site.run(*everything)
        assert again.returncode == 8 and "own/app:v2: it was pushed here" in again.stdout and "1 name differs" in again.stdout, again.stdout
        assert (here.resolve("latest"), here.resolve("v2")) == (moved.name, mine.name)
        assert here.put(moved, "latest") == there.push(make_image("third"), "latest") == 201
        assert "own/app:latest: it was pushed here" in site.run(*everything).stdout
        assert f"All match {link.address}." in site.command("import", f"{link.address}/team-b/app:v1")
        unmatched = site.run(*everything, "--tags", "v*")
        assert unmatched.returncode == 5 and "no tag matches" in unmatched.stdout, unmatched.stdout
        by_digest, mirror = make_image("by digest"), site.client(f"ns--{link.address.replace(':', '-')}/team-b/app")
        assert Client(old.nodes[0], "team-b/app").push(by_digest, None) == 201 and mirror.resolve(by_digest.name) == by_digest.name
        assert "0 tags, 1 untagged image and 0 signatures" in site.command("import", f"{link.address}/team-b/app")
        assert "registry.mirrors" in site.run("import", "unknown.example/team-a/**").stdout

        link.cut()
        assert all(map(here.can_pull, (index, cosign, sbom, moved))) and site.client("own/lib").can_pull(lib)
        assert site.client("team-b/app").can_pull(by_digest)
        assert (here.resolve(index.cosign_tag), here.referrers(amd)) == (cosign.name, [sbom.name])


def test_an_import_outlasts_a_node_and_stops_at_a_quota(kraken: str, old: Cluster) -> None:
    link, images = link_to(old), {f"v{number}": make_image(str(number)) for number in range(24)}
    for tag, image in images.items():
        assert Client(old.nodes[0], "team-a/app").push(image, tag) == 201
    with Site(kraken, nodes=3, backends=[], registry={"mirrors": [f"http://{link.address}"]}).start() as site, ThreadPoolExecutor(1) as pool:
        command = ("import", f"{link.address}/team-a/app")
        site.command("quota", "set", "team-a/**", "100KB")
        limited = site.run(*command)
        assert limited.returncode == 8 and "quota" in limited.stdout, limited.stdout

        link.latency, before = 0.1, link.bytes
        running = pool.submit(site.run, *command, "--to", "roomy")
        wait_for(lambda: link.bytes > before + 2000, 30, "the import has begun")
        site.nodes[1].kill()
        assert "Imported 1 repository, 24 tags" in running.result().stdout and running.result().returncode == 0, running.result().stdout
        link.cut()
        assert all(map(site.client("roomy/app").can_pull, images.values()))


def test_a_pusher_sees_only_own_content_and_an_import_takes_cached_tags_over(kraken: str, old: Cluster) -> None:
    there, image, moved = Client(old.nodes[0], "team-a/app"), make_image("old"), make_image("moved")
    assert there.push(image, "v1") == 201
    with Site(kraken, backends=shared_names(old)).start() as site:
        here, token = site.client("team-a/app"), bearer(site.nodes[0], "alice", "repository:team-a/app:pull,push")
        paths = ["manifests/v1", f"manifests/{image.name}", f"blobs/{next(iter(image.blobs))}"]
        assert [here.request("HEAD", path).status for path in paths] == [200] * 3
        assert [here.request("HEAD", path, headers=token, tls=site.no_certificate).status for path in paths] == [404] * 3
        wait_for(lambda: here.resolve("v1?stale=true") == image.name, 30, "the tag is cached")
        site.command("import", "team-a/app")
        assert [here.request("HEAD", path, headers=token, tls=site.no_certificate).status for path in paths] == [200] * 3
        assert there.push(moved, "v1") == 201 and here.resolve("v1") == image.name
        site.command("import", "team-a/app")
        assert here.resolve("v1") == moved.name


@pytest.mark.needs("skopeo")
def test_a_skipped_copy_loses_nothing_and_a_half_cached_image_is_absent(kraken: str, old: Cluster, tmp_path: Path) -> None:
    there, synced, checked = Client(old.nodes[0], "team-a/app"), old.nodes[0].push_image("team-a/app", "synced", [b"layer"])[0], make_index(make_image("oras"))
    assert there.push(checked, "checked") == there.push(make_image("glanced"), "glanced") == 201
    with Cluster(kraken, nodes=1, node_yaml=f"backends: {shared_names(old)}\n") as cluster:
        (node,) = cluster.start().nodes
        here, skopeo = Client(node, "team-a/app"), ["skopeo", "--insecure-policy"]
        places = [f"{old.nodes[0].host}:15000/team-a/app:synced", f"{node.host}:15000/team-a"]
        subprocess.run(
            [*skopeo, "sync", "--preserve-digests", "--src=docker", "--dest=docker", "--src-tls-verify=false", "--dest-tls-verify=false", *places], check=True
        )
        copied = old.nodes[0].push_image("team-a/app", "copied", [b"copied layer"])[0]
        ends = [f"docker://{host}:15000/team-a/app:copied" for host in (old.nodes[0].host, node.host)]
        subprocess.run([*skopeo, "copy", "--preserve-digests", "--src-tls-verify=false", "--dest-tls-verify=false", *ends], check=True)
        assert here.request("HEAD", "manifests/checked", headers={"User-Agent": "oras/1.2.0"}).status == 200
        assert here.request("HEAD", "manifests/glanced", headers={"User-Agent": "crane/v0.20.2"}).status == 404
        for tag in ("synced", "checked", "glanced"):
            wait_for(lambda tag=tag: here.resolve(f"{tag}?stale=true") != 404, 30, "the tag is cached")
        moved = make_image("moved")
        assert there.push(moved, "checked") == 201 and there.request("DELETE", "manifests/synced").status == 202
        wait_for(lambda: here.resolve("checked") == moved.name, 30, "the tag follows the upstream")
        assert here.resolve("synced") == synced

        node.stop()
        cluster.node_yaml = ""
        cluster.write_config(node)
        cluster.start()
        assert (here.tags(), here.resolve("glanced"), here.resolve("synced")) == (["checked", "copied", "synced"], 404, synced)
        assert here.resolve("copied") == copied and here.request("GET", f"blobs/{digest_of(b'copied layer')}").body == b"copied layer"
        assert here.resolve("checked") == checked.name and here.can_pull(checked)
        subprocess.run([*skopeo, "copy", "--preserve-digests", "--src-tls-verify=false", f"docker://{places[1]}/app:synced", f"dir:{tmp_path}"], check=True)
