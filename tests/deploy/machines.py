"""Hosts without an init system, which start in milliseconds. Each has its own network namespace, /etc, /run and /var/lib."""

import contextlib
import json
import os
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from tests.support.harness import OCI_MANIFEST, SLACK, wait_for
from tests.support.harness.netns import Network, Place

NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
# Merged over each file, which otherwise stays as it was shipped.
SMALL = {
    "node": {"raft": {"shards": 2}, "metadata": {"ballast": "1MB", "reserve": "64MB"}, "blobs": {"reserve": "64MB"}},
    "agent": {"store": {"reserve": "64MB"}},
}


class Request(NamedTuple):
    method: str
    port: int
    target: str
    body: str = ""


class Machine:
    def __init__(self, place: Place, directory: Path, name: str, hosts: str, path: str, cleanup: contextlib.ExitStack) -> None:
        self.name, self.address, self.directory, self.cleanup = name, place.address, directory, cleanup
        self.environment = {"PATH": path, "HOME": str(directory)}
        place.become_host(str(directory / "etc"), name, hosts)
        for part in ("etc/kraken", "etc/default", "var/lib/kraken", "run"):
            (directory / part).mkdir(parents=True)
        self.prefix = [*place.prefix, "sh", "-ec", 'mount --bind "$0/var/lib" /var/lib; mount --bind "$0/run" /run; exec "$@"', str(directory)]
        for role, settings in SMALL.items():
            self.write(f"/run/{role}.yaml", json.dumps(settings))

    def write(self, path: str, text: str) -> None:
        (self.directory / path.removeprefix("/")).write_text(text, encoding="utf-8")

    def attempt(self, *command: object, **variables: str) -> subprocess.CompletedProcess[str]:
        words = [*self.prefix, *map(str, command)]
        return subprocess.run(words, env=self.environment | variables, cwd="/", input="", capture_output=True, text=True, timeout=60 * SLACK, check=False)

    def run(self, *command: object, **variables: str) -> str:
        result = self.attempt(*command, **variables)
        assert result.returncode == 0, (command, result.stdout, result.stderr)
        return result.stdout

    def spawn(self, *command: str, **variables: str) -> None:
        """Like a service, it gets the variables in /etc/default/kraken. Its output is the test's."""
        service = ["sh", "-c", 'set -a; [ ! -e /etc/default/kraken ] || . /etc/default/kraken; exec "$@"', "sh"]
        process = self.cleanup.enter_context(subprocess.Popen([*self.prefix, *service, *command], env=self.environment | variables, stdin=subprocess.DEVNULL))
        self.cleanup.callback(process.kill)

    def start(self, role: str, *options: str, **variables: str) -> None:
        self.spawn("kraken", role, "--config", f"/etc/kraken/{role}.yaml", "--secrets", f"/run/{role}.yaml", *options, **variables)

    def wait_ready(self, role: str, host: str = "127.0.0.1") -> None:
        probe = Request("GET", 14002 if role == "node" else 16002, "/readyz")
        wait_for(lambda: self.send(f"http://{host}", [probe]) == {probe: 200}, 60, f"the {role} on {self.name} is ready", 0.1)

    def send(self, server: str, requests: Sequence[Request], login: str = "") -> dict[Request, int]:
        """Sends them in order as the account `nobody`. The status is 0 if there was no response."""
        words = []
        for method, port, target, body in requests:
            words += ["--next", "--silent", "--insecure", "--output", os.devnull, "--write-out", "%{http_code}\n", "--request", method]
            words += ["--user", login] if login else []
            words += ["--header", f"Content-Type: {OCI_MANIFEST}", "--data-raw", body] if body else []
            words += [f"{server}:{port}{target}"]
        return dict(zip(requests, map(int, self.attempt(*NOBODY, "curl", *words[1:]).stdout.split()), strict=True))

    def files_with(self, texts: Sequence[str], account: Sequence[str] = ()) -> list[str]:
        """Those that the account can read."""
        return self.attempt(*account, "grep", "-rlsF", "\n".join(texts), "/var/lib", "/etc/kraken", "/etc/default").stdout.split()


class Site(contextlib.ExitStack):
    def __init__(self, kraken: str, directory: Path) -> None:
        super().__init__()
        self.directory, self.machines = directory, []
        self.bin = directory / "bin"
        self.bin.mkdir()
        (self.bin / "kraken").symlink_to(kraken)

    def boot(self, *names: str) -> list[Machine]:
        """Also boots `self.stranger`. Further words in a name are its aliases."""
        names = (*names, "stranger")
        places = self.enter_context(Network(len(names))).places
        hosts = "127.0.0.1 localhost\n" + "".join(f"{place.address} {name}\n" for place, name in zip(places, names, strict=True))
        path = f"{self.bin}:{os.environ['PATH']}"
        *self.machines, self.stranger = (
            Machine(place, self.directory / place.address, name.split()[0], hosts, path, self) for place, name in zip(places, names, strict=True)
        )
        return self.machines
