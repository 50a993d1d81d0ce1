"""The packages on hosts other than Debian 12."""

import subprocess
import sys

import pytest

from tests.deploy import conda
from tests.deploy.hosts import boot, write_env
from tests.deploy.images import hello_image
from tests.support.harness import ROOT
from tests.support.harness.upstream import certificate

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]


@pytest.mark.needs("rpm", "busybox")
def test_the_rpm_runs_on_glibc_2_34_and_finds_red_hats_cas(sandbox, build):
    prefix = conda.install("sysroot_linux-64=2.34").parent
    hello_image(sandbox.directory / "root/image")
    pem = certificate(str(sandbox.directory), "upstream", "127.0.0.9", days=2)
    serve = f"from tests.support.harness.upstream import *; Upstream('127.0.0.9', 443, '{pem}').image('v1', [b'layer']); time.sleep(600)"
    sandbox.start("upstream", f'{sys.executable} -B -c "{serve}"')
    sandbox.write("root/node.yaml", "raft: {shards: 2}\nregistry: {mirrors: [127.0.0.9]}")
    sandbox.run(f"""{ROOT}/scripts/package rpm --build {build} --to .
        rpm --root $PWD/root --install --nodeps --noscripts kraken-*.rpm
        cd root; mkdir -p lib64 proc dev tmp; mount -t proc proc proc; mount --bind /dev dev
        cp {prefix}/*/sysroot/lib64/{{ld-linux*,libc.so.6,libdl.so.2,libm.so.6,libpthread.so.0}} lib64
        install -D {pem}.crt etc/pki/tls/certs/ca-bundle.crt
        test -e usr/share/kraken/helm/Chart.yaml -a -e usr/share/kraken/distributed/compose.yaml""")
    assert "version 2.34" in sandbox.run("chroot root /lib64/libc.so.6")
    sandbox.start("node", "chroot root kraken node --config /node.yaml")
    for line in ("health --local --wait 60", "cert init --dir /pki", "push /image 127.0.0.1:15000/app:v1", "pull 127.0.0.1:15000/app:v1 /pulled"):
        sandbox.run(f"chroot root kraken {line}")
    sandbox.run("diff -r root/{image,pulled}/blobs; kraken pull 127.0.0.1:15000/ns--127.0.0.9/app:v1 mirrored")


@pytest.mark.needs("systemd-nspawn", "sshd", "sudo")
def test_both_installers_work_without_apt(sandbox, deb):
    node, agent = boot(sandbox, deb, 2)
    for host in (node, agent):
        host.run("sudo rm /usr/bin/{apt,dpkg}*")
    write_env(sandbox, [node], CACHE_SIZE="3GB")
    assert "[1/" in sandbox.run("./scripts/production_deploy.sh")
    assert "[1/" not in sandbox.run("./scripts/production_deploy.sh")
    node.run("sudo rm /etc/kraken/.package")  # as for an upgrade
    assert "origin0: install" in sandbox.run("./scripts/production_deploy.sh")
    fetch, token = f"curl -fsSk https://{node}:5000/install", node.run("sudo kraken cert token --agents 2>/dev/null").strip()
    on_arm64 = "uname() { echo aarch64; }; export -f uname"
    agent.run(f"{on_arm64}; ({fetch} | KRAKEN_TOKEN={token} bash 2>&1 || true) | grep 'not for arm64; set KRAKEN_PACKAGE'; test ! -e /usr/bin/kraken")
    agent.run(f"curl -fsSk https://{node}:5000/install/package -o own.deb; {fetch} | KRAKEN_TOKEN={token} KRAKEN_PACKAGE=own.deb bash; grep 3GB /etc/kraken/agent.yaml")
    sandbox.wait(f"./test/e2e_test.sh | grep '^ok.*pull from {agent}:16000'")
    agent.run(f"{fetch} | bash -s -- --uninstall; test ! -e /usr/bin/kraken -a ! -e /usr/lib/kraken")


@pytest.mark.needs("debootstrap")
def test_the_debian_package_installs_on_debian_13(sandbox, deb):
    subprocess.run(["unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd-standalone-sysusers", "trixie", sandbox.directory / "root"], check=True)
    sandbox.run(f"mount -t proc proc root/proc; mount --bind /dev root/dev; cp -r {ROOT}/scripts root; cp {deb} root/kraken.deb")
    assert "pulled it again" in sandbox.run("grep ^13 root/etc/debian_version; chroot root /scripts/install --package /kraken.deb")
