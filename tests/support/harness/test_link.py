"""The link that replication tests cut and restore."""

import socket
from contextlib import closing

import pytest

from tests.support.harness.link import Link


@pytest.mark.parametrize("is_closed", [False, True])
def test_a_cut_during_a_connect_ends_only_that_connection(is_closed):
    class CutOnce(Link):
        was_cut = False

        def connect(self):
            far = super().connect()
            if not self.was_cut:
                self.was_cut = True
                if is_closed:
                    self.open.append(far)
                self.cut()
            return far

    with socket.create_server(("127.0.0.1", 0)) as server, closing(CutOnce("127.0.0.1", server.getsockname())) as link:
        server.settimeout(10)
        with socket.create_connection(link.listener.getsockname(), timeout=10) as client, server.accept()[0]:
            assert client.recv(1) == b""
        link.mend()
        with socket.create_connection(link.listener.getsockname(), timeout=10) as client, server.accept()[0] as accepted:
            accepted.sendall(b"x")
            assert client.recv(1) == b"x"
