"""Every page against the CLI, in a cluster with a mirror, teams, a block and a dead agent."""

import json
import os
import re
import shlex
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest

from tests.deploy import conda
from tests.process.console.content import Repository
from tests.process.console.test_console import card, open_browser
from tests.support.harness import Cluster, Production, digest_of, random_bytes, request, wait_for
from tests.support.harness.access import HASH, PASSWORD
from tests.support.harness.environment import isolated_environment
from tests.support.harness.upstream import Upstream

pytestmark = [pytest.mark.full, pytest.mark.needs("chromium", "chromedriver", "openssl")]

HOST = "mirror.test:5055"
NGINX, STORED_NGINX = f"{HOST}/library/nginx", "ns--mirror.test-5055/library/nginx"
REASON = "<b>leaked key</b>"


class Site(Production):
    """`carol` administers team-a, and `dave` may push to team-a/small only."""

    eviction = {}  # noqa: RUF012

    def __init__(self, kraken: str) -> None:
        super().__init__(kraken)
        self.mirror = Upstream(f"{self.subnet.prefix}.203", 5055)
        self.cleanup.callback(self.mirror.close)
        self.settings["registry"] = {"mirrors": [{"host": HOST, "url": f"http://{self.subnet.prefix}.203:5055"}]}
        with open(f"{self.folder}/users", "a", encoding="utf-8") as users:
            users.writelines(f"{user}:{HASH}\n" for user in ("admin", "carol", "dave"))
        for node in self.nodes:
            self.write_config(node)

    def fill(self) -> None:
        node, layer = self.nodes[0], random_bytes(2 << 20, "nginx")
        self.mirror.image("1.25", [layer])
        assert node.pull_manifest(STORED_NGINX, "1.25").status == 200
        node.pull_blob(STORED_NGINX, digest_of(layer))
        self.web = Repository(node, "team-a/web")
        self.good, self.bad = (self.web.image(tag, architecture=tag)["digest"] for tag in ("good", "bad"))
        self.web.index("multi", [self.web.image(architecture=name) for name in ("amd64", "arm64")])
        self.bad_layer = digest_of(random_bytes(70_000, "arm64"))
        node.push_image("team-a/small", "v1", [random_bytes(10_000, "small")])
        Repository(node, "team-b/app").image("v1", architecture="riscv64")
        assert request("PUT", node.host, 14002, "/rights/users?name=erin", HASH).status == 200
        for command in (
            f"block {self.bad} --reason '{REASON}'",
            f"block {self.bad_layer} --reason CVE-1",
            "quota set team-a/** 1MB",
            "quota set team-b/** 5GB",
            "grant user:carol admin team-a/**",
            "grant user:dave push team-a/small",
            f"grant user:bob pull {HOST}/**",
            "group add team-a user:carol",
            "token create builder-a --may push --on team-a/**",
            "token create builder-b --may push --on team-b/**",
            "user disable robot:builder-a",
            "user disable user:erin",
            "backup create",
        ):
            self._run_checked(*shlex.split(command))
        self.agents[1].kill()

    def report(self, *words: str, user: str | None = None) -> Any:
        environment = {**isolated_environment(), "KRAKEN_HOST": self.nodes[0].host, **self.cli_environment}
        if user:
            environment = {"HOME": f"{self.folder}/home-{user}", "KRAKEN_HOST": f"{self.nodes[0].host}:5000"}
            assert self.run_command(["login", user, "--ca", self.ca], environment, input=PASSWORD, capture_output=True).returncode == 0
        done = self.run_command([*words, "-o", "json"], environment, capture_output=True)
        assert done.stdout, done
        return json.loads(done.stdout)


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[Site]:
    with Site(kraken) as cluster:
        cluster.start().fill()
        yield cluster


@pytest.fixture(scope="module")
def screenshots(build: Path, update: bool) -> Path | None:
    return build / "screenshots" if update else None


@pytest.fixture(scope="module")
def browser(site: Site, screenshots: Path | None) -> Iterator[Any]:
    with closing(open_browser(site.nodes[0].host, "admin", screenshots)) as opened:
        yield opened


