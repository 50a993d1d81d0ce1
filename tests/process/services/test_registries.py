"""Hosted registries as upstreams and as replication targets. All tests share one node."""

import json
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.process.content.images import make_image
from tests.process.services.site import Site, has_image, publish
from tests.support.harness import digest_of, random_bytes, wait_for
from tests.support.harness.hosted_registry import SERVICES, Traits

SPECIAL = {
    "cache": Traits(blob_delay=3.5),
    "distant": Traits(auth="basic"),
    "limited": Traits(),
    "busy": Traits(),
    "lagging": Traits(body_limit=300_000, range_lags=True),
    "regional": Traits(auth="anonymous"),
    "front": Traits(),
}
HELPER = """#!/bin/sh
echo "a log line" >&2
[ "$1 $(cat)" = "get {server}" ] && printf '{{"Username": "{user}", "Secret": "%s"}}' "$(cat {file})"
"""


def security_of(site: Site, name: str) -> dict[str, Any]:
    """ECR and ACR have a credential helper, and the others a password file."""
    mock, file = site.mocks[name], Path(site.folder, f"{name}.password")
    file.write_text(mock.password + "\n")
    if name not in ("ecr", "acr"):
        return {"basic": {"username": "kraken", "password_file": str(file)}, "realms": [site.host(211)]}
    helper = Path(site.folder, f"docker-credential-{name}")
    helper.write_text(HELPER.format(server=mock.url.removeprefix("http://"), user="<token>" if name == "acr" else "kraken", file=file))
    helper.chmod(0o755)
    return {"credsStore": name}


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[Site]:
    with Site(kraken) as site:
        for name, traits in (SERVICES | SPECIAL).items():
            url = site.mock(name, traits).url
            security = security_of(site, name)
            site.add_backend(name, {"registry_blob": {"address": url, "strip_prefix": f"{name}/", "security": security}}, concurrency=2)
            site.add_remote(f"to-{name}", f"{url}/project", security=security)
        site.node.environment["PATH"] = f"{site.folder}:{os.environ['PATH']}"
        yield site.start()
        assert "s3cret" not in site.node.log_text()


@pytest.mark.parametrize("service", SERVICES)
def test_upstream_contract(site: Site, service: str) -> None:
    mock, client = site.mocks[service], site.client(f"{service}/app")
    tags = [f"v{number:03}" for number in range(250)]
    image = publish(mock, "app", make_image(service), *tags)
    assert client.resolve("v001") == image.name and client.can_pull(image)
    assert client.request("GET", "tags/list").json()["tags"] == tags
    assert client.request("GET", "tags/list?n=3&last=v200").json()["tags"] == tags[201:204]
    assert site.client(f"{service}/missing").resolve("v1") == 404
    assert site.client(f"{service}/missing").resolve(image.name) == 404
    publish(mock, "twin", image)
    assert site.client(f"{service}/twin").can_pull(image)


@pytest.mark.parametrize("service", SERVICES)
def test_replication_contract(site: Site, service: str) -> None:
    mock, client, there = site.mocks[service], site.client(f"to-{service}/app"), f"project/to-{service}/app"
    layer = random_bytes(700_000, service)
    for tag in ("v1", "v2"):
        image = make_image(tag, layer=layer)
        assert client.push(image, tag) == 201
        wait_for(lambda tag=tag, image=image: has_image(mock, there, tag, image), 30, f"{tag} arrives")
    assert site.node.metric("kraken_replication_sent_bytes_total", remote=f"to-{service}") < 2 * len(layer)
    assert (mock.count("PATCH", "") > 0) == (mock.traits.body_limit is not None) and not mock.sessions

    def listed() -> set[object]:
        return {one["digest"] for one in mock.referrers(there, image.name)}

    signature, sbom = (make_image(seed, subject=image, layer=b"small") for seed in ("signature", "sbom"))
    assert client.push(signature) == client.push(sbom) == 201
    wait_for(lambda: listed() == {signature.name, sbom.name}, 30, "both referrers can be found")
    assert client.delete(sbom.name) == client.delete("v1") == 202
    wait_for(lambda: mock.count("DELETE", "/v1") and not has_tasks(site, f"to-{service}"), 30, "nothing is left to replicate")
    assert listed() == {signature.name} and sbom.name not in mock.manifests[there]
    assert ("v1" in mock.manifests[there]) != mock.traits.deletes_tags
    assert site.node.metric("kraken_replication_failures_total", remote=f"to-{service}") == 0


def has_tasks(site: Site, remote: str) -> bool:
    return any(task.get("target") == remote for task in json.loads(site.run("task", "ls", "-n", "1000", "-o", "json").stdout)["tasks"])


def test_a_session_that_cannot_resume_is_replaced(site: Site) -> None:
    image = make_image("lagging", layer=random_bytes(400_000, 1))
    assert site.client("to-lagging/app").push(image, "v1") == 201
    wait_for(lambda: has_image(site.mocks["lagging"], "project/to-lagging/app", "v1", image), 40, "the image arrives")
    assert site.mocks["lagging"].lagging


