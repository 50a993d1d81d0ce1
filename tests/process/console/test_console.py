"""The web console in Chromium, on one production cluster. With --update, screenshots go to BUILD/screenshots."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.process.console.content import STEPS, Repository
from tests.support.harness import ROOT, SLACK, Production, random_bytes, request, wait_for
from tests.support.harness.access import HASH, basic

pytestmark = [pytest.mark.full, pytest.mark.needs("chromium", "chromedriver", "openssl")]

APP = "team-a/checkout"
SLOW_DOWNLOADS = "scheduler: {conn: {bandwidth: {enable: true, ingress_bits_per_sec: 32Mbit}}}\n"


def open_browser(*arguments, **options):
    from tests.process.console.browser import Browser  # the default tier collects this file without Selenium

    return Browser(*arguments, **options)


def push_content(node):
    app = Repository(node, APP)
    old = app.image("v2.3.0")
    app.add_tags(old["digest"], ["latest"])
    payload = app.blob("application/vnd.dev.cosign.simplesigning.v1+json", b"payload")
    app.manifest(old["digest"].replace(":", "-") + ".sig", config=app.blob("application/vnd.oci.image.config.v1+json", b"{}"), layers=[payload])
    app.image("v2.2.0")
    images = [app.image(architecture=name) for name in ("amd64", "arm64")]
    index = app.index("latest", images, user="alice", annotations={"org.opencontainers.image.description": "Checkout service"})
    app.add_tags(index["digest"], ["v2.4.0"])
    for artifact_type in ("application/vnd.cncf.notary.signature", "application/spdx+json"):
        app.artifact(artifact_type, subject=index)
    Repository(node, "team-b/chart").artifact("application/vnd.cncf.helm.config.v1+json", "1.0.0")
    Repository(node, "public/base").image("12")


@pytest.fixture(scope="module")
def site(kraken, tmp_path_factory):
    settings = {"backup": {"to": str(tmp_path_factory.mktemp("backup")), "schedule": "0 2 * * *"}}
    with Production(kraken, agents=3, agent_yaml=SLOW_DOWNLOADS, settings=settings) as cluster:
        with open(f"{cluster.folder}/users", "a", encoding="utf-8") as users:
            users.write(f"admin:{HASH}\n")
        cluster.settings["notifications"]["endpoints"][0]["pulls"] = True
        for node in cluster.nodes:
            cluster.write_config(node)
        push_content(cluster.start().nodes[0])
        yield cluster


@pytest.fixture(scope="module")
def admin_browser(site, build, update):
    with closing(open_browser(site.nodes[0].host, "admin", build / "screenshots" if update else None)) as browser:
        yield browser


@pytest.fixture
def browser(admin_browser):
    yield admin_browser
    assert admin_browser.errors() == []


def get(site, target, user="admin", **headers):
    return request("GET", site.nodes[0].host, 14002, target, headers=basic(user) | headers, tls=site.no_certificate)


def card(title):
    return f"[aria-label='{title}']"


def test_the_charts_add_up_to_the_counters_of_all_nodes(site):
    """Comes first, while five minutes still cover the cluster's whole life."""

    def charted():
        rates = get(site, "/console/rates").json()
        return sum(rates["series"].get("received_bytes", [])) * rates["interval_seconds"]

    wait_for(lambda: charted() == pytest.approx(sum(node.metric("kr_blobs_received_bytes_total") for node in site.nodes), rel=0.1), 30, "the sums agree", 1)


def test_the_binary_serves_the_files_of_the_tree(site):
    files = list((ROOT / "src/node/servers/console/web").iterdir())
    for path in files:
        response = get(site, f"/console/{path.name}")
        assert response.body == path.read_bytes()
        assert response.headers["Content-Security-Policy"].startswith("default-src 'self';")
        assert get(site, f"/console/{path.name}", **{"If-None-Match": response.headers["ETag"]}).status == 304
    assert 0 < sum(path.stat().st_size for path in files) < 150_000
    for target, status in {"absent.js": 404, "images/UPPER/v1": 400, "images/app/sha256:1": 400, "images/app/absent": 404}.items():
        assert get(site, f"/console/{target}").status == status


