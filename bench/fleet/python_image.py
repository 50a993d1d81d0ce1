"""A service's image, made of this machine's Debian packages: a base system, Python, and NumPy with pandas."""

import gzip
import io
import json
import os
import subprocess
import tarfile
from collections.abc import Iterable, Sequence
from pathlib import Path

from bench.fleet.containerd import push_blobs
from tests.support.harness import Node, digest_of, require

LAYERS = (("bash", "coreutils", "apt", "util-linux", "tzdata"), ("python3",), ("python3-pandas",))
PROGRAM = "import numpy, pandas, time; pandas.DataFrame(numpy.ones(3)).sum(); print('ready', flush=True); time.sleep(600)"
LEFT_OUT = ("/usr/share/doc/", "/usr/share/man/", "/usr/share/locale/", "/etc/")


def with_dependencies(packages: Iterable[str]) -> set[str]:
    others = [f"--no-{kind}" for kind in ("recommends", "suggests", "conflicts", "breaks", "replaces", "enhances")]
    listed = subprocess.check_output(["apt-cache", "depends", "--recurse", "--installed", *others, *packages], text=True).splitlines()
    states = subprocess.check_output(["dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Package}\n"], text=True).splitlines()
    installed = {line.split()[1] for line in states if line.startswith("installed ")}
    require(installed >= set(packages), f"install {' '.join(packages)}")
    return installed.intersection(listed)


def files_of(packages: Iterable[str]) -> set[Path]:
    """With Python's compiled files."""
    lines = subprocess.check_output(["dpkg", "--listfiles", *packages], text=True).splitlines()
    paths = {Path(line).parent.resolve() / Path(line).name for line in lines if line.startswith("/") and not line.startswith(LEFT_OUT)}
    paths = {path for path in paths if path.is_symlink() or path.is_file()}
    # A compiler that was installed by hand may have pointed a library's link at its own, newer file.
    paths |= {target for path in paths if ".so." in path.name and (target := path.resolve()).parent == path.parent and target.is_file()}
    return paths | {compiled for path in paths if path.suffix == ".py" for compiled in path.parent.glob(f"__pycache__/{path.stem}.*.pyc")}


def archive(paths: Iterable[Path]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for path in sorted(paths):
            tar.add(path, recursive=False)
    return out.getvalue()


class PythonImage:
    def __init__(self) -> None:
        self.layers: list[bytes] = []
        self.diff_ids: list[str] = []
        self.unpacked_bytes = 0
        earlier: set[str] = set()
        for wanted in LAYERS:
            packages = with_dependencies(wanted) - earlier
            earlier |= packages
            tar = archive(files_of(packages))
            self.layers.append(gzip.compress(tar, 6))
            self.diff_ids.append(digest_of(tar))
            self.unpacked_bytes += len(tar)
        self.size = sum(map(len, self.layers))

    def push(self, registries: Sequence[Node], tag: str) -> None:
        """Each push has new digests, by the time in the gzip headers, so that no agent has its layers."""
        libraries = ":".join(str(path) for name in ("blas", "lapack") for path in Path("/usr/lib").glob(f"*/{name}"))
        settings = {"Cmd": ["/usr/bin/python3", "-c", PROGRAM], "Env": [f"LD_LIBRARY_PATH={libraries}", "OPENBLAS_NUM_THREADS=1"]}
        config = {"architecture": "amd64", "os": "linux", "config": settings, "rootfs": {"type": "layers", "diff_ids": self.diff_ids}}
        blobs = [("config.v1+json", json.dumps(config).encode()), *(("layer.v1.tar+gzip", layer[:4] + os.urandom(4) + layer[8:]) for layer in self.layers)]
        push_blobs(registries, tag, blobs)
