"""Node and agent processes, and the requests that tests send them."""

import contextlib
import glob
import json
import os
import re
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from tests.support.harness.client import UNREACHABLE, Answer, request
from tests.support.harness.environment import isolated_environment
from tests.support.harness.images import ACCEPT, OCI_MANIFEST, digest_of, image_manifest
from tests.support.harness.waiting import SLACK

if TYPE_CHECKING:
    from tests.support.harness.cluster import Cluster


class Process:
    """A node or agent, named node0, agent2 and so on. Its log is appended to across restarts."""

    registry_port: int

    def __init__(self, cluster: Cluster, role: str, index: int, host: str) -> None:
        self.cluster, self.role, self.index, self.host = cluster, role, index, host
        self.name = f"{role}{index}"
        self.folder = os.path.join(cluster.folder, self.name)
        self.config = os.path.join(cluster.folder, f"{self.name}.yaml")
        self.log = os.path.join(cluster.folder, f"{self.name}.log")
        self.environment: dict[str, str] = {}
        self.prefix: list[str] = []  # command prefix, such as `ip netns exec`
        self.binary = ""  # instead of the cluster's
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def running(self) -> subprocess.Popen[bytes]:
        assert self.process is not None, f"{self.name} is not running"
        return self.process

    def start(self, *options: str) -> Self:
        assert self.process is None, f"{self.name} is running"
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.binary or self.cluster.kraken, self.role, "--config", self.config, *options],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=isolated_environment() | self.environment,
            )
        return self

    def _end(self, number: int, seconds: float) -> int | None:
        if self.process is None:
            return None
        with contextlib.suppress(ProcessLookupError):
            self.process.send_signal(number)
        with contextlib.suppress(ProcessLookupError):
            self.process.send_signal(signal.SIGCONT)
        try:
            code = self.process.wait(seconds * SLACK)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise AssertionError(f"{self.name} did not end within {seconds * SLACK:.0f} s of signal {number}") from None
        finally:
            self.process = None
        return code

    def kill(self) -> None:
        self._end(signal.SIGKILL, 30)

    def stop(self) -> int | None:
        """SIGTERM; returns the exit code."""
        return self._end(signal.SIGTERM, 30)

    def pause(self) -> None:
        """Returns once all threads have stopped. On a busy machine, some run on for a while after the signal."""
        self.running.send_signal(signal.SIGSTOP)
        with contextlib.suppress(ChildProcessError):
            os.waitid(os.P_PID, self.running.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        self.running.send_signal(signal.SIGCONT)

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def wait_exit(self, seconds: float = 30) -> int:
        """Waits for the process to exit without a signal, and returns its exit code."""
        code = self.running.wait(seconds * SLACK)
        self.process = None
        return code

    def log_text(self) -> str:
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def resident_bytes(self, peak: bool = False) -> int:
        with open(f"/proc/{self.running.pid}/status", encoding="utf-8") as file:
            for line in file:
                if line.startswith("VmHWM:" if peak else "VmRSS:"):
                    return int(line.split()[1]) * 1024
        raise AssertionError("no resident memory in /proc")

    def find(self, pattern: str) -> list[Path]:
        """Files in its directory. Unlike Path.glob, this tolerates directories that vanish meanwhile."""
        return [Path(self.folder, name) for name in glob.glob(pattern, root_dir=self.folder, recursive=True)]

    def bytes_in(self, pattern: str) -> int:
        """The total size of the matching files. Counts again if one is moved or deleted meanwhile."""
        for _ in range(100):
            with contextlib.suppress(FileNotFoundError):
                return sum(path.stat().st_size for path in self.find(pattern))
        raise AssertionError(f"{self.name}: files matching {pattern} keep vanishing")

    def open_files(self) -> list[str]:
        """The targets of the open file descriptors."""
        folder, names = f"/proc/{self.running.pid}/fd", []
        for number in os.listdir(folder):
            with contextlib.suppress(FileNotFoundError):
                names.append(os.readlink(f"{folder}/{number}"))
        return names

    def is_ready(self) -> bool:
        port, target = (14002, "/readyz") if self.role == "node" else (16002, "/readiness")
        try:
            return request("GET", self.host, port, target, timeout=5).status == 200
        except UNREACHABLE:
            assert self.process is None or self.process.poll() is None, f"{self.name} exited unexpectedly: {self.log_text()[-2000:]}"
            return False

    def metric(self, name: str, **labels: str) -> float:
        """The sum over all series of this name that have these labels. Fails if the process has no such metric."""
        text = request("GET", self.host, 14002 if self.role == "node" else 16002, "/metrics").body.decode()
        series = [line for line in text.splitlines() if line.split("{")[0].split(" ")[0] == name]
        if not series:
            raise KeyError(f"{self.name} has no metric {name}")
        if unknown := [key for key in labels if not any(re.search(f'[{{,]{key}="', line) for line in series)]:
            raise KeyError(f"{name} has no label {unknown[0]}")
        return sum(float(line.rsplit(" ", 1)[1]) for line in series if all(f'{key}="{value}"' in line for key, value in labels.items()))

    def registry(self, method: str, target: str, **more: Any) -> Answer:
        return request(method, self.host, self.registry_port, target, **more)

    def pull_blob(self, repository: str, digest: str, timeout: float = 120) -> bytes:
        answer = self.registry("GET", f"/v2/{repository}/blobs/{digest}", timeout=timeout)
        assert answer.status == 200, answer
        return answer.body

    def pull_manifest(self, repository: str, reference: str) -> Answer:
        return self.registry("GET", f"/v2/{repository}/manifests/{reference}", headers={"Accept": ACCEPT})


class Node(Process):
    registry_port = 15000

    def push_blob(self, repository: str, content: bytes, timeout: float = 120) -> str:
        """POST and one PUT; returns the digest."""
        digest = digest_of(content)
        begun = self.registry("POST", f"/v2/{repository}/blobs/uploads/", body=b"")
        assert begun.status == 202, begun
        location = begun.headers["Location"].replace(f"http://{self.host}:{self.registry_port}", "")
        done = self.registry(
            "PUT",
            location + ("&" if "?" in location else "?") + "digest=" + digest,
            body=content,
            headers={"Content-Type": "application/octet-stream"},
            timeout=timeout,
        )
        assert done.status == 201, done
        return digest

    def push_manifest(
        self, repository: str, reference: str, config: tuple[str, int], layers: Sequence[tuple[str, int]], headers: dict[str, str] | None = None
    ) -> str:
        """Pushes a manifest of (digest, size) pairs and returns its digest."""
        content = image_manifest(config, layers)
        done = self.registry("PUT", f"/v2/{repository}/manifests/{reference}", body=content, headers={"Content-Type": OCI_MANIFEST, **(headers or {})})
        assert done.status == 201, done
        return digest_of(content)

    def push_image(self, repository: str, tag: str, layers: Sequence[bytes]) -> tuple[str, list[str]]:
        """Layers as bytes; returns the manifest's digest and the layers' digests."""
        config = json.dumps(
            {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": [digest_of(layer) for layer in layers]}, "tag": tag}
        ).encode()
        digests = [self.push_blob(repository, layer) for layer in layers]
        config_digest = self.push_blob(repository, config)
        return self.push_manifest(repository, tag, (config_digest, len(config)), list(zip(digests, map(len, layers)))), digests

    def push_taggable(self, repository: str, content: bytes) -> str:
        """Pushes an untagged manifest with `content` as its config, and returns the digest for put_tag()."""
        config = self.push_blob(repository, content)
        body = image_manifest((config, len(content)), [])
        done = self.registry("PUT", f"/v2/{repository}/manifests/{digest_of(body)}", body=body, headers={"Content-Type": OCI_MANIFEST}, timeout=20)
        assert done.status == 201, done
        return digest_of(body)

    # Build-index: Uber Kraken's tag API.
    def put_tag(self, tag: str, digest: str, timeout: float = 30, headers: dict[str, str] | None = None) -> Answer:
        return request("PUT", self.host, 15004, f"/tags/{tag.replace('/', '%2F')}/digest/{digest}", timeout=timeout, headers=headers)

    def get_tag(self, tag: str, timeout: float = 30) -> Answer:
        return request("GET", self.host, 15004, f"/tags/{tag.replace('/', '%2F')}", timeout=timeout)

    # Origin: Uber Kraken's blob API.
    def origin(self, method: str, target: str, **more: Any) -> Answer:
        return request(method, self.host, 15002, target, **more)

    def status(self) -> Any:
        return request("GET", self.host, 14002, "/status").json()

    def blob_file(self, digest: str) -> str:
        text = digest.split(":")[1]
        return os.path.join(self.folder, "blobs", text[:2], text[2:4], text)

    def has_file(self, digest: str) -> bool:
        return os.path.exists(self.blob_file(digest))


class Agent(Process):
    registry_port = 16000

    def api(self, method: str, target: str, **more: Any) -> Answer:
        return request(method, self.host, 16002, target, **more)