@pytest.mark.sanitized
def test_from_a_search_to_the_layers(browser):
    browser.open("repositories")
    browser.expect("public/base", "v2.4.0", "1.0.0")
    browser.audit("repositories")
    browser.search("CHECK")
    browser.expect_rows([APP])
    browser.press(APP)
    browser.expect("latest", "linux/amd64", "linux/arm64", "KB", "Attached", "by alice", within="tr")
    browser.expect("v2.3.0", "Attached", within="tr")
    browser.expect("v2.2.0", "None", within="tr")
    browser.expect(".sig", "Signature", within="tr")
    browser.audit("tags")

    browser.press("latest")
    browser.expect("linux/arm64", "KB", within=f"{card('Platforms')} tr")
    assert sorted(browser.texts("[data-label=Kind]")) == ["SBOM", "Signature"]
    assert browser.texts("[data-label=By]") == ["alice", "ci"]
    browser.audit("index")
    browser.press("linux/arm64")
    browser.expect_rows(list(STEPS))
    browser.expect("/usr/bin/server", "8080/tcp", within=card("Configuration"))
    browser.audit("image")

    browser.driver.back()
    browser.press(f"Copy docker pull localhost:16000/{APP}:latest")
    browser.expect("Copied", within="#toast")
    assert browser.clipboard() == f"docker pull localhost:16000/{APP}:latest"


def test_users_see_only_what_they_may_pull(site):
    with closing(open_browser(site.nodes[0].host, "bob", port=5000)) as browser:
        browser.expect_rows(["public/base", "team-b/chart"])
        assert browser.texts("#menu a") == ["Repositories", "Usage"]
        browser.press("1.0.0")
        browser.expect("helm pull --plain-http oci://localhost:16000/team-b/chart --version 1.0.0", f"{site.nodes[0].host}:5000/team-b/chart")
        assert browser.errors() == []
        browser.open(f"image?name={APP}")
        browser.expect("does not have pull permission")
        browser.open("overview")
        browser.expect("requires the admin permission")
    digest = get(site, "/console/images/team-a%2Fcheckout/latest", "alice").json()["digest"]
    assert get(site, f"/console/images/team-b%2Fchart/{digest}", "bob").status == 404


def test_the_port_for_clients_serves_tags_but_no_administration(site):
    def send(user, method, target, **headers):
        return request(method, site.nodes[0].host, 5000, target, headers=basic(user) | headers, tls=site.no_certificate)

    assert [send(user, "PUT", f"/catalog/tag/{APP}:moved?to=v2.2.0").status for user in ("bob", "alice")] == [403, 200]
    assert site.run("tag", "rm", f"{APP}:moved", "--host", f"{site.nodes[0].host}:5000").returncode == 0
    assert {send("admin", "GET", target).status for target in ("/status", "/jobs", "/rights/revocations", "/agents")} == {404}
    assert [send(user, "GET", "/rights").status for user in ("bob", "admin")] == [403, 200], "team administrators use this port"
    assert send("admin", "PUT", "/rights/users?name=carol").status == 404
    assert send("admin", "GET", "/console/session").json()["admin"] is False
    assert send("alice", "POST", f"/v2/{APP}/blobs/uploads/", Origin="https://other.example").status == 403


def test_newest_tags_untagged_images_and_size(site, browser):
    repository = Repository(site.nodes[0], "team-a/nightly")
    replaced, current = (repository.image("latest", config=config) for config in (b"{}", b"{ }"))
    pinned = repository.image(config=b"{}  ")
    signature = repository.artifact("application/spdx+json", subject=current)
    repository.add_tags(current["digest"], [f"n{number:03}" for number in range(110)])
    for tag in ("a-older", "z-newest"):
        repository.add_tags(current["digest"], [tag])

    def paged(route, query, field):
        page = {"next": ""}
        while page["next"] is not None:
            page = get(site, f"/catalog/{route}/{repository.name}?{query}&after={page['next']}").json()
            yield from page[field]

    tags = [one["tag"] for one in paged("tags", "sort=time&limit=7", "tags")]
    assert (tags[:2], tags[-1], len(tags), len(set(tags))) == (["z-newest", "a-older"], "latest", 113, 113)
    untagged = sorted(image["digest"] for image in (replaced, pinned))
    assert [one["digest"] for one in paged("untagged", "limit=1", "images")] == untagged
    size = sum(STEPS.values()) + 2 + 3 + 4 + sum(one["size"] for one in (replaced, current, pinned, signature))
    counts = {"manifests": 4, "imported_manifests": 0, "pushed_bytes": size}
    wait_for(lambda: "manifests" in get(site, f"/catalog/size/{repository.name}").json(), 30, "the new cluster has counted")
    assert get(site, f"/catalog/size/{repository.name}").json() == {"repository": repository.name, "bytes": size, "complete": True} | counts

    browser.open("repositories")
    browser.expect(repository.name, "113", f"{size / 1024:.1f} KB", "z-newest", within="tr")
    browser.press(repository.name)
    browser.press("Newest tags")
    browser.expect_rows(tags[:25])
    browser.press("Next")
    browser.expect_rows(tags[25:50])
    browser.press("Untagged images")
    browser.expect_rows([digest[:19] for digest in untagged])
    browser.audit("untagged")
    browser.press(untagged[0][:19])
    browser.expect("Layers")


