"""Commands that the harness runs do not connect from 127.0.0.1."""

import socket
import sys

from tests.support.harness import Cluster
from tests.support.harness.tools import Tools


def test_a_command_connects_from_the_clusters_subnet(tools: Tools) -> None:
    assert tools.remote_client == Cluster.client_shim
    with Cluster(sys.executable, nodes=1) as cluster, socket.create_server((cluster.nodes[0].host, 0)) as server:
        done = cluster.run("-c", f"import socket; print(socket.create_connection({server.getsockname()}).getsockname()[0])")
        assert done.stdout.strip() == f"{cluster.subnet.prefix}.253", done
