"""Empty Debian hosts with systemd and sshd. The user `deploy` has sudo; `guest` does not. All mount /mnt/shared."""

import shlex
import sys

from tests.deploy.packaging.empty_root import Packages, debian_root
from tests.support.harness.released import LATEST, released_binary

# What the packages' maintainer scripts and an administrator would have done.
PREPARE = """
cp /etc/pam.d/common-* base/etc/pam.d/
sed -i /pam_systemd/d base/etc/pam.d/common-*
cp /usr/share/openssh/sshd_config base/etc/ssh/
for key in id base/etc/ssh/ssh_host_ed25519_key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
chroot base sh -ec 'pwconv; ln -s mawk /usr/bin/awk; useradd -r sshd; for user in deploy guest; do useradd -m -s /bin/bash -p "*" $user; done'
for user in deploy guest; do install -D -m 644 id.pub base/home/$user/.ssh/authorized_keys; done
echo 'deploy ALL=(ALL) NOPASSWD: ALL' >base/etc/sudoers.d/deploy
systemctl --quiet --root "$PWD/base" enable ssh systemd-networkd
echo "10.88.0.*,fd88::* $(cat base/etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
printf '%s\\n' 'User deploy' "IdentityFile $PWD/id" 'BatchMode yes' 'UpdateHostKeys no' 'KexAlgorithms curve25519-sha256' >/etc/ssh/ssh_config
"""
BOOT = """
mkdir -p shared $name/{upper,work,root}
mount -t overlay -o lowerdir=base,upperdir=$name/upper,workdir=$name/work,volatile overlay $name/root
printf '%032x\\n' $number >$name/root/etc/machine-id
printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n' $name >$name/root/etc/hosts
printf '[Match]\\nName=host0\\n[Network]\\nAddress=%s\\nLinkLocalAddressing=no\\n' $address >$name/root/etc/systemd/network/10-lan.network
for hierarchy in /sys/fs/cgroup/{.,systemd,unified}; do
  if [ -e $hierarchy/cgroup.procs ]; then mkdir $hierarchy/$name && echo $$ >$hierarchy/$name/cgroup.procs; fi
done
exec systemd-nspawn --directory $name/root --machine $name --register=no --keep-unit --bind $PWD/shared:/mnt/shared --network-bridge=lan --boot
"""


class Host(str):
    """Its address."""

    def __new__(cls, sandbox, number, name=None, ipv6=False):
        host = super().__new__(cls, f"fd88::{number}" if ipv6 else f"10.88.0.{number}")
        host.sandbox, host.number, host.name = sandbox, number, name or f"host{number}"
        host.init = f"$(pgrep --parent $(cat {host.name}.pid))"
        sandbox.start(host.name, f"name={host.name} number={number} address={host}/{64 if ipv6 else 24}; source boot.sh")
        return host

    def run(self, script, **options):
        return self.sandbox.run(f"ssh {self} {shlex.quote('set -eo pipefail; ' + script)}", **options)

    def main_pid(self, role="node"):
        return int(self.run(f"systemctl show -P MainPID kraken-{role}"))

    def crash(self):
        self.sandbox.run(f"kill -KILL {self.init}")

    def destroy(self):
        """Another host can then take its address."""
        self.crash()
        self.sandbox.wait(f"! ip link show vb-{self.name}")
        self.sandbox.run("ip neighbour flush dev lan")


def boot(sandbox, deb, count, ipv6=False):
    """With `ipv6`, the hosts have no IPv4 address besides loopback."""
    if ipv6:
        sandbox.add_ipv6()
    sandbox.run(f"unshare --mount {sys.executable} -B -m tests.deploy.hosts $PWD/base {deb}")
    sandbox.run(PREPARE)
    sandbox.write("boot.sh", BOOT)
    sandbox.environment["PACKAGE_DIR"] = deb.parent
    hosts = [Host(sandbox, 11 + i, ipv6=ipv6) for i in range(count)]
    for host in hosts:
        sandbox.wait(f"ssh {host} systemctl is-active multi-user.target")
    return hosts


def add_released_package(sandbox, deb):
    """Today's package with the binary of 0.7.0."""
    sandbox.run(f"""mkdir dist; cp {deb} dist; dpkg-deb -R {deb} old
        mv {released_binary(str(sandbox.directory))} old/usr/bin/kraken
        patchelf --set-rpath '$ORIGIN/../lib/kraken' old/usr/bin/kraken
        sed -i 's/^Version: .*/Version: 0.7.0+git1.{LATEST}/' old/DEBIAN/control
        dpkg-deb -Zgzip -z1 -b old dist""")
    sandbox.environment["PACKAGE_DIR"] = "dist"


def write_env(sandbox, nodes, agents=(), **more):
    """Fills in the template."""
    values = {f"CLUSTER_NODE_{i + 1}": node for i, node in enumerate(nodes)} | {"AGENT_HOSTS": " ".join(agents)} | more
    template = (sandbox.directory / ".env.template").read_text().replace("\nCLUSTER_NODE_", "\n#CLUSTER_NODE_")
    sandbox.write(".env", template + "".join(f'{name}="{value}"\n' for name, value in values.items()))


if __name__ == "__main__":
    installed = Packages()
    debian_root(sys.argv[1], installed, ["apt", "systemd", "dbus", "openssh-server", "sudo", "iproute2", "mawk", "curl", *installed.depends_of(sys.argv[2])])
