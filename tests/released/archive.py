"""A cluster on the data of an archive in tests/released, and the checks that it has lost nothing."""

import hashlib
import json
import re
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.support.harness import OCI_MANIFEST, SECURE, Cluster, Node, Process, digest_of, wait_for, webhook
from tests.support.harness.deployed import merged, parse_yaml
from tests.support.harness.released import ReleasedSubnet, unpack
from tests.support.harness.testfs import TestFs


class Archive(Cluster):
    """Not started yet. The nodes have the configuration that the data was written with, and `settings` on top of it."""

    def __init__(self, kraken: str, name: str, **settings: Any) -> None:
        super().__init__(kraken, nodes=0, subnet=ReleasedSubnet())
        try:
            self.kept = unpack(self.folder, name)
            self.settings = parse_yaml(Path(self.folder, "node.yaml").read_text())
            secured = Path(self.folder, "secured-node.yaml")  # of a cluster that has generated its CA, and requires logins
            if secured.exists():
                self.settings |= parse_yaml(secured.read_text())
                del self.settings["extends"]
            self.settings = merged(self.settings, settings)
            self.shards = self.settings.get("raft", {}).get("shards", 128)
            for endpoint in self.settings.get("notifications", {}).get("endpoints", []):
                endpoint |= {"url": f"http://{self.subnet.prefix}.21:{webhook.PORT}/", "headers": {"Authorization": ["Bearer word"]}}
            self.backend = TestFs(self)
            self.backend.host, self.backend.root = f"{self.subnet.prefix}.21", f"{self.folder}/testfs21"
            self.cleanup.callback(self.backend.stop)
            self.populate(3, 0)
            if secured.exists():
                shutil.copytree(f"{self.folder}/node0/tls", f"{self.folder}/pki", dirs_exist_ok=True)
                self.act_as_root()
        except BaseException:
            self.close()
            raise

    def write_config(self, process: Process, hashstate: str | None = None) -> None:
        text = json.dumps(self.settings | {"node": {"host": process.host}})
        for variable, value in {"KRAKEN_DATA": process.folder, "KRAKEN_FOLDER": self.folder, "NAME": process.name}.items():
            text = text.replace(f"${{{variable}}}", value)
        Path(process.config).write_text(text)

    def configure(self, **sections: Any) -> None:
        """Replaces whole sections in each node's file."""
        self.settings |= sections
        for node in self.nodes:
            self.write_config(node)

    def secure(self) -> None:
        """Turns TLS on, with a new CA."""
        self.certify()
        self.configure(tls={"dir": f"{self.folder}/pki/${{NAME}}"})
        self.act_as_root()

    def act_as_root(self) -> None:
        """From now on, requests and commands use a certificate of the client `root`."""
        root = self.issue_client("root")
        for node in self.nodes:
            SECURE[node.host] = root
            self.cleanup.callback(SECURE.pop, node.host)
        self.cli_environment = {"KRAKEN_CA": f"{self.folder}/pki/ca.crt", "KRAKEN_CERT": f"{self.folder}/pki/root"}

    def kill(self) -> None:
        """Signals all nodes before it waits for one."""
        for node in self.nodes:
            node.running.kill()
        for node in self.nodes:
            node.kill()

    def command(self, *arguments: str) -> str:
        result = self.run(*arguments)
        assert result.returncode == 0, result
        return result.stdout

    def versions(self) -> set[int]:
        return {node.status()["rollout"]["version"] for node in self.nodes if node.alive()}

    def rows(self, family: str, node: Node | None = None) -> str:
        """One per line."""
        return self.command("inspect", "dump", family, "--host", (node or self.nodes[0]).host)

    def unimported_tags(self) -> set[str]:
        return set(re.findall(r" (\S+) in a backend ==>", self.rows("tag")))

    def wait_until_migrated(self) -> None:
        def is_walked() -> bool:
            status = json.loads(self.command("gc", "status", "-o", "json"))
            return status["shards_looked_through"] == status["shards"] == self.shards

        def is_counted() -> bool:
            return len(re.findall(r" upkeep ==> .*\buncounted_at=0\b", self.rows("manifest"))) == self.shards

        wait_for(is_walked, 60, "every shard is scanned", interval=0.2)
        wait_for(is_counted, 60, "the usage of every shard is counted", interval=0.2)
        wait_for(lambda: not self.unimported_tags(), 60, "every tag of a backend is imported", interval=0.2)

    def check_replicas(self) -> None:
        """Compares the state digests, as the nodes do every ten seconds before they fence a replica."""
        agreed: set[str] = set()

        def all_agree() -> bool:
            replicas = [re.findall(r"shard=(\d+) applied ==> index=(\d+) .*digest=(\w+)", self.rows("session", node)) for node in self.nodes]
            for shards, indexes, digests in (zip(*rows, strict=True) for rows in zip(*replicas, strict=False)):
                if len(set(shards)) == len(set(indexes)) == 1:
                    assert len(set(digests)) == 1, (shards, indexes, digests)
                    agreed.add(shards[0])
            return len(agreed - {"0"}) == self.shards

        wait_for(all_agree, 60, "the replicas of each shard are at one index", interval=0.2)
        for node in self.nodes:
            assert node.metric("kr_raft_fenced") == 0 and "raft.fenced" not in node.log_text(), node.name

    def check_promises(self) -> None:
        """Every tag on every node; every manifest and blob on one."""
        nodes, kept = self.nodes, self.kept
        for node in nodes:
            for name, tag in kept["tags"].items():
                answer = node.pull_manifest(*name.split(":"))
                assert answer.status == 200 and digest_of(answer.body) == tag["digest"], (node.name, name, answer)
                assert answer.headers["Kraken-Tag-Revision"] == str(tag["revision"]), (node.name, name, dict(answer.headers))
            for name in kept["gone"]:
                assert node.pull_manifest(*name.split(":")).status == 404, (node.name, name)
        for number, name in enumerate(kept["manifests"]):
            answer = nodes[number % len(nodes)].pull_manifest(*name.split("@"))
            assert answer.status == 200 and digest_of(answer.body) == name.split("@")[1], (name, answer)
        for number, (digest, blob) in enumerate(kept["blobs"].items()):
            content = nodes[number % len(nodes)].pull_blob(blob["repository"], digest)
            assert len(content) == blob["bytes"] and digest_of(content) == digest, digest
        for name, digest in kept.get("elsewhere", {}).items():
            assert digest in pull_whole(nodes[-1], *name.split(":")), name
        if "version2" in kept:
            check_referrers_and_refusals(nodes, kept["version2"])