def shown(name: str) -> str:
    return name.replace("ns--mirror.test-5055/", f"{HOST}/").removeprefix("~")


def size(value: int | None) -> str:
    if value is None:
        return "\N{EN DASH}"
    power = max(0, value.bit_length() - 1) // 10
    return f"{value / 1024**power:.{min(power, 1)}f} {('B', 'KB', 'MB', 'GB')[power]}"


def agree(browser: Any, within: str, columns: list[str], expected: Callable[[], list[list[str]]]) -> None:
    """Waits until those columns of a table are the rows that the CLI gives, and no stored name is on the page."""
    seen: list[object] = []

    def is_equal() -> bool:
        seen[:] = [[row[column] for column in columns] for row in browser.rows(within)], expected()
        return bool(seen[1]) and seen[0] == seen[1]

    try:
        browser.wait(is_equal, f"{within} agrees with the CLI")
    except AssertionError as error:
        error.add_note(f"page: {seen[0]}\nCLI:  {seen[1]}")
        raise
    assert not re.search("ns--|~registry", browser.texts("main")[0])


def test_repositories_and_searches(site: Site, browser: Any) -> None:
    browser.open("repositories")
    agree(browser, "main", ["Repository"], lambda: [[shown(one["name"])] for one in site.report("repo", "ls")["repositories"]])
    browser.expect("bad (blocked)")
    browser.audit("mirror-repositories")
    for text, found in (
        (NGINX, [NGINX]),
        ("web:good", ["team-a/web:good"]),
        (f"{NGINX}:1.25", [f"{NGINX}:1.25"]),
        ("web:absent", []),
        (site.good, [f"team-a/web@{site.good}"]),
        (f"team-b/app@{site.good}", []),
        (f"team-a/web:other@{site.good}", [f"team-a/web@{site.good}"]),
    ):
        assert site.run("repo", "ls", "--search", text).stdout.split() == found
        browser.search(text)
        browser.expect_rows([name.replace(site.good, site.good[:19]) for name in found])
    browser.press(f"team-a/web@{site.good[:19]}")
    browser.expect("Layers", "linux/good")
    assert site.report("repo", "ls", "--search", site.good, user="bob")["repositories"] == []


def test_blocked_tags_are_marked_and_offer_no_pull(site: Site, browser: Any) -> None:
    tags = site.report("tag", "ls", "team-a/web")["tags"]
    reasons = {"bad": f"{site.bad} is blocked: {REASON}", "good": None, "multi": f"{site.bad_layer} is blocked: CVE-1"}
    assert {tag["tag"]: tag.get("blocked") for tag in tags} == reasons
    assert site.report("tag", "get", "team-a/web:multi")["blocked"] == reasons["multi"]
    browser.open("tags?name=team-a/web")
    marks = {tag["tag"]: " Blocked " + re.sub(r"(?<=sha256:\w{12})\w+", "", tag["blocked"]) if "blocked" in tag else "" for tag in tags}
    agree(browser, "main", ["Tag", "Digest"], lambda: [[tag["tag"], tag["digest"][:19] + marks[tag["tag"]]] for tag in tags])
    browser.expect("linux/arm64")
    browser.expect("linux/good")
    assert browser.run("return [...document.querySelectorAll('td strong')].every(tag => tag.offsetHeight < 30)"), "a reason makes no tag wrap"
    assert len(browser.texts("[data-copy]")) == 1 and "?" not in browser.texts("table")[0]
    browser.audit("blocked-tags")
    browser.search(site.good[:19])
    browser.expect_rows(["good"])
    for tag in ("bad", "multi"):
        browser.open(f"image?name=team-a/web&reference={tag}")
        history = site.report("tag", "history", f"team-a/web:{tag}")["history"]
        browser.expect(reasons[tag])
        agree(browser, card("Tag history"), ["Revision"], lambda history=history: [[str(one["revision"])] for one in history])  # type: ignore[misc]
        assert browser.texts(".command") == []
    browser.expect("linux/arm64", "Blocked", within=f"{card('Platforms')} tr")
    browser.audit("blocked-image")


