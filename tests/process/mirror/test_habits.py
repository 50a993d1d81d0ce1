"""Each habit of an upstream registry against each way to take an image from it. The table shares one node."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.process.content.images import Client, Image, make_image, make_index
from tests.process.services.site import Site, publish
from tests.support.harness import Cluster, digest_of, wait_for
from tests.support.harness.hosted_registry import HostedRegistry, Request, Response, Traits

REASON = "the scan found critical flaws"
BLOCKED = json.dumps({"errors": [{"code": "PROJECTPOLICYVIOLATION", "message": REASON}]}).encode()
API_PATH = "/artifactory/api/docker/remote"
Habit = Callable[[Request, Callable[[], Response]], Response]


def answering(status: int, fragment: str, method: str = "", body: bytes = b"") -> Habit:
    return lambda request, usual: (status, {}, body) if fragment in request.path and method in ("", request.method) else usual()


def has_only_tags(request: Request, usual: Callable[[], Response]) -> Response:
    if "/manifests/sha256:" in request.path:
        return 500, {}, b""
    status, headers, body = usual()
    return status, {"Content-Type": "text/plain"} if status == 200 and "/manifests/" in request.path else headers, body


def is_below_a_path(request: Request, usual: Callable[[], Response]) -> Response:
    if not request.path.startswith(API_PATH):
        return 404, {}, b""
    request.path = request.path.removeprefix(API_PATH)
    return usual()


def has_schema_1(request: Request, usual: Callable[[], Response]) -> Response:
    return (200, {}, b'{"schemaVersion": 1}') if "/manifests/" in request.path else usual()


SERVING: dict[str, Habit] = {
    "head-404": answering(404, "/v2/", "HEAD"),
    "head-403": answering(403, "/v2/", "HEAD"),
    "head-405": answering(405, "/v2/", "HEAD"),
    "referrers-401": answering(401, "/referrers/"),
    "referrers-403": answering(403, "/referrers/"),
    "only-tags": has_only_tags,
    "no-manifest-by-digest": answering(404, "/manifests/sha256:"),
    "below-a-path": is_below_a_path,
    "slow-layers": lambda _request, usual: usual(),
}
REFUSING: dict[str, tuple[Habit, str]] = {
    "policy-412": (answering(412, "/manifests/", body=BLOCKED), REASON),
    "policy-403": (answering(403, "/manifests/", body=BLOCKED), REASON),
    "policy-of-get": (answering(403, "/manifests/", "GET", BLOCKED), REASON),
    "schema-1": (has_schema_1, "schema 1"),
}
COMMANDS = {"pin": ["cache", "pin"], "preheat": ["preheat", "start"], "import": ["import"]}
WAYS = ["pull", *COMMANDS]


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[Site]:
    with Site(kraken) as site:
        mirrors = []
        for name, habit in (SERVING | {name: habit for name, (habit, _) in REFUSING.items()} | {"changing": None}).items():
            mock = site.mock(name, Traits(auth="anonymous", blob_delay=0.8 if name == "slow-layers" else 0))
            mock.habit = habit
            mirrors.append({"host": f"{name}.test", "url": mock.url + (API_PATH if name == "below-a-path" else "")})
        site.mocks["below-a-path"].url += API_PATH
        site.settings.setdefault("registry", {})["mirrors"] = mirrors
        yield site.start()


def cached(site: Site, habit: str, repository: str) -> Client:
    return site.client(f"ns--{habit}.test/{repository}")


def run(site: Site, way: str, habit: str) -> tuple[bool, str]:
    """Whether it succeeds, and what it says."""
    if way == "pull":
        answer = cached(site, habit, way).request("GET", "manifests/v1")
        assert answer.status in (200, 403), answer
        return answer.status == 200, answer.body.decode()
    done = site.run(*COMMANDS[way], f"{habit}.test/{way}:v1", *(["--to", f"team-a/{habit}"] if way == "import" else []))
    return done.returncode == 0, done.stdout


def is_stored(site: Site, image: Image) -> bool:
    return all(map(site.node.has_file, [image.name, *image.blobs]))


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("habit", SERVING)
def test_what_containerd_can_pull_arrives(site: Site, habit: str, way: str) -> None:
    image = publish(site.mocks[habit], way, make_image(habit + way), "v1")
    succeeds, said = run(site, way, habit)
    assert succeeds, said
    if way != "pull":
        wait_for(lambda: is_stored(site, image), 30, "the node has the image before anybody pulls it")
    client = site.client(f"team-a/{habit}/import") if way == "import" else cached(site, habit, way)
    assert client.can_pull(image)
    assert not site.mocks[habit].count("GET", f"/blobs/{image.name}")


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("habit", REFUSING)
def test_a_refusal_arrives_with_its_reason(site: Site, habit: str, way: str) -> None:
    publish(site.mocks[habit], way, make_image(habit + way), "v1")
    succeeds, said = run(site, way, habit)
    assert not succeeds and REFUSING[habit][1] in said and "safe to retry" not in said, said
    assert f"{habit}.test" not in str([one for one in site.node.status()["problems"] if one["code"] == "backend"])


@pytest.mark.parametrize("habit", ["referrers-401", "referrers-403"])
def test_signatures_are_found_under_the_fallback_tag(site: Site, habit: str) -> None:
    mock = site.mocks[habit]
    image = publish(mock, "signed", make_image(habit), "v1")
    signature = publish(mock, "signed", make_image(f"{habit} signature", subject=image))
    publish(mock, "signed", make_index(signature), image.name.replace(":", "-"))
    assert cached(site, habit, "signed").referrers(image) == [signature.name]


def test_a_platform_that_is_asked_for_as_a_blob_is_requested_as_a_manifest(site: Site) -> None:
    mock, client = site.mocks["head-405"], cached(site, "head-405", "platforms")
    platform = publish(mock, "platforms", make_image("platform"))
    index = publish(mock, "platforms", make_index(platform), "v1")
    assert client.resolve("v1") == index.name
    assert client.request("GET", f"blobs/{platform.name}").body == platform.body
    assert not mock.count("GET", "platforms/blobs/")


def test_only_a_pin_outlasts_a_refusal_and_a_refused_node_serves_its_cache(site: Site) -> None:
    mock, client = site.mocks["changing"], cached(site, "changing", "app")
    images = {tag: publish(mock, "app", make_image(f"changing {tag}"), tag).name for tag in ("refused", "pinned", "other")}
    assert {tag: client.resolve(tag) for tag in images} == images
    assert site.run("cache", "pin", "changing.test/app:pinned").returncode == 0
    mock.habit = answering(412, "/manifests/", body=BLOCKED)
    assert (client.resolve("refused"), client.resolve("pinned")) == (403, images["pinned"])
    assert client.resolve("refused?stale=true") != images["refused"]
    mock.habit = answering(403, "/v2/")
    answer = client.request("GET", "manifests/other")
    assert digest_of(answer.body) == images["other"] and "Warning" in answer.headers
    assert client.resolve("unseen") == 503


def test_backend_check_follows_an_image_to_its_storage(site: Site, tmp_path: Path) -> None:
    mock = site.mock("checked", Traits(auth="anonymous", redirects_blobs=True))
    publish(mock, "app", make_index(publish(mock, "app", make_image("checked"))), "v1")

    def check(url: str, *words: str) -> tuple[int, str]:
        (tmp_path / "node.yaml").write_text(json.dumps({"registry": {"mirrors": [{"host": "checked.test", "url": url}]}}))
        done = site.run("backend", "check", str(tmp_path / "node.yaml"), *words)
        return done.returncode, done.stdout

    assert check(mock.url)[0] == check(mock.url, "--image", "checked.test/app:v1")[0] == 0
    assert check(mock.url, "--image", "checked.test/app:typo")[0] == 1
    mock.habit = lambda request, usual: usual() if "Authorization" in request.headers or "/blobs/" not in request.path else (403, {}, b"")
    code, said = check(mock.url, "--image", "checked.test/app:v1")
    assert code == 1 and f"redirected to {site.host(211)}" in said, said
    mock.habit = is_below_a_path
    code, said = check(mock.url)
    assert code == 1 and "no registry API" in said, said


def test_another_node_resolves_the_tag_of_one_that_cannot_reach_the_upstream(kraken: str) -> None:
    with Cluster(kraken) as cluster:
        host = f"{cluster.subnet.prefix}.200"
        mock = HostedRegistry(host, host, Traits(auth="anonymous"))
        cluster.cleanup.callback(mock.close)
        for node in cluster.nodes:
            address = f"http://{host}:1" if node is cluster.nodes[0] else mock.url
            cluster.node_yaml = f"backends: [{{namespace: ^hub/, name: hub, backend: {{registry_blob: {{address: '{address}'}}}}}}]\n"
            cluster.write_config(node)
        image, client = publish(mock, "hub/app", make_image("elsewhere"), "v1"), Client(cluster.start().nodes[0], "hub/app")
        assert client.resolve("v1") == image.name and client.can_pull(image)
