"""The cross-built packages, under qemu-user."""

import subprocess

import pytest

from tests.support.harness import ROOT, Production, random_bytes, write_layout
from tests.support.harness.pulls import check_pull

pytestmark = [pytest.mark.long, pytest.mark.alone, pytest.mark.timeout(3600)]


class Emulated(Production):
    """qemu-user lacks sock_diag, so an agent cannot tell root from other accounts."""

    client_shim = ""  # it is built for this machine

    def agent_section(self, agent):
        return f"{super().agent_section(agent)}  trusted_networks: [127.0.0.0/8]\n"


def output(*command):
    return subprocess.check_output(command, text=True).strip()


def test_arm64_and_amd64_hosts_exchange_images(kraken, build, tmp_path):
    output(ROOT / "scripts/package", "--arm64", "--build", build, "--to", tmp_path)
    (deb,), (rpm,) = tmp_path.glob("arm64/kraken_*.deb"), tmp_path.glob("arm64/*.rpm")
    (image,) = set(tmp_path.glob("*.oci")) - set(tmp_path.glob("*-amd64.oci"))
    assert output("dpkg-deb", "--field", deb, "Architecture") == "arm64"
    assert output("rpm", "--query", "--queryformat", "%{ARCH}", "--package", rpm) == "aarch64"
    for platform in ("amd64", "arm64"):
        output("skopeo", "--override-arch", platform, "copy", f"oci:{image}", f"dir:{tmp_path / platform}-image")
        layer = max((tmp_path / f"{platform}-image").iterdir(), key=lambda path: path.stat().st_size)
        output("tar", "--extract", f"--one-top-level={tmp_path / platform}-root", "--file", layer)
    assert output(tmp_path / "amd64-root/usr/bin/kraken", "version") == output(kraken, "version")
    output("dpkg-deb", "--extract", deb, tmp_path / "deb")

    # Two nodes, so that every commit needs the emulated one. Without a limit, a native node is done before an emulated peer has connected.
    limit = "scheduler: {conn: {bandwidth: {enable: true, ingress_bits_per_sec: 40000000, egress_bits_per_sec: 1000000000}}}\n"
    with Emulated(kraken, nodes=2, agents=2, agent_yaml=limit) as cluster:
        for process, installation in ((cluster.nodes[1], "deb"), (cluster.agents[1], "arm64-root")):
            process.prefix = ["qemu-aarch64", "-cpu", "neoverse-n1", "-L", f"{tmp_path}/arm64-root"]
            process.binary = f"{tmp_path}/{installation}/usr/bin/kraken"
        cluster.start()
        for index, node in enumerate(cluster.nodes):
            layers = [random_bytes(24 << 20, index)]
            manifest = write_layout(f"{tmp_path}/pushed{index}", layers)
            pushed = cluster.run("push", f"{tmp_path}/pushed{index}", f"{node.host}:5000/public/app:v{index}")
            assert pushed.returncode == 0, pushed.stdout
            for process in (cluster.nodes[1 - index], cluster.agents[1 - index], cluster.agents[index]):
                check_pull(process, "public/app", f"v{index}", manifest, layers)
            assert cluster.agents[index].metric("kr_p2p_received_bytes_total", **{"from": "peer"}) > 0
