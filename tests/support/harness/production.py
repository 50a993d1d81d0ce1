"""The production profile: a cluster with a deployment's settings, and the features that real sites add. README.md lists them."""

import copy
import json
import shutil
import ssl
from pathlib import Path
from typing import Any, Self

from tests.support.harness import testfs, webhook
from tests.support.harness.access import HASH, PASSWORD
from tests.support.harness.client import SECURE
from tests.support.harness.cluster import Cluster
from tests.support.harness.deployed import deployed_settings, merged, parse_yaml
from tests.support.harness.link import Link
from tests.support.harness.processes import Agent, Process
from tests.support.harness.upstream import Upstream, certificate

UPSTREAM_PORT = 5000
USERS = ("alice", "bob", "replicator")  # log in with PASSWORD; `ci` and `admin` have client certificates
RULES = [
    {"repositories": ["team-a/**"], "to": ["user:alice"], "may": ["overwrite", "delete"]},
    {"repositories": ["team-b/**"], "to": ["user:bob"], "may": ["push"]},
    {"repositories": ["public/**"], "to": ["anyone"], "may": ["pull"]},
    {"repositories": ["**"], "to": ["user:ci", "user:replicator"], "may": ["overwrite", "delete"]},
]
ADMIN_RULE = {"repositories": ["**"], "to": ["user:admin"], "may": ["overwrite", "delete", "admin"]}  # a deployment adds it
AGENTS_RULE = {"repositories": ["**"], "to": ["group:agents"], "may": ["pull"]}  # and this one
PROTECT = [{"repositories": ["prod/**"], "tags": "v.*", "from": ["overwrite", "delete"]}]
RETENTION = [{"repositories": ["ci/**"], "tags": [{"match": "pr-.*", "keep": {"newest": 2}}], "untagged": {"keep": {"pushed_within": "7d"}}}]
# By idle time only, so that no test depends on how full the machine's disk is.
EVICTION = {"above": 0, "down_to": 0, "idle": "5s", "interval": "1s"}


