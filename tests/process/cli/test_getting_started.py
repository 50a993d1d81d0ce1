"""Runs the commands of the pages in docs/start, on hosts that each have a network namespace, /etc and /var/lib.

Only addresses are substituted. The hosts have neither sshd nor systemd: `ssh` runs its command on that host, and `systemctl enable --now`
runs the packaged unit's ExecStart.
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.support.harness import ROOT, SLACK, random_bytes, wait_for, write_layout
from tests.support.harness.netns import Network, Place
from tests.support.harness.typist import Typist, code_blocks
from tests.support.harness.upstream import Upstream

NODES = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
AGENT, DESK = "10.0.0.11", "10.0.0.99"


class Host:
    """A host on which the package has just been installed."""

    def __init__(self, kraken: str, place: Place, directory: Path, cleanup: contextlib.ExitStack) -> None:
        self.directory, self.cleanup, self.address = directory, cleanup, place.address
        self.typist = Typist(kraken, str(directory))
        self.typist.environment["HOME"] = str(directory)
        place.become_host(str(directory / "etc"), place.name, f"127.0.0.1 localhost\n127.0.1.1 {place.name}\n")
        for path in ("etc/kraken", "etc/default", "lib/kraken", "enabled"):
            (directory / path).mkdir(parents=True)
        with open(directory / "etc/group", "a", encoding="utf-8") as groups:
            groups.write("kraken:x:990:\n")
        self.prefix = [*place.prefix, "sh", "-c", 'mount --bind "$0" /var/lib && exec "$@"', str(directory / "lib")]
        self.install("systemctl", f'[ "$1 $2" = "enable --now" ] && touch {directory}/enabled/$3')

    def install(self, program: str, script: str) -> None:
        (self.directory / "bin" / program).write_text(f"#!/bin/sh\n{script}\n")
        (self.directory / "bin" / program).chmod(0o755)

    def run(self, block: str, words: str = "") -> str:
        return self.typist.type(shlex.join([*self.prefix, "sh", "-ec", block]), words=words)

    def succeeds(self, command: str) -> bool:
        return self.run(f"{command} >/dev/null 2>&1 && echo yes || true") == "yes\n"

    def start(self, command: str, **options) -> subprocess.Popen:
        words = [*self.prefix, "sh", "-c", f"set -a; [ ! -e /etc/default/kraken ] || . /etc/default/kraken; exec {command}"]
        process = self.cleanup.enter_context(subprocess.Popen(words, env=self.typist.environment, cwd=self.directory, text=True, **options))
        self.cleanup.callback(process.kill)
        return process

    def start_enabled_services(self) -> None:
        for service in (self.directory / "enabled").iterdir():
            service.unlink()
            unit = (ROOT / f"packaging/systemd/{service.name}.service").read_text(encoding="utf-8")
            self.start(*re.findall(r"^ExecStart=(.*)$", unit, re.MULTILINE))


class Site:
    def __init__(self, kraken: str, directory: Path, addresses, cleanup: contextlib.ExitStack) -> None:
        self.network = cleanup.enter_context(Network(len(addresses)))
        self.hosts = {address: Host(kraken, place, directory / address, cleanup) for address, place in zip(addresses, self.network.places, strict=True)}
        self.taken = 0

    def blocks(self, page: str, heading: str, language: str = "sh") -> list[str]:
        blocks = code_blocks(page, heading, language)
        self.taken += len(blocks)
        return [re.sub(r"10\.0\.0\.\d+", lambda match: self.hosts[match[0]].address, block) for block in blocks]

    def run(self, block: str, host: Host) -> str:
        output = host.run(block)
        for each in self.hosts.values():
            each.start_enabled_services()
        return output

    def assert_took_all_of(self, page: str) -> None:
        assert (ROOT / "docs" / page).read_text(encoding="utf-8").count("```") == 2 * self.taken, "the page has a code block that this test does not run"


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def test_the_cluster_without_tls_serves_an_image(kraken, tmp_path, cleanup):
    page = "start/cluster.md"
    site = Site(kraken, tmp_path, (*NODES, AGENT), cleanup)
    *nodes, agent = site.hosts.values()
    digest = write_layout(str(agent.directory / "image"), [random_bytes(3_000_000, 1)])
    write_file, *_ = site.blocks(page, "Start the nodes")
    open_access, agent_file = site.blocks(page, "Without TLS", "yaml")

    for node in nodes:
        node.run(write_file.partition("cluster:")[0] + open_access + "EOF\n")
        site.run("cp node.yaml /etc/kraken && systemctl enable --now kraken-node", node)
    for node in nodes:
        node.run("kraken health --local --wait 60")
    status = nodes[0].run("kraken status")
    assert re.findall(r"^(origin\d) +\S+ +ready ", status, re.MULTILINE) == ["origin0", "origin1", "origin2"], status

    site.run(f"cat >/etc/kraken/agent.yaml <<EOF\n{agent_file}EOF\nsystemctl enable --now kraken-agent", agent)
    doctor = agent.run("kraken health --local --wait 60 && kraken doctor")
    assert "agent.host" in doctor and "BAD" not in doctor, doctor
    assert digest in agent.run(f"kraken push image {nodes[0].address}:5000/library/app:v1")
    assert digest in agent.run("kraken pull localhost:16000/library/app:v1 pulled")
    agent.run("diff -r image/blobs pulled/blobs")


def test_the_secured_cluster_serves_an_image_and_a_team(kraken, tmp_path, cleanup):
    page = "start/cluster.md"
    site = Site(kraken, tmp_path, (*NODES, AGENT, DESK), cleanup)
    *nodes, agent, desk = site.hosts.values()
    logins = "".join(
        f'root@{host.address}) shift; exec nsenter -t {os.getpid()} -m env -C {host.directory} HOME={host.directory} PATH={host.directory}/bin:$PATH {shlex.join(host.prefix)} sh -c "$*";;\n'
        for host in (*nodes, agent)
    )
    desk.install("ssh", f"case $1 in\n{logins}esac; exit 255")
    digest = write_layout(str(desk.directory / "image"), [random_bytes(3_000_000, 1)])

    write_file, start_nodes, await_nodes = site.blocks(page, "Start the nodes")
    create_token, start_agent = site.blocks(page, "Start an agent")
    log_in, status = site.blocks(page, "Log in")
    site.run(write_file + start_nodes, desk)
    site.run(await_nodes + create_token + start_agent + log_in, desk)
    wait_for(lambda: re.match(rf"Healthy.*{agent.address}", desk.run(status), re.DOTALL), 60, "the agent is listed")
    assert desk.run(*site.blocks(page, "Push and pull an image")).count(digest) == 2
    site.blocks(page, "Without TLS", "yaml")  # the test above runs these
    site.assert_took_all_of(page)

    (team,) = code_blocks("guides/teams.md", "Create the team")
    assert team.count("\n") == 4
    (secret,) = re.findall(r"^krobot_\S+", desk.run(team, "alice's password\n"), re.MULTILINE)
    desk.run("kraken user add bob", "bob's password\n")
    address = f"{nodes[0].address}:5000"  # whose CA the first login has saved
    desk.run(code_blocks("guides/teams.md", "Add its members")[0].replace("registry.example.com:5000", address), "alice's password\n")
    assert desk.run("kraken whoami").startswith("user:alice at")
    desk.run(f"kraken login ci --host {address} && kraken push image /team-a/app:v1 && ! kraken push image /team-b/app:v1", secret + "\n")


def test_one_command_starts_a_registry_and_a_mirror_for_an_ordinary_user(kraken, cleanup):
    page = "start/try.md"
    directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))  # pytest's own are closed to other users
    directory.chmod(0o755)
    site = Site(shutil.copy(kraken, directory / "kraken"), directory, NODES[:1], cleanup)
    (host,) = site.hosts.values()
    digest = write_layout(str(host.directory / "image"), [random_bytes(3_000_000, 1)])
    host.run("chown -R 65534 .")
    host.prefix += ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]

    @contextlib.contextmanager
    def serving(command):
        process = host.start(command, stdout=subprocess.PIPE)
        yield "".join(process.stdout.readline() for _ in range(5))
        process.send_signal(signal.SIGINT)
        assert process.wait(60 * SLACK) == 0

    serve, push_and_pull = site.blocks(page, "Use it as a registry")
    with serving(serve) as output:
        assert [output] == site.blocks(page, "Use it as a registry", "text")
        assert host.run(push_and_pull).count(digest) == 2
        assert "is in use" in host.run("! " + serve)

    registry = f"{site.network.net}.254"
    upstream = cleanup.enter_context(contextlib.closing(Upstream(registry, 0)))
    port = upstream.server.server_port
    mirrored = upstream.image("3", [random_bytes(2_000_000, 2)])
    serve, pull, status = site.blocks(page, "Use it as a mirror")
    with serving(serve.replace("docker.io", f"http://{registry}:{port}")):
        assert mirrored in host.run(pull.replace("docker.io", f"{registry}-{port}"))
        totals = r"Last hour: hosts received .*% from upstreams\n  upstreams sent 1.9 MB .*\n  agents served [1-9]\d* requests, failed 0 "
        wait_for(lambda: re.search(totals, host.run(status)), 60, "status counts the pull", 1)
        assert mirrored in host.run(f"kraken tag ls {registry}:{port}/library/alpine --json")

    (host.directory / "node.yaml").write_text(*site.blocks(page, "Keep the images", "yaml"))
    start, log_in = site.blocks(page, "Keep the images")
    host.start(start)
    wait_for(lambda: host.succeeds("kraken health --local"), 60, "the node is ready", 0.5)
    pull = f"kraken pull {host.address}:5000/demo/app:v1 kept"
    assert not host.succeeds(f"{pull} --ca trial/tls/ca.crt")
    host.run(f"{log_in}{pull}\ndiff -r image/blobs kept/blobs")
