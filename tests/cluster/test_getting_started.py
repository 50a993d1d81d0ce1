"""Runs every command block of docs/start/cluster.md on four hosts, each with its own network namespace, /etc and /var/lib.

Only the addresses are substituted. The hosts have no systemd, so `systemctl enable --now` runs the packaged unit's ExecStart.
"""

import contextlib
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.harness import ROOT, random_bytes, write_layout
from tests.harness.netns import Network, Place
from tests.harness.typist import Typist, code_blocks

PAGE = "start/cluster.md"
ADDRESSES = ("10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.11")


class Host:
    """A host on which the package has just been installed."""

    def __init__(self, kraken: str, place: Place, directory: Path, cleanup: contextlib.ExitStack) -> None:
        self.directory, self.cleanup = directory, cleanup
        self.typist = Typist(kraken, str(directory))
        place.become_host(str(directory / "etc"), place.name, f"127.0.0.1 localhost\n127.0.1.1 {place.name}\n")
        (directory / "etc/kraken").mkdir()
        (directory / "lib/kraken").mkdir(parents=True)
        self.prefix = [*place.prefix, "sh", "-c", 'mount --bind "$0" /var/lib && exec "$@"', str(directory / "lib")]

    def run(self, block: str) -> str:
        if service := re.fullmatch(r"systemctl enable --now (\S+)\n", block):
            self.start(service[1])
            return ""
        return self.typist.type(shlex.join([*self.prefix, "sh", "-ec", block]))

    def start(self, service: str) -> None:
        unit = (ROOT / f"packaging/systemd/{service}.service").read_text(encoding="utf-8")
        (command,) = re.findall(r"^ExecStart=(.*)$", unit, re.MULTILINE)
        process = self.cleanup.enter_context(subprocess.Popen([*self.prefix, *shlex.split(command)], env=self.typist.environment))
        self.cleanup.callback(process.kill)


@pytest.mark.needs("curl")
def test_the_documented_cluster_serves_an_image(kraken: str, tmp_path: Path) -> None:
    with Network(len(ADDRESSES)) as network, contextlib.ExitStack() as cleanup:
        places = dict(zip(ADDRESSES, network.places, strict=True))
        *nodes, agent = (Host(kraken, place, tmp_path / address, cleanup) for address, place in places.items())
        digest = write_layout(str(agent.directory / "image"), [random_bytes(3_000_000, 1)])
        executed: list[str] = []

        def follow(heading: str, hosts: list[Host]) -> list[str]:
            blocks = [re.sub(r"10\.0\.0\.\d+", lambda match: places[match[0]].address, block) for block in code_blocks(PAGE, heading)]
            executed.extend(blocks)
            return [host.run(block) for block in blocks for host in hosts]

        *_, status = follow("Start the nodes", nodes)
        assert re.findall(r"^(origin\d) +\S+ +ready ", status, re.MULTILINE) == ["origin0", "origin1", "origin2"], status

        *_, doctor = follow("Start an agent", [agent])
        assert "agent.host" in doctor and "BAD" not in doctor, doctor

        pushed, pulled = follow("Push and pull an image", [agent])
        assert digest in pushed and digest in pulled, (pushed, pulled)
        agent.run("diff -r image/blobs pulled/blobs")

        fences = (ROOT / "docs" / PAGE).read_text(encoding="utf-8").count("```")
        assert fences == 2 * len(executed), "the page has a code block that this test does not run"