def test_browsing_is_not_a_pull(site):
    def pulled_tags():
        return [tag for action, repository, tag, _ in site.webhook.told() if (action, repository) == ("pull", "ci/app")]

    for tag in ("browsed", "pulled"):
        site.nodes[0].push_image("ci/app", tag, [b"layer"])
    assert get(site, "/console/images/ci%2Fapp/browsed").status == 200
    site.nodes[0].pull_manifest("ci/app", "pulled")
    assert wait_for(pulled_tags, 30, "the webhook reports a pull") == ["pulled"]


def test_a_list_of_cached_tags_does_not_use_the_upstream_quota(site, browser, monkeypatch):
    site.upstream.image("stable", [b"layer"])
    assert site.nodes[0].pull_manifest("upstream/app", "stable").status == 200
    wait_for(lambda: b"stable" in get(site, "/catalog/tags/upstream/app").body, 30, "the tag is cached")
    upstream = Mock(wraps=site.upstream.answer)
    monkeypatch.setattr(site.upstream, "answer", upstream)
    browser.open("tags?name=upstream/app")
    browser.expect("stable", "Not cached", within="tr")
    assert upstream.call_args_list == []


def test_odd_images_are_shown_as_text(site, browser):
    repository = Repository(site.nodes[0], "team-a/" + "long" * 40)
    markup = "<b>bold</b>" + "x" * 300
    for tag, config, expected in (
        ("not-json", b"\xff\x00", "Layers"),
        ("large", b" " * (2 << 20), "Cannot read the image config"),
        ("t" * 128, json.dumps({"history": 7, "created": "soon", "config": {"Env": 1, "Labels": {"note": markup}}}).encode(), markup),
    ):
        repository.image(tag, config=config)
        browser.open(f"image?name={repository.name}&reference={tag}")
        browser.expect(tag, expected)
    browser.audit("odd")

    assert site.nodes[0].registry("DELETE", f"/v2/{repository.name}/manifests/large").status == 202
    browser.open(f"image?name={repository.name}&reference=large")
    browser.expect("has no manifest large", "Tag history", "Delete")
    assert all("404" in error for error in browser.errors())


def browse_many_tags(node, browser, count):
    repository = Repository(node, "team-a/builds")
    tags = [f"build-{number:06}" for number in range(count)]
    digest = repository.image()["digest"]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda part: repository.add_tags(digest, tags[part::4]), range(4)))
    for name, step, rows in (
        ("open", lambda: browser.open(f"tags?name={repository.name}"), tags[:25]),
        ("next", lambda: browser.press("Next"), tags[25:50]),
        ("reload", browser.driver.refresh, tags[25:50]),
        ("previous", lambda: browser.press("Previous"), tags[:25]),
        ("search", lambda: browser.search(tags[-1][-6:]), tags[-1:]),
        ("no match", lambda: browser.search("absent"), []),
    ):
        start = time.monotonic()
        step()
        browser.expect_rows(rows)
        yield name, time.monotonic() - start
    browser.expect("No tags match")


def test_tags_are_paged_and_searched(site, browser):
    print(dict(browse_many_tags(site.nodes[0], browser, 60)))
    tags = [f"build-{number:06}" for number in range(60)]
    browser.search("build")
    for page in (tags[:25], tags[25:50]):
        browser.expect_rows(page)
        browser.press("Next")
    browser.press(tags[-1])
    browser.expect("Layers")
    browser.driver.back()
    browser.expect_rows(tags[50:])
    browser.press("Previous")
    browser.expect_rows(tags[25:50])
    browser.open(f"tags?name=team-a/builds&after={tags[49]}")
    browser.press("First page")
    browser.expect_rows(tags[:25])


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.timeout(1800)
def test_a_hundred_thousand_tags(kraken):
    # Without a backend and a webhook, whose backlog from the import would compete for the processor.
    with (
        Production(kraken, nodes=1, agents=0, settings={"backends": [], "notifications": {}}) as cluster,
        closing(open_browser(cluster.start().nodes[0].host, "alice")) as browser,
    ):
        seconds = dict(browse_many_tags(cluster.nodes[0], browser, 100_000))
        print(seconds)
        assert max(seconds.values()) < 3 * SLACK