def test_looking_at_a_mirror_asks_no_upstream(site: Site, browser: Any) -> None:
    wait_for(lambda: site.report("tag", "ls", NGINX)["tags"][0]["last_pulled"], 60, "the pull is recorded", 0.5)
    cached = site.report("tag", "ls", NGINX)["tags"]
    for tag in ("1.25", "unpulled"):
        site.mirror.image(tag, [b"newer"])
    site.mirror.requests.clear()
    browser.open(f"tags?name={STORED_NGINX}")
    browser.expect(NGINX, "2.0 MB", "Not cached")
    browser.press("1.25")
    browser.expect(cached[0]["digest"][:19], f"crictl pull {NGINX}:1.25", "None is cached")
    agree(browser, card("Layers"), ["Size"], lambda: [["2.0 MB"]])
    assert browser.run("return [...document.querySelectorAll('dd time')].map(time => time.dateTime.slice(0, 19))") == [cached[0]["last_pulled"][:19]]
    browser.audit("mirrored-image")
    browser.open(f"image?name={STORED_NGINX}&reference=unpulled")
    browser.expect(f"{NGINX} has no manifest unpulled", "the first pull caches it")
    assert site.mirror.requests == []
    assert site.report("tag", "ls", NGINX)["tags"] == cached


def usage_rows(rows: list[Any]) -> list[list[str]]:
    return [[shown(one["name"]), size(one["stored_bytes"]), size(one.get("cached_bytes"))] for one in rows]


def test_usage_lists_the_largest_first(site: Site, browser: Any) -> None:
    teams = site.report("usage")["teams"]
    assert [shown(one["name"]) for one in teams] == ["team-a/**", f"{HOST}/**", "team-b/**"]
    assert teams[1]["cached_bytes"] >= 2 << 20
    browser.open("usage")
    agree(browser, card("Teams"), ["Team", "Stored", "Cached"], lambda: usage_rows(site.report("usage")["teams"]))
    agree(browser, card("Subjects"), ["Subject"], lambda: [[one["name"]] for one in site.report("usage")["subjects"]])
    browser.audit("mirror-usage")
    browser.press(f"{HOST}/**")
    agree(browser, card("Repositories"), ["Repository", "Stored", "Cached"], lambda: usage_rows(site.report("usage", f"{HOST}/**")["repositories"]))


def test_a_full_quota_is_shown_to_someone_who_sees_a_part_of_it(site: Site, screenshots: Path | None) -> None:
    whole = site.report("usage")["teams"][0]
    assert site.report("usage", "team-a/small")["teams"][0]["quota_used_bytes"] == whole["stored_bytes"]
    (team,) = site.report("usage", user="dave")["teams"]
    assert team["stored_bytes"] < team["quota_bytes"] < team["quota_used_bytes"] == whole["stored_bytes"]
    refused = site.nodes[0].registry("POST", "/v2/team-a/small/blobs/uploads/", body=b"")
    assert (refused.status, refused.json()["errors"][0]["message"]) == (403, team["refusal"])
    with closing(open_browser(site.nodes[0].host, "dave", screenshots, port=5000)) as browser:
        browser.open("usage")
        quota = f"{size(team['quota_used_bytes'])} of 1.0 MB Full"
        agree(browser, card("Teams"), ["Team", "Quota", "Stored"], lambda: [["team-a/**", quota, size(team["stored_bytes"])]])
        browser.expect(team["refusal"].replace("`", ""), "Only repositories that you may pull")
        browser.audit("full-quota")


def subject(entry: Any) -> str:
    return str(entry["name"]) + (" Disabled" if entry.get("disabled") else "")


def access_agrees(site: Site, browser: Any, user: str | None) -> None:
    browser.open("access")
    rules, tokens = site.report("grant", user=user), site.report("token", "ls", user=user)["tokens"]
    permissions = [[one["to"], ", ".join(one["may"]), shown(one["repositories"]), one["source"]] for one in rules]
    agree(browser, card("Permissions"), ["Subject", "May", "Repositories", "Source"], lambda: permissions)
    agree(browser, card("Robot tokens"), ["Name", "Source"], lambda: [[subject(one), one["source"]] for one in tokens])
    browser.expect("builder-a", "Disabled", within="td")
    members = {who for group in site.report("group", "list", user=user)["groups"].values() for who in group}
    agree(browser, card("Groups"), ["Member"], lambda: [[who] for who in sorted(members)])


