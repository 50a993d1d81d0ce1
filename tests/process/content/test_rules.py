"""The rules of docs/design/content-model.md that need a configuration or a fault which the model test lacks."""

import shutil
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.process.content.images import EVICTABLE_BYTES, Client, Image, make_image, make_index
from tests.process.content.sites import Site
from tests.support.harness import digest_of, random_bytes, wait_for
from tests.support.harness.disks import small_disk
from tests.support.harness.tools import Tools
from tests.support.harness.upstream import Upstream


@pytest.fixture
def site(kraken: str) -> Iterator[Site]:
    """Not started yet."""
    with Site(kraken) as made:
        yield made


def publish(upstream: Upstream, image: Image, tag: str) -> Image:
    upstream.blobs.update(image.blobs)
    upstream.tags[tag] = upstream.put(image.body)
    return image


def problems(site: Site) -> str:
    return site.run("status").stdout


def during_a_pause(site: Site, request: Callable[[], int]) -> int:
    """The status of a request that starts while the bucket is paused for long enough to fail two pulls."""
    with ThreadPoolExecutor() as pool:
        site.backend.process.send_signal(signal.SIGSTOP)
        running = pool.submit(request)
        statuses = [site.client("prod/app").resolve(tag) for tag in ("absent", "also-absent")]
        site.backend.process.send_signal(signal.SIGCONT)
    assert statuses == [503, 503]
    return running.result()


def test_a_protected_push_outlasts_a_pause_of_the_bucket_that_fails_a_pull(site: Site) -> None:
    image, client = make_image("release"), site.client("prod/app")
    site.start().push_durably("prod/app", image, "latest")
    assert during_a_pause(site, lambda: client.put(image, "v1")) == 201


@pytest.mark.parametrize(("tag", "status"), [("latest", 202), ("v1", 403)])
def test_a_delete_waits_for_a_paused_bucket_to_list_its_protected_tags(site: Site, tag: str, status: int) -> None:
    image, client = make_image("release"), site.client("prod/app")
    site.start().push_durably("prod/app", image, tag)
    site.restart(wipe=True)
    assert client.resolve(image.name) == image.name
    assert during_a_pause(site, lambda: client.delete(image.name)) == status


def test_no_backend_gives_a_repository_the_blobs_of_another(site: Site) -> None:
    secret = random_bytes(EVICTABLE_BYTES, "secret")
    private, old = make_image("private", layer=secret), make_image("old")
    site.start().push_durably("team-a/app", private, "v1")
    site.push_durably("public/old", old, "v1")
    site.upstream.tags["bait"] = site.upstream.put(make_image("bait", layer=secret).body)

    def check() -> None:
        assert site.client("public/old").can_pull(old)
        assert site.client("upstream/app").resolve("bait") == site.upstream.tags["bait"]
        for other in (site.client("public/old"), site.client("upstream/app")):
            assert [other.request(method, f"blobs/{digest_of(secret)}").status for method in ("HEAD", "GET")] == [404, 404]
            assert other.resolve(private.name) == 404
            assert other.put(private, "stolen") == 400
        assert site.client("team-a/app").can_pull(private)

    check()
    for node in site.nodes:
        node.kill()
    for links in ("_layers", "_manifests/revisions"):  # Uber Kraken writes none
        shutil.rmtree(f"{site.backend.root}/docker/registry/v2/repositories/public/old/{links}")
    site.restart(wipe=True)
    check()


def test_eviction_spares_shared_layers_and_a_lost_one_is_uploaded_again(site: Site) -> None:
    site.configure(backends=[{"namespace": "^local/", "backend": {"__noop__": {}}}, *site.settings["backends"]])
    shared, lost = make_image("shared"), make_image("lost")
    assert site.start().client("local/app").push(shared, "v1") == 201
    site.push_durably("team-a/app", shared, "v1")
    site.push_durably("team-a/app", lost, "v2")
    wait_for(lambda: not site.has_layer(lost), 30, "the newer layer is evicted")
    assert site.has_layer(shared)

    layer = list(lost.blobs)[1]
    next(Path(site.backend.root).glob(f"**/{layer[7:]}/data")).unlink()
    client = site.client("team-a/app")
    assert not client.can_pull(lost)
    assert f"has lost blob {layer}" in problems(site)
    assert client.push(lost, "v2") == 201 and client.can_pull(lost)
    wait_for(lambda: "has lost" not in problems(site), 30, "the problem is resolved")


@pytest.mark.parametrize("write_ms", [0, 50], ids=["fast-disk", "slow-disk"])
def test_the_cache_is_evicted_before_a_push_is_refused(site: Site, tools: Tools, write_ms: int) -> None:
    megabyte, faults, fired = 1 << 20, Path(site.folder, "faults"), Path(site.folder, "fired")
    faults.write_text(f"write-slow */uploads/* {write_ms}\n")
    for node in site.nodes:
        node.environment.update(LD_PRELOAD=tools.disk_faults, FAULT_CONTROL=str(faults), FAULT_LOG=str(fired))
        disk = f"{node.folder}.disk"
        site.cleanup.enter_context(small_disk(disk, "112m"))  # of which 64 MB are reserved
        config = Path(node.config)
        config.write_text(config.read_text().replace(f"{node.folder}/uploads", f"{disk}/uploads"))
        Path(node.folder).mkdir()
        Path(disk, "blobs").mkdir()
        Path(node.folder, "blobs").symlink_to(f"{disk}/blobs")
    cached = publish(site.upstream, make_image("cached", layer=bytes(25 * megabyte)), "v1")
    assert site.start().client("upstream/app").can_pull(cached)
    wait_for(lambda: any(f"blobs.refreshed digest={list(cached.blobs)[1]}" in node.log_text() for node in site.nodes), 30, "the layer is cached")
    assert site.client("team-a/app").push(make_image("pushed", layer=b"x" * 25 * megabyte), "v1") == 201
    assert fired.exists() and not site.has_layer(cached)
    wait_for(lambda: site.client("upstream/app").can_pull(cached), 60, "the layer is fetched again")


