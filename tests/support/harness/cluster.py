"""A cluster of real nodes and agents on a private loopback subnet."""

import contextlib
import os
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Self

from tests.support.harness.client import UNREACHABLE
from tests.support.harness.environment import isolated_environment
from tests.support.harness.paths import ROOT
from tests.support.harness.prerequisites import MissingPrerequisite
from tests.support.harness.processes import Agent, Node, Process
from tests.support.harness.subnet import LockedSubnet, Subnet
from tests.support.harness.waiting import wait_for

DEFAULT_SHARDS = 128  # the product's
SANITIZED = bool(os.environ.get("KRAKEN_TEST_SANITIZED"))


class Cluster:
    """Nodes listen on .1, .2, ... and agents on .11, .12, ... Data and logs are kept if the test fails.

    `node_yaml` and `agent_yaml` are appended to each configuration file. `shim` is libforget_unsynced.so.
    """

    shards = DEFAULT_SHARDS  # tests/conftest.py lowers it
    client_shim = ""  # libremote_client.so; tests/conftest.py sets it if it is built

    def __init__(
        self,
        kraken: str,
        nodes: int = 3,
        agents: int = 0,
        max_replica: int = 3,
        node_yaml: str = "",
        agent_yaml: str = "",
        shim: str | None = None,
        subnet: Subnet | None = None,
        shards: int | None = None,
    ) -> None:
        self.shards = shards or self.shards
        self.kraken = os.path.abspath(kraken)
        self.shim = os.path.abspath(shim) if shim else None
        self.subnet = subnet or LockedSubnet()
        self.folder = tempfile.mkdtemp(prefix="kraken-test-")
        self.cleanup = contextlib.ExitStack()  # unwound by close(), before the processes are killed
        self.max_replica, self.node_yaml, self.agent_yaml = max_replica, node_yaml, agent_yaml
        self.cli_environment: dict[str, str] = {}  # the credentials for run()
        self.populate(nodes, agents)

    def populate(self, nodes: int, agents: int) -> None:
        self.nodes = [Node(self, "node", i, f"{self.subnet.prefix}.{i + 1}") for i in range(nodes)]
        self.agents = [Agent(self, "agent", i, f"{self.subnet.prefix}.{i + 11}") for i in range(agents)]
        for process in self.nodes + self.agents:
            self.write_config(process)

    def write_config(self, process: Process, hashstate: str | None = None) -> None:
        hosts = ", ".join(node.host for node in self.nodes)
        if process.role == "node":
            hashstate = hashstate or "".join(f"  {node.host}:\n    label: origin{node.index}\n    weight: 100\n" for node in self.nodes)
            text = (
                f"node:\n  host: {process.host}\nhashstate:\n{hashstate}hashring:\n  max_replica: {self.max_replica}\n"
                f"metadata:\n  path: {process.folder}/metadata\n  reserve: 64MB\n"
                f"blobs:\n  path: {process.folder}/blobs\n  uploads_path: {process.folder}/uploads\n  reserve: 64MB\n"
            )
        else:
            text = f"{self.agent_section(process)}cluster:\n  hosts: [{hosts}]\nstore:\n  path: {process.folder}\n  reserve: 64MB\n"
        with open(process.config, "w", encoding="utf-8") as file:
            file.write(self.complete(process, text + self.extra_yaml(process)))
        if self.shim and process.role == "node":
            os.makedirs(process.folder, exist_ok=True)
            process.environment = {"LD_PRELOAD": self.shim, "FORGET_ROOT": process.folder, "FORGET_LOG": process.folder + ".undo"}

    def complete(self, process: Process, text: str) -> str:
        """The whole configuration file. A `raft` section in `text` must be in block style."""
        if process.role != "node" or self.shards == DEFAULT_SHARDS:
            return text
        section = f"raft:\n  shards: {self.shards}\n"
        text, found = re.subn("^raft:\n", section, text, flags=re.MULTILINE)
        return text if found else section + text

    def extra_yaml(self, process: Process) -> str:
        """The end of a configuration file. Indented lines at its start continue a node's `blobs` or an agent's `store`."""
        return self.node_yaml if process.role == "node" else self.agent_yaml

    def agent_section(self, agent: Process) -> str:
        return f"agent:\n  host: {agent.host}\n"

    def run_command(self, arguments: Sequence[str], environment: dict[str, str], **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs kraken as on another host: it does not connect from 127.0.0.1, which nodes exempt from client certificates."""
        preload = {"LD_PRELOAD": self.client_shim} if self.client_shim else {}
        return subprocess.run([self.kraken, *arguments], env=preload | environment, text=True, check=False, **options)

    def run(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs a kraken command as an administrator, by default against the first node. `stdout` includes standard error."""
        environment = {**isolated_environment(), "KRAKEN_HOST": self.nodes[0].host if self.nodes else "", **self.cli_environment}
        result = self.run_command(arguments, environment, input="", stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert "Sanitizer" not in result.stdout, result.stdout
        return result

    def start(self) -> Self:
        for process in self.nodes + self.agents:
            process.start()
        self.wait_ready()
        return self

    def certify(self) -> dict[str, str]:
        """Creates a CA and issues certificates. Returns each process's `tls.dir` by process name."""
        pki = os.path.join(self.folder, "pki")
        subprocess.run([self.kraken, "cert", "ca", "--dir", pki], check=True, stdout=subprocess.DEVNULL)
        for process in self.nodes + self.agents:
            label = f"origin{process.index}" if process.role == "node" else process.name
            subprocess.run(
                [self.kraken, "cert", "issue", process.role, "--dir", pki, "--label", label, "--host", process.host, "--out", f"{pki}/{process.name}"],
                check=True,
                stdout=subprocess.DEVNULL,
            )
        return {process.name: os.path.join(pki, process.name) for process in self.nodes + self.agents}

    def issue_client(self, user: str) -> ssl.SSLContext:
        """Issues a client certificate from the cluster's CA. Pass the result to a request as `tls`."""
        pki = os.path.join(self.folder, "pki")
        subprocess.run([self.kraken, "cert", "issue", "client", "--dir", pki, "--label", user], check=True, stdout=subprocess.DEVNULL)
        context = ssl.create_default_context(cafile=f"{pki}/ca.crt")
        context.load_cert_chain(f"{pki}/{user}/client.cert", f"{pki}/{user}/client.key")
        return context

    def wait_ready(self, processes: Sequence[Process] | None = None, seconds: float = 60) -> None:
        for process in processes or [*self.nodes, *self.agents]:
            wait_for(process.is_ready, seconds, f"{process.name} is ready")

    def forget_unsynced(self, node: Node) -> int:
        """Undoes a killed node's unsynced file operations and returns their number."""
        apply = ROOT / "tests/support/fault/apply_undo.py"
        return int(subprocess.run([sys.executable, apply, node.folder, node.folder + ".undo"], check=True, stdout=subprocess.PIPE).stdout)

    def leaders(self) -> dict[int, str]:
        """Maps each shard to its leader, according to the first reachable node."""
        for node in self.nodes:
            with contextlib.suppress(*UNREACHABLE):
                return {shard["shard"]: shard["leader"] for shard in node.status()["shards"]}
        return {}

    def close(self, failed: bool = False) -> None:
        self.cleanup.close()
        problems = []
        for process in self.agents + self.nodes:
            if SANITIZED and not failed:  # so that the shutdown is checked too, and leaks are reported
                try:
                    process.stop()
                except AssertionError as error:
                    problems.append(str(error))
            with contextlib.suppress(AssertionError):
                process.kill()
        problems += [f"a sanitizer reported in {log}" for log in Path(self.folder).glob("*.log") if b"Sanitizer" in log.read_bytes()]
        if failed or problems:
            for process in self.nodes + self.agents:
                if os.path.exists(process.log):
                    print(f"---- {process.name} ({process.host}): {process.log}", file=sys.stderr)
                    print("\n".join(process.log_text().splitlines()[-25:]), file=sys.stderr)
            print(f"---- data and logs are kept in {self.folder}", file=sys.stderr)
        else:
            shutil.rmtree(self.folder, ignore_errors=True)
        self.subnet.close()
        assert failed or not problems, problems

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, value: object, trace: object) -> None:
        self.close(failed=kind is not None and not isinstance(value, MissingPrerequisite))