def test_access(site: Site, browser: Any, screenshots: Path | None) -> None:
    access_agrees(site, browser, None)
    agree(browser, card("Users"), ["User"], lambda: [[subject(one)] for one in site.report("user", "list")])
    browser.expect("erin", "Disabled", within="td")
    agree(browser, card("Disabled subjects"), ["Subject"], lambda: [[name] for name in site.report("user", "disable")["names"]])
    agree(browser, card("Blocked digests"), ["Digest", "Reason"], lambda: [[one["digest"][:19], one["reason"]] for one in site.report("block")["blocks"]])
    browser.audit("disabled")
    with closing(open_browser(site.nodes[0].host, "carol", screenshots, port=5000)) as team:
        access_agrees(site, team, "carol")
        for title in ("Users", "Disabled subjects", "Blocked digests"):
            team.expect("Only the cluster's administrator may see these", within=card(title))
        assert "team-b" not in team.texts("main")[0] and team.errors() == []
        team.audit("team-access")


def test_jobs(site: Site, browser: Any) -> None:
    browser.open("jobs")
    agree(browser, card("Runs"), ["State"], lambda: [[job["state"]] for job in site.report("job", "ls")["jobs"]])
    agree(browser, card("Schedules"), ["Job"], lambda: [[f"{one['kind']} {one['subject']}".strip()] for one in site.report("job", "ls")["schedules"]])


def chart(version: str) -> bytes:
    content, archive = f"apiVersion: v2\nname: chart\nversion: {version}\n".encode(), BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as files:
        entry = tarfile.TarInfo("chart/Chart.yaml")
        entry.size = len(content)
        files.addfile(entry, BytesIO(content))
    return archive.getvalue()


def run_offered(cluster: Cluster, browser: Any, directory: Path, rows: tuple[str, ...]) -> None:
    """Runs the pull commands of a chart and two artifacts. Each must write a file."""
    files = Repository(cluster.nodes[0], "public/files")
    config = files.blob("application/vnd.cncf.helm.config.v1+json", b'{"apiVersion": "v2", "name": "chart", "version": "1.0.0+b"}')
    for tag in ("1.0.0_b", "latest"):
        files.manifest(tag, config=config, layers=[files.blob("application/vnd.cncf.helm.chart.content.v1.tar+gzip", chart("1.0.0+b"))])
    files.artifact("application/spdx+json", "unnamed")
    named = files.blob("text/plain", b"notes") | {"annotations": {"org.opencontainers.image.title": "notes.txt"}}
    files.manifest("named", artifactType="text/plain", config=files.blob("application/vnd.oci.empty.v1+json", b"{}"), layers=[named])
    path = os.pathsep.join(map(str, (conda.install(conda.HELM), conda.install("oras=1"), Path(cluster.kraken).parent)))
    for tag, program in (("1.0.0_b", "helm"), ("latest", "helm"), ("named", "oras"), ("unnamed", "kraken")):
        browser.open(f"image?name={files.name}&reference={tag}")
        browser.expect(f"{files.name}:{tag}", f"{program} pull")
        offered = dict(zip(browser.texts(f"{card('Pull')} dt"), browser.texts(f"{card('Pull')} code"), strict=True))
        for row in rows:
            (target := directory / tag / row).mkdir(parents=True)
            words = shlex.split(offered[row].replace("localhost:16000", f"{cluster.agents[0].host}:16000") if row != "Node" else offered[row])
            environment = {"PATH": path, "HOME": str(directory), **cluster.cli_environment}
            done = subprocess.run(words, cwd=target, env=environment, capture_output=True, text=True, check=False)
            assert done.returncode == 0 and any(target.iterdir()), done


