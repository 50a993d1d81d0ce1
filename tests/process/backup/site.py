"""A production cluster with a backup location."""

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

from tests.process.content.images import Image
from tests.process.content.sites import Site
from tests.support.harness import Process, request, wait_for
from tests.support.harness.object_store import BUCKET, PORT, ObjectStore, blob_key


def layer_of(image: Image) -> str:
    return list(image.blobs)[1]


def corrupt(path: str | Path) -> None:
    """Flips a bit as a disk would, without changing the file's size or times."""
    before = os.stat(path)
    os.chmod(path, 0o644)
    with open(path, "r+b") as file:
        first = file.read(1)
        file.seek(0)
        file.write(bytes([first[0] ^ 1]))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def files_in(*directories: str | Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for directory in directories for path in Path(directory).rglob("*") if path.is_file()}


class BackupSite(Site):
    def __init__(self, kraken: str, **options: Any) -> None:
        super().__init__(kraken, **options)
        self.location = Path(self.folder, "backups")
        self.configure(backup={"to": str(self.location)} | options.get("backup", {}))

    def use_bucket(self) -> ObjectStore:
        store = ObjectStore(f"{self.subnet.prefix}.210")
        self.cleanup.callback(store.close)
        s3 = {"endpoint": f"{store.host}:{PORT}", "bucket": BUCKET, "region": "eu", "disable_ssl": True, "root_directory": "nightly"}
        self.configure(backup={"to": {"backend": {"s3": s3 | {"aws_access_key_id": "key", "aws_secret_access_key": "secret"}}}})
        return store

    def backup(self, *arguments: str) -> dict[str, Any]:
        """The result of a `kraken backup` command that succeeds."""
        return json.loads(self.command("backup", *arguments, "-o", "json").splitlines()[-1])

    def refused(self, code: int, *arguments: str) -> str:
        result = self.run("backup", *arguments)
        assert result.returncode == code, result.stdout
        return result.stdout

    def begin(self, *arguments: str) -> subprocess.Popen[str]:
        command = [self.kraken, "backup", *arguments, "--host", self.nodes[0].host]
        return subprocess.Popen(command, env=self.cli_environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def states(self) -> list[str]:
        return [one["state"] for one in self.backup("ls")["backups"]]

    def problems(self) -> set[str]:
        return {problem["code"] for problem in self.nodes[0].status()["problems"]}

    def wait_until_solved(self, code: str) -> None:
        wait_for(lambda: code not in self.problems(), 30, f"the status no longer reports {code}", interval=0.2)

    def saved_blob(self, digest: str) -> Path:
        return self.location / blob_key(digest)

    def history(self, repository: str, tag: str) -> list[str | None]:
        """Oldest first; None is a delete."""
        answer = request("GET", self.nodes[0].host, 14002, f"/catalog/history/{repository}:{tag}", keep_alive=True)
        return [event["digest"] for event in reversed(answer.json()["history"])] if answer.status != 404 else []

    def lose_everything(self, bucket: Path | None = None) -> None:
        """Except the backups. The bucket becomes a copy of `bucket`, or empty."""
        for node in self.nodes:
            node.kill()
        self.backend.stop()
        shutil.rmtree(self.backend.root)
        if bucket:
            shutil.copytree(bucket, self.backend.root)
        self.backend.start()
        self.restart(wipe=True)


class GrantedSite(BackupSite):
    """Has no rules in its configuration. Clients and commands use the first node's certificate."""

    def __init__(self, kraken: str, **options: Any) -> None:
        super().__init__(kraken, **options)
        directory = self._certify_node(self.nodes[0])
        shutil.copy(f"{directory}/node.crt", f"{self.pki}/admin/client.cert")
        shutil.copy(f"{directory}/node.key", f"{self.pki}/admin/client.key")
        for context in (self.ci, self.admin):
            context.load_cert_chain(f"{directory}/node.crt", f"{directory}/node.key")

    def complete(self, process: Process, text: str) -> str:
        sections = dict(line.split(": ", 1) for line in super().complete(process, text).splitlines())
        sections["access"] = json.dumps(json.loads(sections["access"]) | {"rules": []})
        return "".join(f"{key}: {value}\n" for key, value in sections.items())
