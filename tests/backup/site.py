"""A production cluster with a backup location."""

import json
import subprocess
from pathlib import Path
from typing import Any

from tests.content.images import Image
from tests.content.sites import Site
from tests.harness import wait_for
from tests.harness.object_store import BUCKET, PORT, ObjectStore, blob_key


def layer_of(image: Image) -> str:
    return list(image.blobs)[1]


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
