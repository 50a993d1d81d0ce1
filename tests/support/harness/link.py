"""A network link that a test can slow down or cut."""

import contextlib
import socket
import threading
import time
from collections.abc import Iterable

from tests.support.harness.client import dial


class Link:
    """A TCP proxy that counts bytes and can be cut.

    `latency` is the seconds added to each round trip. All connections share `rate`, in bytes per second.
    """

    def __init__(self, host: str, target: tuple[str, int], latency: float = 0, rate: float | None = None) -> None:
        self.latency, self.rate = latency, rate
        self.sending = threading.Lock()
        self.listener = socket.create_server((host, 0))
        self.address = f"{host}:{self.listener.getsockname()[1]}"
        self.target = target
        self.bytes = 0
        self.is_cut = False
        self.cut_after: int | None = None  # bytes
        self.open: list[socket.socket] = []
        threading.Thread(target=self.accept, daemon=True).start()

    def connect(self) -> socket.socket | None:
        """Returns None if the link is cut or the target is down."""
        with contextlib.suppress(OSError):
            return None if self.is_cut else dial(*self.target)
        return None

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                far = self.connect()
                if far is None:
                    near.close()
                    continue
                self.open += [near, far]
                if self.is_cut:  # since connect()
                    self.hang_up((near, far))
                last_sender = [far]
                for source, sink in ((near, far), (far, near)):
                    threading.Thread(target=self.pass_on, args=(source, sink, last_sender), daemon=True).start()

    def pass_on(self, source: socket.socket, sink: socket.socket, last_sender: list[socket.socket]) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if last_sender[0] is not source:  # the bytes that follow were under way at the same time
                    last_sender[0] = source
                    time.sleep(self.latency / 2)
                if self.rate:
                    with self.sending:
                        time.sleep(len(data) / self.rate)
                self.bytes += len(data)
                if self.cut_after and self.bytes > self.cut_after:
                    self.cut_after = None
                    self.cut()
                sink.sendall(data)
        self.hang_up((source, sink))

    @staticmethod
    def hang_up(ends: Iterable[socket.socket]) -> None:
        """Closes both directions, so that a sender fails instead of blocking."""
        for end in ends:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            end.close()

    def cut(self) -> None:
        self.is_cut = True
        self.hang_up(self.open)

    def mend(self) -> None:
        self.is_cut = False

    def close(self) -> None:
        self.cut()
        self.hang_up([self.listener])