@pytest.mark.parametrize("service", ["ecr", "acr", "gar"])
def test_rotated_credentials_need_no_restart(site: Site, service: str) -> None:
    mock, client = site.mocks[service], site.client(f"{service}/rotated")
    image = publish(mock, "rotated", make_image(f"rotated {service}"), "before", "after")
    assert client.resolve("before") == image.name
    mock.password += "-rotated"
    mock.tokens.clear()
    assert client.resolve("after") == 503
    Path(site.folder, f"{service}.password").write_text(mock.password)
    assert client.resolve("after") == image.name


@pytest.mark.parametrize("service", ["hub", "ecr"])
def test_backend_check_tries_the_password(site: Site, service: str, tmp_path: Path) -> None:
    for password, code in ((site.mocks[service].password, 0), ("wrong", 1)):
        registry = {"address": site.mocks[service].url, "security": {"basic": {"username": "kraken", "password": password}}}
        (tmp_path / "node.yaml").write_text(json.dumps({"backends": [{"namespace": ".*", "backend": {"registry_blob": registry}}]}))
        result = site.run("backend", "check", str(tmp_path / "node.yaml"))
        assert result.returncode == code and ("401" in result.stdout.split()) == bool(code), result


def test_a_challenge_behind_a_redirect_is_answered_without_the_password(site: Site) -> None:
    image = publish(site.mocks["regional"], "app", make_image("regional"), "v1")
    site.mocks["front"].traits.redirects_to = site.mocks["regional"].url
    assert site.client("front/app").resolve("v1") == image.name and site.client("front/app").can_pull(image)
    assert list(site.mocks["regional"].tokens.values()).count("repository:app:pull") == 1


def test_the_first_pull_waits_for_a_caching_registry(site: Site) -> None:
    publish(site.mocks["cache"], "app", make_image("cache", layer=b"slow"))
    assert site.node.pull_blob("cache/app", digest_of(b"slow")) == b"slow"


def test_requests_continue_after_their_clients_time_out(site: Site) -> None:
    mock, client = site.mocks["distant"], site.client("distant/app")
    image = publish(mock, "app", make_image("distant", layer=b"late"), "v1", "v2")
    assert client.resolve("v1") == image.name
    mock.traits.delay = 4.5
    paths = ["manifests/v2", f"blobs/{digest_of(b'late')}"]
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(lambda path: client.request("GET", path).status, paths)) == [503, 503]
    wait_for(lambda: all(client.request("GET", path).status == 200 for path in paths), 20, "the late responses are used")
    assert mock.count("HEAD", paths[0]) <= 3 and mock.count("GET", paths[1]) == 1  # each pull by tag asks, but one at a time


def test_server_errors_are_retried(site: Site) -> None:
    publish(site.mocks["busy"], "flaky", make_image("flaky", layer=b"flaky"))
    site.mocks["busy"].traits.errors = 2
    assert site.node.pull_blob("busy/flaky", digest_of(b"flaky")) == b"flaky"


def test_retry_after_pauses_the_whole_upstream(site: Site) -> None:
    mock = site.mocks["limited"]
    image = publish(mock, "app", make_image("limited"), "v1")
    mock.traits.retry_after, began = 2, time.monotonic()
    assert site.client("limited/other").resolve("v1") == 503
    mock.traits.retry_after = 0
    wait_for(lambda: site.client("limited/app").resolve("v1") == image.name, 20, "requests resume")
    assert time.monotonic() - began >= 2 and mock.count("HEAD", "other") == 1


def test_a_crowd_shares_logins_and_lookups(site: Site) -> None:
    mock = site.mocks["busy"]
    image = publish(mock, "crowd", make_image("crowd"), "a", "b")
    logins, mock.traits.delay = mock.count("GET", "/token"), 0.2
    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(site.client("busy/crowd").resolve, "ab" * 8)) == {image.name}
    mock.traits.delay = 0
    assert mock.count("GET", "/token") == logins + 1 and mock.count("HEAD", "crowd/manifests/") <= 8


def test_large_downloads_do_not_block_a_small_image(site: Site) -> None:
    mock = site.mocks["busy"]
    layers = {digest_of(layer): layer for layer in (bytes([fill]) * (4 << 20) for fill in range(3))}
    mock.blobs.update(layers)
    mock.held.update(layers)
    image = publish(mock, "small", make_image("small"), "v1")
    with ThreadPoolExecutor(3) as pool:
        pulls = pool.map(lambda digest: site.node.pull_blob("busy/model", digest), layers)
        try:
            wait_for(lambda: mock.count("HEAD", "model/blobs"), 20, "the third layer finds no free slot")
            assert site.client("busy/small").can_pull(image)
        finally:
            mock.release.set()
        assert list(pulls) == list(layers.values())