def test_a_swarm_is_shown_live_and_replayed(site, browser, tmp_path):
    digest = site.nodes[0].push_blob(APP, random_bytes(24 << 20, 1))
    browser.driver.get(f"{browser.origin}/swarm")
    browser.expect("3 of 3 agents")
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda agent: agent.pull_blob(APP, digest), site.agents))
    browser.expect(digest[:19], APP, "24.0 MB", "3 of 3", within="tr")

    browser.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    browser.press("Save")
    saved = tmp_path / "swarm.jsonl"
    browser.wait(lambda: saved.exists() and saved.stat().st_size, "the recording is saved")
    browser.find("input[type=file]").send_keys(str(saved))
    browser.expect("Recorded")
    browser.find(".swarm polygon")
    browser.run("document.querySelector('input[type=range]').dispatchEvent(new Event('input'))")  # pauses
    browser.audit("swarms")

    recorded = tmp_path / "agent.jsonl"
    recorded.write_text(site.run("swarm", "record", "--host", site.agents[0].host, "--count", "1").stdout, encoding="utf-16")
    browser.find("input[type=file]").send_keys(str(recorded))
    browser.expect(digest[:19], "1 of 1", within="tr")
    browser.find("input[type=file]").send_keys(__file__)
    browser.expect(f"{Path(__file__).name} is not a swarm recording")


def test_the_access_page_shows_each_viewer_their_part(site, browser):
    blocked = "sha256:" + "b" * 64
    for words in (
        ["grant", "user:bob", "admin", "team-c/**"],
        ["token", "create", "builder-c", "--may", "push", "--on", "team-c/**"],
        ["token", "create", "builder-d", "--may", "push", "--on", "team-d/**"],
        ["block", blocked, "--reason", "<b>leaked key</b>"],
    ):
        done = site.run(*words)
        assert done.returncode == 0, done
    browser.open("access")
    browser.expect("user:bob", "builder-c", "builder-d", "<b>leaked key</b>")
    browser.audit("access")
    with closing(open_browser(site.nodes[0].host, "bob", port=5000)) as team:
        team.open("access")
        team.expect("user:bob", "builder-c")
        assert not any(text in team.texts("main")[0] for text in ("builder-d", "leaked"))
        assert team.errors() == []


def test_the_agents_page_shows_what_the_command_lists(site, browser):
    def expect_listing(*options):
        def agree():
            agents = json.loads(site.run("agents", "--limit", "50", "-o", "json", *options).stdout)["agents"]
            shown = zip(browser.texts("[data-label=Agent] strong"), browser.texts("[data-label=State] .badge"), strict=False)
            return agents and [(name, state.lower()) for name, state in shown] == [(agent["name"], agent["state"]) for agent in agents]

        browser.wait(agree, f"the page agrees with `kraken agents {' '.join(options)}`")

    def report(**fields):
        traffic = {kind: {"ok": 0, "failed": 0} for kind in ("pulls", "pushes", "peers")}
        for number in range(130):
            body = {
                "name": f"worker-{number:03}.eu-west-1.compute.internal",
                "address": f"{site.subnet.prefix}.{100 + number}",
                "problem": "the cache's disk is full; free some space, or lower `store.reserve`. " * 4 if number == 110 else "",
                "health": {
                    "uptime_s": 1,
                    "traffic": traffic,
                    "version": "0.5.0" if number in (120, 125) else "0.6.0",
                    "zone": "eu-west-1a",
                    "cache_bytes": number << 30,
                },
            }
            assert request("POST", site.nodes[1].host, 15003, "/agents", json.dumps(body | fields), tls=site.admin, keep_alive=True).status == 200

    report()
    try:
        browser.open("agents")
        browser.expect("1 to 50 of 133 agents", "Problem (1)", "Ready (132)")
        browser.expect("worker-110", "disk is full", "origin1", within="tr:first-child")
        expect_listing()
        lines = "return [...document.querySelectorAll('[data-label=Agent] :is(strong, .muted)')].map(cell => cell.offsetHeight < 30)"
        assert browser.run(lines) == [True] * 100, "a long problem makes no name or address wrap"
        browser.audit("agents-fleet")
        browser.press("Next")
        expect_listing("--offset", "50")
        browser.press("Largest cache")
        expect_listing("--sort", "cache")
        browser.press("0.5.0 (2)")
        expect_listing("--sort", "cache", "--version", "0.5.0")
        browser.search("R-120")
        expect_listing("worker-120")
    finally:
        report(leaves=True)
    browser.expect("worker-120", "Stopped", within="tr")


