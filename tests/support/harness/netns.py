"""Hosts in separate network namespaces, connected by a bridge. Needs root and iproute2."""

import os
import shutil
import subprocess
from typing import Self

from tests.support.harness.prerequisites import require


def ip(*words: str) -> None:
    subprocess.run(["ip", *words], check=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class Place:
    def __init__(self, name: str, link: str, address: str) -> None:
        self.name, self.link, self.address = name, link, address
        self.prefix = ["ip", "netns", "exec", name]  # of a command; the process keeps its number

    def become_host(self, etc: str, hostname: str, hosts: str) -> None:
        """Its commands see this host name, and `etc` as /etc: a new folder with what a program needs, and `hosts` as /etc/hosts."""
        os.makedirs(etc)
        for name in ("group", "ld.so.cache", "nsswitch.conf", "passwd"):
            if os.path.exists(f"/etc/{name}"):
                shutil.copy(f"/etc/{name}", etc)
        with open(f"{etc}/hosts", "w", encoding="utf-8") as file:
            file.write(hosts)
        self.prefix += ["unshare", "--mount", "--uts", "sh", "-c", 'mount --bind "$0" /etc && hostname "$1" && shift && exec "$@"', etc, hostname]


class Network:
    @staticmethod
    def missing() -> str:
        """The reason why network namespaces are unavailable, or ""."""
        if os.geteuid() != 0:
            return "network namespaces need root"
        if not shutil.which("ip"):
            return "network namespaces need iproute2"
        probe = subprocess.run(["ip", "netns", "add", f"kb{os.getpid()}probe"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        subprocess.run(["ip", "netns", "del", f"kb{os.getpid()}probe"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        return "" if probe.returncode == 0 else f"no network namespaces here: {probe.stdout.strip()}"

    def __init__(self, count: int) -> None:
        number = os.getpid()
        self.bridge = f"kb{number % 10**8}"
        net = f"10.213.{number % 256}"
        self.places = [Place(f"kb{number}n{i}", f"kb{number % 10**7}v{i}", f"{net}.{i + 1}") for i in range(count)]
        self.net = net

    def __enter__(self) -> Self:
        reason = self.missing()
        require(not reason, reason)
        try:
            ip("link", "add", self.bridge, "type", "bridge")
            ip("addr", "add", f"{self.net}.254/24", "dev", self.bridge)
            ip("link", "set", self.bridge, "up")
            for place in self.places:
                ip("netns", "add", place.name)
                ip("link", "add", place.link, "type", "veth", "peer", "name", "eth0", "netns", place.name)
                ip("link", "set", place.link, "master", self.bridge, "up")
                ip("-n", place.name, "addr", "add", f"{place.address}/24", "dev", "eth0")
                ip("-n", place.name, "link", "set", "eth0", "up")
                ip("-n", place.name, "link", "set", "lo", "up")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for words in (
            [["link", "del", place.link] for place in self.places] + [["netns", "del", place.name] for place in self.places] + [["link", "del", self.bridge]]
        ):
            subprocess.run(["ip", *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
