"""Debian's containerd as the client, asked through CRI as by kubelet: only then does it unpack while it downloads."""

import contextlib
import gzip
import io
import json
import os
import subprocess
import tarfile
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from bench.fleet.image import REPOSITORY
from tests.harness import OCI_MANIFEST, Node, digest_of, require_program, wait_for

FILE_BYTES = 64 << 10


def archive(compressed_bytes: int) -> bytes:
    """Parts of a program, which gzip shrinks to about a third."""
    program, out, directory = Path(require_program("containerd")).read_bytes(), io.BytesIO(), os.urandom(8).hex()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for offset in range(0, 3 * compressed_bytes, FILE_BYTES):
            entry, first = tarfile.TarInfo(f"{directory}/{offset}"), offset % (len(program) - FILE_BYTES)
            entry.size = min(FILE_BYTES, 3 * compressed_bytes - offset)
            tar.addfile(entry, io.BytesIO(program[first : first + entry.size]))
    return out.getvalue()


def push(registries: Sequence[Node], tag: str, sizes: Sequence[int]) -> None:
    archives = [archive(size) for size in sizes]
    config = {"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": list(map(digest_of, archives))}}
    blobs = [("config.v1+json", json.dumps(config).encode()), *(("layer.v1.tar+gzip", gzip.compress(one, 4)) for one in archives)]
    for registry in registries:
        parts = [{"mediaType": f"application/vnd.oci.image.{kind}", "size": len(blob), "digest": registry.push_blob(REPOSITORY, blob)} for kind, blob in blobs]
        manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": parts[0], "layers": parts[1:]})
        assert registry.registry("PUT", f"/v2/{REPOSITORY}/manifests/{tag}", body=manifest.encode(), headers={"Content-Type": OCI_MANIFEST}).status == 201


@contextlib.contextmanager
def running(registry: str) -> Iterator[Callable[[str], None]]:
    """With an empty store. Yields a function that pulls a tag from that address."""

    def call(method: str, message: bytes) -> bool:
        options = ["-si", "--noproxy", "*", "--http2-prior-knowledge", "--unix-socket", f"{root}/socket", "-H", "content-type: application/grpc"]
        command = ["curl", *options, "--data-binary", "@-", f"http://localhost/runtime.v1.ImageService/{method}"]
        return b"grpc-status: 0" in subprocess.run(command, input=len(message).to_bytes(5) + message, capture_output=True, check=False).stdout

    def pull(tag: str) -> None:
        name = f"bench.invalid/{REPOSITORY}:{tag}".encode()
        assert call("PullImage", bytes([10, len(name) + 2, 10, len(name)]) + name), "containerd could not pull the image"

    with tempfile.TemporaryDirectory() as root:
        Path(root, "bench.invalid").mkdir()
        Path(root, "bench.invalid/hosts.toml").write_text(f'server = "http://{registry}"\n[host."http://{registry}"]\n', encoding="ascii")
        settings = f"""version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt"]
            [plugins."io.containerd.grpc.v1.cri"]
            registry.config_path = "{root}"
            cni.conf_dir = "{root}/cni"
            """
        Path(root, "config").write_text(settings, encoding="ascii")
        paths = [f"--{option}={root}/{name}" for option, name in {"config": "config", "root": "data", "state": "state", "address": "socket"}.items()]
        with subprocess.Popen([require_program("containerd"), *paths], stderr=subprocess.DEVNULL) as process:
            try:
                wait_for(lambda: call("ListImages", b""), 60, "containerd responds")
                yield pull
            finally:
                process.terminate()