def test_the_offered_commands_work_through_an_agent(site: Site, browser: Any, tmp_path: Path) -> None:
    run_offered(site, browser, tmp_path, ("Agent", "Pinned"))


def test_without_logins_or_tls(kraken: str, screenshots: Path | None, tmp_path: Path) -> None:
    with Cluster(kraken, nodes=1) as cluster, closing(open_browser(cluster.start().nodes[0].host, None, screenshots)) as browser:
        run_offered(cluster, browser, tmp_path, ("Node",))
        browser.audit("open-artifact")
        for page, text in (
            ("usage", "Authentication is off, so pushes have no subject"),
            ("access", "Authentication is off, so anyone may do anything"),
            ("storage", "kraken backup create --to DIRECTORY"),
            ("overview", "Pushes and pulls work"),
        ):
            browser.open(page)
            browser.expect(text)
            browser.audit(f"open-{page}")
        assert browser.errors() == []


def test_storage_shows_a_stopped_upstream(site: Site, browser: Any) -> None:
    def backends() -> list[list[str]]:
        return [[shown(one["name"]), one["state"].capitalize() + one.get("why", "")] for one in site.report("status")["backends"]]

    site.mirror.close()
    site.nodes[0].pull_manifest(STORED_NGINX, "other")
    wait_for(lambda: any(state.startswith("Failing") for name, state in backends() if HOST in name), 30, "status shows the failure", 0.5)
    browser.open("storage")
    agree(browser, card("Backends"), ["Backend", "State"], backends)
    agree(browser, card("Backups"), ["Backup"], lambda: [[one["id"]] for one in site.report("status")["backup"]["recent"]])
    browser.audit("failing-upstream")


def overview_agrees(site: Site, browser: Any) -> None:
    agree(browser, card("Nodes"), ["Node", "State"], lambda: [[one["label"], one["state"].capitalize()] for one in site.report("status")["nodes"]])

    def problems() -> list[str]:
        return [shown(one["subject"]) for one in site.report("status")["problems"]]

    browser.wait(lambda: browser.texts(".problem strong") == problems(), "the problems agree with the CLI")


def test_a_killed_agent_is_not_ready(site: Site, browser: Any) -> None:
    def listed() -> list[list[str]]:
        return [[f"{agent['name']} {agent['address']}", agent["state"].capitalize()] for agent in site.report("agents")["agents"]]

    wait_for(lambda: listed()[0][1] in ("Unknown", "Missing"), 60, "its report is overdue", 1)
    browser.open("agents")
    agree(browser, "section:has(.search)", ["Agent", "State"], listed)
    assert listed()[0][0].startswith(site.agents[1].name)


def test_a_paused_node_is_down_since_its_pause(site: Site, browser: Any) -> None:
    def start_of_outage() -> str | None:
        return next((one["since"] for one in site.report("status")["problems"] if one["code"] == "down"), None)

    browser.open("overview")
    site.nodes[2].pause()
    paused = datetime.now(UTC)
    try:
        wait_for(lambda: "down" in [one["code"] for one in site.report("events")["events"]], 45, "the nodes have noticed", 0.5)
        since = start_of_outage()
        assert since and abs((datetime.fromisoformat(since) - paused).total_seconds()) < 2
        overview_agrees(site, browser)
        browser.expect("Run on origin2:", "kraken heal", within=".problem")
        browser.find(f".problem time[datetime^='{since[:19]}']")
        assert start_of_outage() == since
        browser.audit("paused")
    finally:
        site.nodes[2].resume()


def test_without_a_quorum_the_advice_is_to_start_the_nodes(site: Site, browser: Any) -> None:
    """Comes last, because the nodes stay down."""
    for node in site.nodes[1:]:
        node.kill()
    browser.open("overview")
    browser.expect("no_leader", "Run on origin1, origin2:", within=".problem")
    assert browser.texts(".problem .command")[0] == "kraken heal"
    overview_agrees(site, browser)
    browser.audit("no-quorum")
    browser.open("usage")
    browser.expect("HTTP 503", within="#error")
    browser.audit("no-quorum-usage")
