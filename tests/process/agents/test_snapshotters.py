"""What an agent and `kraken doctor` do for hosts with a proxy snapshotter, or with unused ways to unpack faster."""

import os
from pathlib import Path

import pytest

from tests.support.harness import Production, digest_of
from tests.support.harness.production import UPSTREAM_PORT

pytestmark = pytest.mark.shared
CONFIG = 'version = 3\n[plugins."io.containerd.cri.v1.images".registry]\nconfig_path = "/etc/containerd/certs.d"\n'
PARALLEL = '[plugins."io.containerd.transfer.v1.local"]\nmax_concurrent_unpacks = 4\n'
SOCI = '[plugins."io.containerd.cri.v1.images"]\nsnapshotter = "soci"\n[proxy_plugins.soci]\ntype = "snapshot"\n'
SOCI_MIRROR = '[[resolver.host."docker.io".mirrors]]\nhost = "http://127.0.0.1:16000/v2/kraken--mirror/docker.io"\n'


def test_a_header_selects_the_upstream(cluster: Production, team: str) -> None:
    layer = team.encode()
    cluster.upstream.image(team, [layer])
    for registry, status in {f"{cluster.subnet.prefix}.201:{UPSTREAM_PORT}": 206, "other.test": 404}.items():
        headers = {"Kraken-Registry": registry, "Kraken-Upstream-Only": "true", "Range": "bytes=0-1"}
        assert cluster.agents[0].registry("GET", f"/v2/upstream/app/blobs/{digest_of(layer)}", headers=headers).status == status


def test_doctor_names_bypasses_and_slow_settings(cluster: Production, tmp_path: Path) -> None:
    def doctor(version: str, config: str, soci: str = "", dump: str = CONFIG) -> str:
        files = {
            "usr/bin/containerd": f'#!/bin/sh\n[ $1 = --version ] || exec cat "$0.dump"\necho containerd github.com/containerd/containerd {version} commit\n',
            "usr/bin/containerd.dump": dump + "# more than 16 KB\n" * 1000,
            "etc/containerd/config.toml": CONFIG + config,
            "etc/containerd/certs.d/docker.io/hosts.toml": '[host."http://127.0.0.1:16000"]\n',
            "etc/soci-snapshotter-grpc/config.toml": soci,
        }
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
            (tmp_path / name).chmod(0o755)
        output = cluster.run("doctor", "--config", cluster.agents[0].config, "--root", str(tmp_path)).stdout
        return "\n".join(line for line in output.splitlines() if " containerd " in line)

    (only,) = doctor("1.6.20~ds1", "").splitlines()
    assert "uses the agent" in only
    (differing,) = doctor("1.6.20~ds1", "", dump=CONFIG.replace("/etc/containerd/certs.d", "")).splitlines()
    assert "BAD" in differing and 'shows config_path = ""' in differing
    (leftover,) = doctor("1.6.20~ds1", '[plugins."io.containerd.grpc.v1.cri".registry]\n').splitlines()
    assert "only some versions" in leftover
    socket = tmp_path / "run/containerd/containerd.sock"
    socket.parent.mkdir(parents=True)
    socket.touch()
    os.utime(socket, (0, 0))
    (stale,) = doctor("1.6.20~ds1", "").splitlines()
    assert "restart containerd" in stale
    socket.unlink()
    slow = doctor("v2.2.3", "")
    assert "igzip" in slow and "set max_concurrent_unpacks" in slow
    (tmp_path / "usr/bin/igzip").touch()
    assert doctor("v2.2.3", PARALLEL) == only
    assert "keeps files that a layer deletes" in doctor("v2.2.1", PARALLEL)

    assert doctor("v2.2.3", SOCI, SOCI_MIRROR) == only
    for settings, cause in {"": "does not name it", SOCI_MIRROR + "[pull_modes.parallel_pull_unpack]\nenable = true\n": "parallel pull mode"}.items():
        bypassed = doctor("v2.2.3", SOCI, settings)
        assert cause in bypassed and "uses the agent" not in bypassed