def test_ns_selects_the_upstream_on_nodes_and_agents(kraken: str) -> None:
    with Site(kraken, agents=1) as site:
        host = f"{site.subnet.prefix}.203"
        second = Upstream(host, 5000)
        site.cleanup.callback(second.close)
        entry = {"namespace": "^upstream/", "backend": {"registry_blob": {"address": f"http://{host}:5000", "aliases": ["second.example"]}}}
        site.configure(backends=[*site.settings["backends"], entry])
        one, two = publish(site.upstream, make_image("one"), "v1"), publish(second, make_image("two"), "v1")
        site.start()
        wanted = {f"{site.subnet.prefix}.201:5000": one.name, f"{host}:5000": two.name, "second.example": two.name, "unknown.example": 404}
        for server in (site.nodes[0], site.agents[0]):
            client = Client(server, "upstream/app")
            assert {ns: client.resolve(f"v1?ns={ns}") for ns in wanted} == wanted
            assert all(client.request("GET", f"blobs/{name}?ns=second.example").body == blob for name, blob in two.blobs.items())
            assert client.resolve(f"{one.name}?ns=second.example") == 404

        for process in site.agents + site.nodes:
            process.stop()
        site.agents[0].start()
        wait_for(lambda: site.agents[0].log_text().count("agent.started") == 2, 30, "the agent listens")
        answer = client.request("GET", f"manifests/{two.name}?ns=second.example")
        assert answer.body == two.body and answer.headers["OCI-Namespace"] == "second.example", answer
        assert client.resolve("v1?ns=second.example") == 503


def test_a_backend_that_cannot_be_set_up_is_down_until_it_can(site: Site) -> None:
    image = publish(site.upstream, make_image("late"), "v1")
    hidden = Path(site.folder, "upstream.pem.crt").rename(f"{site.folder}/hidden")
    client = site.start().client("upstream/app")
    assert client.resolve("v1") == 503
    assert "setup failed" in problems(site)
    hidden.rename(f"{site.folder}/upstream.pem.crt")
    wait_for(lambda: client.resolve("v1") == image.name, 30, "the setup is retried")
    assert "setup failed" not in problems(site)


def test_a_repository_removal_replicates_and_is_undone_on_the_replica(site: Site, kraken: str) -> None:
    with Site(kraken, remotes={"source": site.as_remote()}) as replica:
        site.configure(remotes={"replica": replica.as_remote()})
        here, there = site.start().client("team-a/app"), replica.start().client("team-a/app")
        index = make_index(make_image("amd64"), make_image("arm64", "sha512"))
        referrer, signature = make_image("sbom", subject=index), make_image("signature")
        for image, tag in ((index, "v1"), (referrer, None), (signature, index.cosign_tag)):
            assert here.push(image, tag) == 201

        def is_complete(client: Client) -> bool:
            return client.tags() == [index.cosign_tag, "v1"] and client.referrers(index) == [referrer.name] and client.can_pull(index)

        wait_for(lambda: is_complete(there), 60, "the image is replicated")
        site.command("repo", "rm", "team-a/app", "--yes")
        wait_for(lambda: all(there.resolve(one.name) == 404 for one in (index, referrer, signature, *index.children)), 60, "the deletes are replicated")
        assert replica.nodes[0].registry("GET", "/v2/_catalog").json()["repositories"] == []
        replica.command("repo", "undelete", f"team-a/app@{index.name}")
        assert is_complete(there)
        wait_for(lambda: is_complete(here), 60, "the undelete is replicated")


def test_a_rejected_webhook_event_holds_up_no_other(site: Site) -> None:
    site.webhook.rejected_tags.add("bad")
    client = site.start().client("team-a/app")
    assert [client.push(make_image(tag), tag) for tag in ("bad", "good")] == [201, 201]
    wait_for(lambda: [event[2] for event in site.webhook.told()] == ["good"], 30, "the later event arrives")
    assert "events for webhook webhook are delayed" in problems(site)


def test_an_origin_upload_survives_a_restore(site: Site) -> None:
    node, content = site.start().nodes[0], b"a plain file"
    blob = f"/namespace/team-a%2Ffiles/blobs/{digest_of(content)}"
    upload = f"{blob}/uploads/" + node.origin("POST", f"{blob}/uploads").headers["Location"]
    assert node.origin("PATCH", upload, body=content, headers={"Content-Range": f"0-{len(content)}"}).status == 200
    assert node.origin("PUT", upload).status == 200
    wait_for(lambda: list(Path(site.backend.root).glob("**/_layers/**/link")), 30, "the blob is linked in the bucket")
    site.restart(wipe=True)
    wait_for(lambda: node.origin("GET", blob).body == content, 30, "the blob is served")
