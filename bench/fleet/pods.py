"""A host on which containerd starts pods, asked through CRI as by kubelet."""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

from bench.fleet.containerd import call_cri
from tests.deploy.images import write_image
from tests.deploy.sandbox import Sandbox
from tests.support.harness import wait_for
from tests.support.harness.peers import field

CONFIG = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
"""
HOST_NETWORK = bytes([1 << 3, 2])  # NamespaceOption.network = NODE
OWN_PROCESSES = bytes([2 << 3, 1])  # NamespaceOption.pid = CONTAINER


class PodHost(Sandbox):
    def __init__(self, kraken: str) -> None:
        super().__init__(str(Path(kraken).resolve()))
        self.socket = Path(f"/proc/{self.init}/root/run/containerd/containerd.sock")
        self.pause = write_image(self.directory / "pause", ["/bin/busybox", "sleep", "86400"])
        self.pod_config = field(1, field(1, b"pod") + field(2, b"1") + field(3, b"default")) + field(3, bytes(self.directory)) + field(8, field(2, field(1, HOST_NETWORK)))
        self.pod = b""  # the field with its ID
        self.write("/etc/containerd/config.toml", CONFIG)

    def check(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, done.stdout
        return str(done.stdout)

    def call(self, method: str, message: bytes) -> bytes:
        response = call_cri(self.socket, method, message)
        assert response is not None, f"{method} failed: {(self.directory / 'containerd.out').read_text(encoding='utf-8')[-1000:]}"
        return response

    @contextlib.contextmanager
    def fresh_runtime(self, variables: str) -> Iterator[None]:
        """containerd with those environment variables, an empty store, and a pod without containers."""
        self.check(f"{variables} setsid containerd </dev/null &>containerd.out & echo $! >containerd.pid")
        wait_for(lambda: call_cri(self.socket, "ImageService/ListImages", b"") is not None, 60, "containerd responds")
        self.check(f"tar -C {self.pause} -c . | ctr -n k8s.io images import --base-name localhost/pause --index-name localhost/pause:1 -")
        wait_for(lambda: b"localhost/pause:1" in self.call("ImageService/ListImages", b""), 60, "CRI has the pause image")
        self.pod = self.call("RuntimeService/RunPodSandbox", field(1, self.pod_config))
        yield
        self.call("RuntimeService/RemovePodSandbox", self.pod)
        self.check("kill $(cat containerd.pid); tail -s 0.05 --pid $(cat containerd.pid) -f /dev/null; rm -rf /var/lib/containerd output")

    def seconds_until_ready(self, image: str) -> float:
        """From the pull until the container prints `ready`."""
        spec, output, began = field(1, image.encode()), self.directory / "output", time.monotonic()
        self.call("ImageService/PullImage", field(1, spec))
        config = field(1, field(1, b"app")) + field(2, spec) + field(11, output.name.encode()) + field(15, field(2, field(3, HOST_NETWORK + OWN_PROCESSES)))
        self.call("RuntimeService/StartContainer", self.call("RuntimeService/CreateContainer", self.pod + field(2, config) + field(3, self.pod_config)))
        wait_for(lambda: output.exists() and output.stat().st_size, 60, "the container's output", 0.005)
        seconds = time.monotonic() - began
        assert output.read_text(encoding="utf-8").endswith(" ready\n"), output.read_text(encoding="utf-8")
        return seconds
