"""A production cluster, with clients that have only a password."""

import json
import shutil
from pathlib import Path

from tests.process.security.site import Site
from tests.support.harness import OCI_MANIFEST, digest_of, image_manifest, random_bytes, wait_for
from tests.support.harness.access import PASSWORD
from tests.support.harness.private_registry import PrivateRegistry
from tests.support.harness.released import NEXT_VERSION


class Image:
    """One layer, which is also a model's file."""

    def __init__(self, seed, size=100_000):
        self.content = random_bytes(size, seed)
        self.layer = digest_of(self.content)
        manifest = json.loads(image_manifest((digest_of(b"{}"), 2), [(self.layer, size)]))
        manifest["layers"][0] |= {"mediaType": "application/octet-stream", "annotations": {"org.opencontainers.image.title": "weights"}}
        self.manifest = json.dumps(manifest).encode()
        self.digest = digest_of(self.manifest)


OCI_INDEX = "application/vnd.oci.image.index.v1+json"


class Build:
    """An index of several platforms, as BuildKit pushes it."""

    def __init__(self, seed, *sizes):
        self.platforms = [Image(f"{seed}/{index}", size) for index, size in enumerate(sizes)]
        listed = [{"mediaType": OCI_MANIFEST, "digest": one.digest, "size": len(one.manifest)} for one in self.platforms]
        self.manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": listed}).encode()
        self.digest = digest_of(self.manifest)


class TeamSite(Site):
    def ask(self, process, method, target, login=None, body=None, **headers):
        tls = self.no_certificate if process.role == "node" else None
        return process.registry(method, target, body=body, headers=(login or {}) | headers, tls=tls, keep_alive=True)

    def upload(self, login, repository, content, node=None):
        begun = self.ask(node or self.node, "POST", f"/v2/{repository}/blobs/uploads/", login, b"")
        return begun if begun.status != 202 else self.ask(self.nodes[-1], "PUT", f"{begun.headers['Location']}?digest={digest_of(content)}", login, content)

    def push(self, login, repository, tag, image):
        """Returns the last response."""
        for content in (b"{}", image.content):
            if (answer := self.upload(login, repository, content)).status != 201:
                return answer
        return self.ask(self.nodes[-1], "PUT", f"/v2/{repository}/manifests/{tag}", login | {"Content-Type": OCI_MANIFEST}, image.manifest)

    def push_build(self, login, repository, tag, build):
        for platform in build.platforms:
            if (answer := self.push(login, repository, platform.digest, platform)).status != 201:
                return answer
        return self.ask(self.node, "PUT", f"/v2/{repository}/manifests/{tag}", login | {"Content-Type": OCI_INDEX}, build.manifest)

    def run_as(self, user, command):
        """On port 5000, after `kraken login`."""
        environment = {"HOME": f"{self.folder}/home-{user}", "KRAKEN_HOST": f"{self.node.host}:5000"}
        if not Path(environment["HOME"]).exists():
            assert self.cli("login", user, "--ca", self.ca, stdin=PASSWORD, **environment).returncode == 0
        return self.cli(*command.split(), **environment)

    def report(self, *arguments):
        done = self.cli(*arguments, "-o", "json")
        assert done.returncode == 0, done
        return json.loads(done.stdout)

    def restart_nodes(self, wipe=False):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            if wipe:
                shutil.rmtree(node.folder)
            node.start()
        self.wait_ready(self.nodes)

    def upgrade(self, binary):
        self.kraken = binary
        for process in self.nodes + self.agents:
            self.restart(process)
        wait_for(lambda: self.cli("rollout", "finish").returncode == 0, 60, "the rollout ends", interval=0.5)
        wait_for(lambda: all(node.status()["rollout"]["version"] == NEXT_VERSION for node in self.nodes), 20, "all nodes have the version")

    def add_private_registry(self, scheme):
        """Before the start."""
        registry = PrivateRegistry(f"{self.subnet.prefix}.205", 5000, scheme=scheme)
        self.cleanup.callback(registry.close)
        self.settings["registry"] = {"mirrors": [registry.url], "passthrough": True}
        for node in self.nodes:
            self.write_config(node)
        return registry