def test_the_overview_shows_the_savings_of_status(site, browser):
    site.nodes[0].pull_blob(APP, site.nodes[0].push_blob(APP, random_bytes(1 << 20, "savings")))

    def agree():
        status = site.run("status").stdout
        received, shares = re.search(r"hosts received (.*?): (.*)", status).groups()
        (shown,) = browser.texts(card("Last hour")) or [""]
        return f"hosts received {received}." in shown and re.findall(r"\d+%", shown) == re.findall(r"\d+%", shares)

    browser.open("overview")
    browser.wait(agree, "the page agrees with `kraken status`")
    browser.expect("These figures are complete only for the last", within=card("Last hour"))


def test_preheat_progress(site, browser):
    assert site.run("preheat", "start", f"{APP}:v2.2.0", "--nodes").returncode == 0
    browser.open("agents")
    browser.expect(APP, "SUCCESS", "1 of 1", within=card("Recent preheats"))
    browser.audit("agents")


def test_usage_shows_teams_and_their_quotas(site, browser):
    assert site.run("quota", "set", "team-b/**", "5GB").returncode == 0
    browser.open("usage")
    browser.expect("team-b/**", "of 5.0 GB", within=card("Teams"))
    browser.audit("usage")
    browser.press("team-b/**")
    browser.expect("team-b/chart", within=card("Repositories"))


def test_backups_and_backends(site, browser):
    assert site.run("backup", "create").returncode == 0
    browser.open("storage")
    browser.expect("0 2 * * *", "Complete", within=card("Backups"))
    browser.expect("No failed writes", "Read-only", within=card("Backends"))
    browser.expect("origin2", "days", within=card("Certificate expiry"))
    browser.audit("storage")
    browser.press("Jobs")
    browser.expect("backup create", "SUCCESS", "by admin", "tags:", within="tr")
    browser.expect("retention", "Never", "in 24 h", within=card("Schedules"))
    browser.audit("jobs")


def test_a_hidden_tab_sends_no_requests(browser):
    script = """return (async () => {
      const {poll, sleep} = await import("/console/api.js");
      const controller = new AbortController();
      let calls = 0;
      Object.defineProperty(document, "hidden", {value: true, configurable: true});
      const polling = poll(controller.signal, 0, async () => { calls++; controller.abort(); });
      await sleep(0);
      const whileHidden = calls;
      delete document.hidden;
      document.dispatchEvent(new Event("visibilitychange"));
      await polling;
      return [whileHidden, calls];
    })()"""
    assert browser.run(script) == [0, 1]


def test_the_overview_follows_the_cluster(site, browser):
    """Comes last, because nodes that a test restarts end with it."""
    assert site.nodes[1].get_tag(f"{APP}:latest").status == 200
    site.nodes[1].push_blob(APP, random_bytes(1 << 20, 2))
    browser.open("overview")
    browser.expect("Healthy", "3 of 3", "9 of 9 shards", "In the last hour, hosts received", "From peers")
    browser.wait(lambda: browser.texts(".chart summary")[0].endswith(("KB/s", "MB/s")), "the chart shows the push")
    browser.expect("peak", within=card("Tag lookup p99"))
    browser.audit("overview")
    assert sum(len(get(site, target).body) for target in ("/status?brief=true", "/console/rates", "/events?limit=8")) < 20_000

    try:
        site.nodes[2].kill()
        browser.expect("Degraded", "2 of 3", "The charts leave out 1 node")
        (problem,) = (problem for problem in site.nodes[0].status()["problems"] if problem["code"] == "down")
        browser.expect(problem["subject"], problem["next"], within=".problem")
        browser.audit("degraded")
        site.nodes[1].kill()
        browser.expect("Unavailable", "no_leader")
        site.nodes[0].kill()
        browser.expect("Not updated since", "Cannot reach", within="#error")
    finally:
        for node in site.nodes:
            if not node.alive():
                node.start()
    browser.wait(lambda: browser.texts("#error") == [""], "the page recovers")
    assert all("Failed to load resource" in error for error in browser.errors())