class Production(Cluster):
    """Takes the options of Cluster. `settings` replaces whole sections of what this class adds to the deployed settings.

    With `replica`, pushes and deletes are replicated to `self.replica`, a second production cluster with its own CA and backend.
    `upstream_link` and `bucket_link` are the `latency` and `rate` of a Link in front of that service.
    """

    eviction = EVICTION

    def __init__(
        self,
        kraken: str,
        nodes: int = 3,
        agents: int = 2,
        replica: bool = False,
        settings: dict[str, Any] | None = None,
        upstream_link: dict[str, float] | None = None,
        bucket_link: dict[str, float] | None = None,
        **options: Any,
    ) -> None:
        self.deployed = copy.deepcopy(deployed_settings(kraken))
        options.setdefault("max_replica", self.deployed["node"]["hashring"]["max_replica"])
        super().__init__(kraken, nodes=0, **options)
        self.upstream_link, self.bucket_link = upstream_link, bucket_link
        self.replica: Production | None = None
        try:
            self._create_identities()
            self.settings = {"protect": PROTECT, "retention": RETENTION, **self._start_services()}
            if replica:
                self.replica = Production(kraken, nodes=nodes, agents=min(agents, 1))
                self.settings["remotes"] = {"replica": self.replica.as_remote()}
            self.settings.update(settings or {})
            self.populate(nodes, agents)
        except BaseException:
            self.close()
            raise

    def _create_identities(self) -> None:
        self.pki = f"{self.folder}/pki"
        self.ca = f"{self.pki}/ca.crt"
        self._run_checked("cert", "ca", "--dir", self.pki)
        self._run_checked("cert", "issue", "agents-ca", "--dir", self.pki)
        self.no_certificate = ssl.create_default_context(cafile=self.ca)  # for anonymous clients and password logins
        self.ci, self.admin = self.issue_client("ci"), self.issue_client("admin")
        self.cli_environment = {"KRAKEN_CA": self.ca, "KRAKEN_CERT": f"{self.pki}/admin"}
        Path(self.folder, "users").write_text("".join(f"{user}:{HASH}\n" for user in USERS))

    def _start_services(self) -> dict[str, Any]:
        """Starts the backend, the upstream registry and the webhook endpoint. Returns the settings that point to them."""
        upstream_host, webhook_host = f"{self.subnet.prefix}.201", f"{self.subnet.prefix}.202"
        self.backend = testfs.TestFs(self)
        self.cleanup.callback(self.backend.stop)
        self.backend.start()
        pem = certificate(self.folder, "upstream", upstream_host, days=2)
        self.upstream = Upstream(upstream_host, UPSTREAM_PORT, pem)
        self.cleanup.callback(self.upstream.close)
        self.webhook = webhook.Listener(webhook_host)
        self.cleanup.callback(self.webhook.close)

        registry = {"address": self._address(upstream_host, UPSTREAM_PORT, self.upstream_link), "security": {"tls": {"cas": [{"path": f"{pem}.crt"}]}}}
        endpoint = {"name": "webhook", "url": f"http://{webhook_host}:{webhook.PORT}/", "headers": {"Authorization": ["Bearer word"]}, "backoff": "1s"}
        return {
            "backends": [
                {"namespace": "^upstream/", "backend": {"registry_blob": registry}},
                {"namespace": ".*", "durable": True, "backend": {"testfs": {"addr": self._address(self.backend.host, testfs.PORT, self.bucket_link)}}},
            ],
            "notifications": {"endpoints": [endpoint]},
        }

    def _address(self, host: str, port: int, shape: dict[str, float] | None) -> str:
        if not shape:
            return f"{host}:{port}"
        link = Link(host, (host, port), **shape)
        self.cleanup.callback(link.close)
        return link.address

    def _run_checked(self, *arguments: str) -> str:
        result = self.run(*arguments)
        assert result.returncode == 0, result
        return result.stdout

    def _certify_node(self, node: Process) -> str:
        """Returns the node's `tls.dir`. A node that is new or has changed its address gets a new certificate."""
        directory = f"{self.pki}/{node.name}-{node.host}"
        if not Path(directory).exists():
            self._run_checked("cert", "issue", "node", "--dir", self.pki, "--label", f"origin{node.index}", "--host", node.host, "--out", directory)
            shutil.copytree(f"{self.pki}/agents-ca", directory, dirs_exist_ok=True)
            for address, context in ((node.host, self.ci), (f"{node.host}:14002", self.admin)):
                SECURE[address] = context
                self.cleanup.callback(SECURE.pop, address, None)
        return directory

    def extra_yaml(self, process: Process) -> str:
        if process.role == "agent":
            return f"{self.agent_yaml}tls: {{dir: {process.folder}/tls}}\n"
        access = {"htpasswd": f"{self.folder}/users", "rules": RULES, "audit": {"file": f"{process.folder}.audit", "required": True}}
        sections = {"tls": {"dir": self._certify_node(process)}, "access": access, **self.settings}
        return f"  eviction: {json.dumps(self.eviction)}\n{self.node_yaml}" + "".join(f"{key}: {json.dumps(value)}\n" for key, value in sections.items())

    def complete(self, process: Process, text: str) -> str:
        """Each section is one line of JSON."""
        own: dict[str, Any] = {"agent": {"label": process.name}}
        if process.role == "node":
            own = {"node": {"label": f"origin{process.index}"}, "raft": {"shards": self.shards}, "backup": {"to": f"{self.folder}/backups"}}
        sections = merged(merged(self.deployed[process.role], own), parse_yaml(text))
        return "".join(f"{key}: {json.dumps(value)}\n" for key, value in sections.items())

    def as_remote(self) -> dict[str, Any]:
        """The entry of `remotes` with which another cluster replicates to this one."""
        security = {"basic": {"username": "replicator", "password": PASSWORD}, "tls": {"ca": self.ca}}
        return {"address": f"{self.nodes[0].host}:15000", "match": [".*"], "deletes": True, "security": security}

    def start(self) -> Self:
        if self.replica and not any(node.alive() for node in self.replica.nodes):
            self.replica.start()
        for node in self.nodes:
            node.start()
        self.wait_ready(self.nodes)
        for agent in self.agents:
            self.join(agent)
        self.wait_ready()
        return self

    def join(self, agent: Agent, *token_options: str) -> None:
        """Starts the agent with a new join token."""
        address = f"{self.nodes[0].host}:15000"
        token = self._run_checked("cert", "token", "--agents", "--node", address, *token_options).strip()
        agent.environment.update(KRAKEN_JOIN=address, KRAKEN_TOKEN=token)
        agent.start()

    def audit_records(self) -> list[dict[str, Any]]:
        """The audit logs of all nodes, one after the other."""
        logs = sorted(Path(self.folder).glob("*.audit"))
        return [json.loads(line) for log in logs for line in log.read_text().split("\n")[:-1]]

    def close(self, failed: bool = False) -> None:
        try:
            super().close(failed)
        finally:
            if self.replica:
                self.replica.close(failed)
