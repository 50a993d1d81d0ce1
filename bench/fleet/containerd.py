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
from tests.support.harness import OCI_MANIFEST, Node, digest_of, require_program, wait_for
from tests.support.harness.peers import field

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
    push_blobs(registries, tag, blobs)


def push_blobs(registries: Sequence[Node], tag: str, blobs: Sequence[tuple[str, bytes]]) -> None:
    """The configuration and then the layers, each with the end of its media type."""
    for registry in registries:
        parts = [{"mediaType": f"application/vnd.oci.image.{kind}", "size": len(blob), "digest": registry.push_blob(REPOSITORY, blob)} for kind, blob in blobs]
        manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": parts[0], "layers": parts[1:]})
        assert registry.registry("PUT", f"/v2/{REPOSITORY}/manifests/{tag}", body=manifest.encode(), headers={"Content-Type": OCI_MANIFEST}).status == 201


def call_cri(socket: Path, method: str, message: bytes) -> bytes | None:
    """Returns the response, or None if the call failed."""
    options = ["-s", "-D", "/dev/stderr", "--noproxy", "*", "--http2-prior-knowledge", "--unix-socket", str(socket), "-H", "content-type: application/grpc"]
    command = ["curl", *options, "--data-binary", "@-", f"http://localhost/runtime.v1.{method}"]
    done = subprocess.run(command, input=len(message).to_bytes(5) + message, capture_output=True, check=False)
    return done.stdout[5:] if b"grpc-status: 0" in done.stderr else None


@contextlib.contextmanager
def running(registry: str) -> Iterator[Callable[[str], None]]:
    """Yields a function that pulls a tag from that address."""

    def pull_tag(tag: str) -> None:
        assert pull(f"bench.invalid/{REPOSITORY}:{tag}", "", ""), "containerd could not pull the image"

    with serving(require_program("containerd"), "bench.invalid", f"http://{registry}", f"http://{registry}") as pull:
        yield pull_tag


@contextlib.contextmanager
def serving(program: str, registry: str, mirror: str, server: str) -> Iterator[Callable[[str, str, str], bool]]:
    """With an empty store. Yields a function that pulls an image with a user's password."""

    def call(method: str, message: bytes) -> bool:
        return call_cri(Path(root, "socket"), f"ImageService/{method}", message) is not None

    def pull(image: str, user: str, password: str) -> bool:
        secret = field(2, field(1, user.encode()) + field(2, password.encode())) if user else b""
        return call("PullImage", field(1, field(1, image.encode())) + secret)

    with tempfile.TemporaryDirectory() as root:
        Path(root, registry).mkdir()
        Path(root, registry, "hosts.toml").write_text(f'server = "{server}"\n[host."{mirror}"]\n', encoding="ascii")
        settings = f"""version = 2
            disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.nri.v1.nri"]
            [plugins."io.containerd.grpc.v1.cri"]
            registry.config_path = "{root}"
            cni.conf_dir = "{root}/cni"
            """
        Path(root, "config").write_text(settings, encoding="ascii")
        paths = [f"--{option}={root}/{name}" for option, name in {"config": "config", "root": "data", "state": "state", "address": "socket"}.items()]
        with subprocess.Popen([program, *paths], stderr=subprocess.DEVNULL) as process:
            try:
                wait_for(lambda: call("ListImages", b""), 60, "containerd responds")
                yield pull
            finally:
                process.terminate()
