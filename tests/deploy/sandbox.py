"""A disposable machine for init systems and container runtimes."""

import contextlib
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests.support.harness import ROOT, SLACK, require, wait_for
from tests.support.harness.released import unpack

ADDRESS, IPV6_ADDRESS = "10.88.0.1", "fd88::1"
NAMESPACES = ["--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup"]
# Process 1. It exits when the test's process closes its input, and the kernel then ends all others.
INIT = f"""
hostname sandbox
mkdir -p .lib/dpkg .logs .etc .etc-work
mount --bind -o ro /var/lib/dpkg .lib/dpkg
mount --rbind .lib /var/lib
mount --bind .logs /var/log
for directory in /run /root/.ssh; do [ ! -d $directory ] || mount -t tmpfs -o mode=755 tmpfs $directory; done
mount -t overlay -o lowerdir=/etc,upperdir=.etc,workdir=.etc-work overlay /etc
rm -rf /etc/{{hosts,resolv.conf,machine-id,kraken,docker,containerd}}
printf '127.0.0.1 localhost\\n{ADDRESS} sandbox\\n' >/etc/hosts
echo nameserver {ADDRESS} >/etc/resolv.conf
printf '%032x\\n' 1 >/etc/machine-id
hierarchies=$(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,FS-OPTIONS)
umount --recursive /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while read -r target type options; do mount --mkdir -t $type -o $options cgroup $target; done <<<"$hierarchies"
for shared in /proc/sys/{{kernel,vm,fs}}; do mount --bind -o ro $shared $shared; done
mount --make-rshared /
ip link set lo up
ip link add lan address 02:00:00:00:00:01 up type bridge
ip address add {ADDRESS}/24 dev lan
echo ready
cat
exit
"""


def own_cgroups():
    mounts = [line.split() for line in Path("/proc/self/mounts").read_text().splitlines()]
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        for _, target, kind, options, *_ in mounts:
            if (kind == "cgroup" and controllers.split(",")[0] in options.split(",")) or (kind == "cgroup2" and not controllers):
                yield Path(target + path)


def remove_cgroup(group):
    with contextlib.suppress(OSError):  # still busy
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)
    return not group.exists()


class Sandbox(contextlib.ExitStack):
    """Has its own processes, /etc, /run and /var/lib, a bridge without an uplink, and cgroups below the caller's.

    Commands are Bash, and start in `directory`, which begins as a copy of examples/distributed."""

    def __init__(self, kraken):
        super().__init__()
        require(os.geteuid() == 0, "namespaces and cgroups require root")
        self.directory = Path(tempfile.mkdtemp(prefix="kraken-"))
        self.callback(shutil.rmtree, self.directory)
        self.path = [Path(kraken).parent, "/usr/sbin", "/usr/bin"]
        self.environment = {"HOME": self.directory, "KRAKEN": kraken, "PYTHONPATH": ROOT, "TMPDIR": "/run"}
        self.environment["CACHE_RESERVE"] = "64MB"  # whatever share of this machine's disk is free
        self.groups = [parent / self.directory.name for parent in own_cgroups()]
        try:
            self._boot()
        except BaseException:
            self.close()
            raise

    def _boot(self):
        shutil.copytree(ROOT / "examples/distributed", self.directory, dirs_exist_ok=True, ignore=shutil.ignore_patterns(".env", "state", "pki", "deploy"))
        for group in self.groups:
            group.mkdir()
            self.callback(wait_for, lambda group=group: remove_cgroup(group), 60, f"{group} is empty")
            if (group / "cpu.shares").exists():  # by default, all its hosts together would get the share of one thread
                (group / "cpu.shares").write_text(str(int(8 * 1024 / 1.25 ** os.nice(0))))
            for limit in (group / "cpuset.cpus", group / "cpuset.mems"):
                if limit.exists():
                    limit.write_text((group.parent / limit.name).read_text())
        command = self._in_cgroups("unshare", *NAMESPACES, "--fork", "--kill-child", "--mount-proc", "bash", "-ec", INIT)
        process = self.enter_context(subprocess.Popen(command, cwd=self.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert process.stdout.readline() == b"ready\n"
        self.init = subprocess.check_output(["pgrep", "--parent", str(process.pid)], text=True).strip()

    def __exit__(self, *error):
        for log in sorted(self.directory.glob("*.log")):  # pytest shows this after a failure
            print(f"---- {log.name}\n{log.read_text(errors='replace')[-1500:]}")
        return super().__exit__(*error)

    def _in_cgroups(self, *command):
        return ["sh", "-ec", "".join(f"echo $$ >{shlex.quote(str(group))}/cgroup.procs; " for group in self.groups) + 'exec "$@"', "sh", *command]

    def attempt(self, script, timeout=900):
        variables = [f"{name}={value}" for name, value in {**self.environment, "PATH": ":".join(map(str, self.path))}.items()]
        command = self._in_cgroups("nsenter", "--target", self.init, *NAMESPACES, "env", "-i", "-C", self.directory, *variables,
                                   "timeout", str(timeout * SLACK), "bash", "-eo", "pipefail", "-c", script)
        # Not subprocess.run, which kills nsenter when interrupted: its unreaped child would keep the sandbox from ending.
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)
        output, _ = process.communicate()
        return subprocess.CompletedProcess(script, process.returncode, output)

    def run(self, script, code=0, timeout=400):
        """Returns both output streams."""
        started = time.monotonic()
        result = self.attempt(script, timeout)
        print(f"$ {script}\n{result.stdout[-5000:]}[exit {result.returncode}, {time.monotonic() - started:.1f} s]", flush=True)
        assert result.returncode == code, result.stdout
        return result.stdout

    def wait(self, script, seconds=180):
        """Repeats the script until it succeeds."""
        return self.run(f"trap 'cat /run/$$' EXIT; until bash -ec {shlex.quote(script)} &>/run/$$; do sleep 1; done", timeout=seconds)

    def start(self, name, script):
        """Starts a process group in the background. Writes NAME.pid and NAME.log."""
        self.run(f"setsid bash -ec {shlex.quote(script)} </dev/null &>{name}.log & echo $! >{name}.pid")

    def add_ipv6(self):
        self.run(f"ip address add {IPV6_ADDRESS}/64 dev lan nodad")

    def add_archive(self, release):
        """Unpacks a release's data into `archive`."""
        (self.directory / "archive").mkdir()
        unpack(str(self.directory / "archive"), release)

    def check_archive(self, host, ca, password_file):
        self.run(f"{sys.executable} -B -m tests.deploy.acknowledged {host} {ca} {password_file}")

    def write(self, path, text):
        target = Path(f"/proc/{self.init}/root{self.directory / path}")
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(text)