def check_referrers_and_refusals(nodes: Sequence[Node], kept: Any) -> None:
    """Referrers, SHA-512 digests, and the requests that protection and references make the cluster refuse."""
    for node in nodes:
        for target, descriptors in kept["referrers"].items():
            listed = node.registry("GET", target).json()["manifests"]
            assert len(listed) == len(descriptors) and all(one in listed for one in descriptors), (node.name, target, listed)
        for target, digest in kept["sha512"].items():
            body = node.registry("GET", target, headers={"Accept": OCI_MANIFEST}).body
            assert "sha512:" + hashlib.sha512(body).hexdigest() == digest, (node.name, target)
        for reason, method, target, body, status in kept["refused"]:
            assert node.registry(method, target, body=body, headers={"Content-Type": OCI_MANIFEST}).status == status, (node.name, reason, target)


def pull_whole(node: Node, repository: str, reference: str) -> set[str]:
    """Pulls as a client does, and returns the digests that it needed."""
    answer = node.pull_manifest(repository, reference)
    assert answer.status == 200, (repository, reference, answer)
    needed = {digest_of(answer.body)}
    manifest = json.loads(answer.body)
    for child in manifest.get("manifests", []):
        needed |= pull_whole(node, repository, child["digest"])
    for blob in [manifest["config"], *manifest["layers"]] if "config" in manifest else []:
        content = node.pull_blob(repository, blob["digest"])
        algorithm, _, expected = blob["digest"].partition(":")
        assert hashlib.new(algorithm, content).hexdigest() == expected, (repository, reference, blob)
        needed.add(digest_of(content))
    return needed
