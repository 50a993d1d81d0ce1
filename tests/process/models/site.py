"""A production cluster with a hub as the upstream of `hf/`."""

import json
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from tests.process.security.site import Issuer
from tests.support.harness import SLACK, Process, Production
from tests.support.harness.hub import CLIENTS, TOKEN, Hub, start_client

USERS_TOKEN = "hf_aUsersOwnToken"
ISSUER = "https://kubernetes.default.svc.cluster.local"


def read_tree(root: Path) -> dict[str, bytes]:
    return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


def write_tree(root: Path, files: dict[str, bytes]) -> str:
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    return str(root)


def output_of(client: subprocess.Popen[str]) -> str:
    return client.communicate(timeout=120 * SLACK)[0].strip()


class Site(Production):
    """The third agent has `agent.access: user`, and so treats its clients as it would a pod."""

    def _start_services(self) -> dict[str, Any]:
        settings = super()._start_services()
        self.hub = Hub(f"{self.subnet.prefix}.203")
        self.cleanup.callback(self.hub.close)
        Path(self.folder, "hub-token").write_text(TOKEN + "\n")
        settings["backends"].insert(0, self.hub.backend(token_file=f"{self.folder}/hub-token"))
        self.issuer = Issuer(ISSUER, self.folder)
        return settings

    def complete(self, process: Process, text: str) -> str:
        issuers = [{"issuer": ISSUER, "audience": "registry", "jwks": str(self.issuer.jwks)}]
        return super().complete(process, text.replace("\naccess: {", f'\naccess: {{"issuers": {json.dumps(issuers)}, '))

    def agent_section(self, agent: Process) -> str:
        return super().agent_section(agent) + ("  access: user\n" if agent.index == 2 else "")

    def must(self, *arguments: str) -> str:
        return self._run_checked(*arguments)

    def client(self, code: str, agent: int = 0, prefix: str = "hf", version: str = CLIENTS[0], token: str = USERS_TOKEN) -> subprocess.Popen[str]:
        """With an empty cache."""
        endpoint = f"{'https' if agent == 2 else 'http'}://{self.agents[agent].host}:16000/{prefix}"
        home = Path(tempfile.mkdtemp(dir=self.folder, prefix="client-"))
        return start_client(code, endpoint, home, version, HF_TOKEN=token, SSL_CERT_FILE=self.ca, REQUESTS_CA_BUNDLE=self.ca)

    def snapshot(self, arguments: str, **options: Any) -> Path:
        client = self.client(f"print(hf.snapshot_download({arguments}))", **options)
        output = output_of(client)
        assert client.returncode == 0, output
        return Path(output.splitlines()[-1])

    def errors(self, *calls: str, **options: Any) -> list[str]:
        """The exception of each call, by a name that all versions of the client share."""
        code = "".join(f"try: hf.{call}; print('=none')\nexcept Exception as error: print('=' + type(error).__name__, repr(error))\n" for call in calls)
        output = output_of(self.client(code, **options))
        print(output)
        return [line[1:].split()[0].removeprefix("Remote") for line in output.splitlines() if line.startswith("=")]
