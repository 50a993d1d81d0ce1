"""`kraken pull` behind load balancers, forward proxies and slow name servers, against a mock registry."""

import select
import shutil
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.process.cli.test_cli_transport import run_in
from tests.support.harness.tools import Tools
from tests.support.harness.upstream import Upstream, certificate


@pytest.fixture(name="registry")
def registry_with_a_company_certificate(tmp_path: Path) -> Iterator[Upstream]:
    """Its certificate is in company.pem.crt."""
    with closing(Upstream("127.0.0.1", 0, certificate(str(tmp_path), "company", "127.0.0.1,DNS:registry.test", days=2))) as server:
        server.image("v1", [b"layer"])
        yield server


@contextmanager
def proxy_to(registry: Upstream) -> Iterator[tuple[str, list[bytes]]]:
    """Yields the proxy's URL, and the addresses that it was asked for. Every tunnel leads to the registry."""
    asked: list[bytes] = []

    class Tunnel(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            asked.append(self.request.recv(4096).split()[1])
            with socket.create_connection(("127.0.0.1", registry.server.server_port)) as server:
                self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
                other = {server: self.request, self.request: server}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    other[ready].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, args=[0.01]).start()
        try:
            yield f"http://127.0.0.1:{proxy.server_address[1]}", asked
        finally:
            proxy.shutdown()


def pull(kraken: str, home: Path, address: str, **environment: str) -> int:
    done = run_in(home, kraken, "pull", f"{address}/app:v1", "out", "--no-attachments", **environment)
    print(done.stderr)
    return done.returncode


def test_a_balancer_is_verified_by_its_host_name(kraken: str, tmp_path: Path, registry: Upstream) -> None:
    address, company = f"127.0.0.1:{registry.server.server_port}", str(tmp_path / "company.pem.crt")
    assert run_in(tmp_path, kraken, "cert", "ca", "--dir", "pki").returncode == 0
    (tmp_path / "both.crt").write_text((tmp_path / "pki/ca.crt").read_text() + Path(company).read_text())
    assert pull(kraken, tmp_path, address) != 0 and pull(kraken, tmp_path, address, KRAKEN_CA="pki/ca.crt") != 0
    assert not registry.requests
    for trust in ({"SSL_CERT_FILE": company}, {"KRAKEN_CA": company}, {"KRAKEN_CA": "both.crt"}, {"KRAKEN_CA": "pki/ca.crt", "SSL_CERT_FILE": company}):
        assert pull(kraken, tmp_path, address, **trust) == 0, trust

    (directory := tmp_path / ".config/containers/certs.d" / address).mkdir(parents=True)
    shutil.copy(company, directory / "company.crt")
    registry.password = "a:b"
    assert pull(kraken, tmp_path, address) != 0
    (tmp_path / ".config/containers/auth.json").write_text(f'{{"auths": {{"{address}": {{"auth": "YTpi"}}}}}}')
    assert pull(kraken, tmp_path, address, KRAKEN_CA="pki/ca.crt") == 0


def test_the_proxy_is_used_unless_another_port_than_443_is_in_reach(kraken: str, tools: Tools, tmp_path: Path, registry: Upstream) -> None:
    names, port = tmp_path / "names", registry.server.server_port
    with proxy_to(registry) as (proxy, asked):
        environment = {"HTTPS_PROXY": proxy, "SSL_CERT_FILE": "company.pem.crt", "LD_PRELOAD": str(tools.silent_names), "NAMES": str(names)}
        for address in ("registry.test:443", f"registry.test:{port}"):
            assert pull(kraken, tmp_path, address, **environment) == 0 and set(asked) == {address.encode()}
            asked.clear()
        assert pull(kraken, tmp_path, "registry.test:443", **environment, NO_PROXY=".test") != 0
        names.write_text("registry.test 127.0.0.1\n")
        assert pull(kraken, tmp_path, f"registry.test:{port}", **environment) == 0 and not asked


def test_a_command_waits_for_a_slow_name_server(kraken: str, tools: Tools, tmp_path: Path, registry: Upstream) -> None:
    (names := tmp_path / "names").write_text("registry.test silent\n")
    (answer := tmp_path / "answer").write_text("registry.test 127.0.0.1\n")
    threading.Timer(3, answer.replace, [names]).start()  # A connection has two seconds.
    address = f"https://registry.test:{registry.server.server_port}"
    assert pull(kraken, tmp_path, address, SSL_CERT_FILE="company.pem.crt", LD_PRELOAD=str(tools.silent_names), NAMES=str(names)) == 0
