"""Exclusive loopback subnets, so that concurrent clusters can all use the default ports."""

import contextlib
import fcntl
import os
import random
import re
import sys
import tempfile
from typing import Protocol


class Subnet(Protocol):
    prefix: str

    def close(self) -> None: ...


def client_address(host: str) -> str | None:
    """The address from which tests connect to `host`: .254 of its loopback subnet. None, the kernel's choice, for other hosts.

    The kernel would choose 127.0.0.1, which nodes exempt from client certificates.
    """
    subnet = re.fullmatch(r"(127\.[1-9]\d*\.\d+)\.\d+", host)
    return f"{subnet[1]}.254" if subnet else None


def prefixes_with_listeners() -> set[str]:
    """The /24 prefixes of all listening IPv4 sockets in this network namespace."""
    with open("/proc/net/tcp", encoding="ascii") as file:
        rows = [line.split() for line in file.readlines()[1:]]
    addresses = (int(row[1].split(":")[0], 16).to_bytes(4, sys.byteorder) for row in rows if row[3] == "0A")
    return {".".join(map(str, address[:3])) for address in addresses}


class LockedSubnet:
    """Locks a 127.x.y.0/24 until close() or process exit. Avoids subnets with listeners, since a server can outlive its lock."""

    def __init__(self) -> None:
        folder = os.path.join(tempfile.gettempdir(), "kraken-test-subnets")
        os.makedirs(folder, exist_ok=True)
        choices = [(x, y) for x in range(64, 128) for y in range(1, 255)]
        random.shuffle(choices)
        for x, y in choices:
            self.file = open(os.path.join(folder, f"{x}.{y}"), "w", encoding="utf-8")  # noqa: SIM115 (holds the lock)
            with contextlib.suppress(OSError):
                fcntl.flock(self.file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self.prefix = f"127.{x}.{y}"
                if self.prefix not in prefixes_with_listeners():
                    return
            self.file.close()
        raise AssertionError("no free /24 in 127.64 to 127.127")

    def close(self) -> None:
        self.file.close()
