"""Nodes that generate their CA, their certificates and their administrator."""

import os
import pty
import re
import select
import shutil
import signal
import socket
import ssl
import subprocess
import termios
from pathlib import Path

import pytest

from tests.support.harness import SLACK, Cluster, Node, random_bytes, request, wait_for, write_layout
from tests.support.harness.netns import Network

TOKEN = "what-only-the-nodes-know"
LOGINS = "access: {enabled: true}\n"


def tls_of(node: Node) -> Path:
    return Path(node.folder, "tls")


def wait_for_log(node: Node, pattern: str) -> str:
    wait_for(lambda: re.search(pattern, node.log_text()), 30, f"{node.name} logs {pattern}")
    return re.findall(pattern, node.log_text())[-1]


class User:
    """Somebody with an empty home directory, on another host."""

    def __init__(self, cluster: Cluster, home: Path, node: Node) -> None:
        self.cluster, self.home, self.address = cluster, home, f"{node.host}:5000"
        self.environment = {"HOME": str(home)}

    def run(self, *words: str, stdin: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        """Without a terminal."""
        environment = self.environment | variables
        return self.cluster.run_command(words, environment, input=stdin, capture_output=True, start_new_session=True, timeout=60 * SLACK)

    def must(self, *words: str, stdin: str = "") -> str:
        done = self.run(*words, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def log_in(self, password: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return self.run("login", "admin", "--host", self.address, stdin=password, **variables)

    def log_in_at_terminal(self, *dialogue: tuple[str, str]) -> tuple[int, str]:
        """Types each answer after its prompt. Returns the exit code, and the screen up to the last prompt."""
        ours, theirs = pty.openpty()
        screen = ""
        with subprocess.Popen(
            [self.cluster.kraken, "login", "admin", "--host", self.address], env=self.environment, stdin=theirs, stdout=theirs, stderr=theirs
        ) as login:
            try:
                for prompt, answer in dialogue:
                    while prompt not in screen:
                        assert select.select([ours], [], [], 30 * SLACK)[0], screen
                        screen += os.read(ours, 4096).decode()
                    if prompt == "Password":  # turning the echo off discards what was typed
                        wait_for(lambda: not termios.tcgetattr(theirs)[3] & termios.ECHO, 30, "the echo is off")
                    os.write(ours, answer.encode())
                return login.wait(30 * SLACK), screen
            finally:
                login.kill()
                os.close(ours)
                os.close(theirs)


def test_three_nodes_found_a_cluster_and_survive_the_loss_of_the_first(kraken: str, tmp_path: Path) -> None:
    with Cluster(kraken, node_yaml=LOGINS + "cluster: {token: '${TOKEN}'}\n") as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        first, second, third = cluster.nodes
        for node in cluster.nodes:
            node.environment["TOKEN"] = TOKEN
        systemd.bind(f"\0{cluster.folder}")
        systemd.settimeout(30 * SLACK)
        first.environment["NOTIFY_SOCKET"] = f"@{cluster.folder}"
        first.start()
        assert systemd.recv(4096) == b"READY=1"
        assert re.match(rb"STATUS=waiting: the other nodes.*origin1.*origin2", systemd.recv(4096))
        waiting = request("GET", first.host, 14002, "/readyz")
        assert waiting.status == 503 and b"waiting for" in waiting.body, waiting
        assert first.stop() == 0
        del first.environment["NOTIFY_SOCKET"]

        third.start()
        wait_for_log(third, "which origin0 creates once all nodes run")
        second.environment["TOKEN"] = "another-token-that-is-long"
        second.start()
        wait_for_log(second, r"origin2: \S+ cluster.token differs between the two nodes")
        assert second.stop() == 0 and third.stop() == 0
        assert not any((tls_of(node) / "ca.crt").exists() for node in cluster.nodes)
        second.environment["TOKEN"] = TOKEN
        cluster.start()

        (key,) = {(tls_of(node) / "ca.key").read_text() for node in cluster.nodes}
        assert {path.stat().st_mode & 0o777 for node in cluster.nodes for path in tls_of(node).iterdir()} == {0o600}
        assert [(tls_of(node) / "admin.password").exists() for node in cluster.nodes] == [True, False, False]
        password = Path(wait_for_log(first, r"password_file=(\S+)")).read_text()
        admin = User(cluster, tmp_path, first)
        assert admin.log_in(password, KRAKEN_CA=str(tls_of(first) / "ca.crt")).returncode == 0

        assert third.stop() == 0
        certificate, original = (tls_of(third) / "node.crt").read_text(), Path(third.config).read_text()
        cluster.cli_environment = {"TOKEN": TOKEN}
        for section, instead, remedy in (("hashstate", "", "restore its hashstate"), ("raft", "raft: {shards: 2}\n", "raft.shards is 2")):
            Path(third.config).write_text(re.sub(section + r":\n(  .*\n)+", "", original) + instead)
            checked = cluster.run("config", "check", third.config)
            assert checked.returncode == 3 and remedy in checked.stdout, checked
            assert third.start().wait_exit() == 3 and remedy in third.log_text()
        assert (tls_of(third) / "node.crt").read_text() == certificate
        Path(third.config).write_text(original)
        third.environment["TOKEN"] = "another-token-that-is-long"
        cluster.wait_ready([third.start()])
        wait_for(lambda: "cluster.token differs" in admin.run("status").stdout, 30, "the status names the token")

        admin.must("user", "add", "--replace", "admin", stdin="a changed password\n")
        first.kill()
        shutil.rmtree(first.folder)
        cluster.wait_ready([first.start("--replace")])
        assert (tls_of(first) / "ca.key").read_text() == key and not (tls_of(first) / "admin.password").exists()
        assert admin.log_in(password).returncode == 1
        assert admin.log_in("a changed password\n").returncode == 0
        for node in cluster.nodes:
            assert TOKEN not in node.log_text() and password.strip() not in node.log_text()


def test_an_open_cluster_hands_out_its_ca_before_it_has_a_quorum(kraken: str) -> None:
    with Network(2) as network, Cluster(kraken, nodes=2, node_yaml=f"access: {{open: true}}\ncluster: {{token: {TOKEN}}}\n") as cluster:
        for node, place in zip(cluster.nodes, network.places, strict=True):
            node.host, node.prefix = place.address, place.prefix
        for node in cluster.nodes:
            cluster.write_config(node)
        cluster.start()
        assert len({(tls_of(node) / "ca.key").read_text() for node in cluster.nodes}) == 1


@pytest.mark.needs("curl")
def test_a_node_with_data_gets_logins_and_keeps_its_ca(kraken: str, tmp_path: Path) -> None:
    with Cluster(kraken, nodes=1) as cluster:
        (node,) = cluster.start().nodes
        node.push_image("demo/app", "v1", [b"a layer"])
        assert node.stop() == 0
        cluster.node_yaml = LOGINS + f"install: {{package: 'sha256:{'0' * 64}'}}\n"
        cluster.write_config(node)
        cluster.start()
        password = (tls_of(node) / "admin.password").read_text()
        fingerprint = wait_for_log(node, r"tls.authority sha256=(\w{64})")

        admin = User(cluster, tmp_path, node)
        assert f"CA SHA-256 {fingerprint}" in admin.must("cert", "show", str(tls_of(node) / "node.crt"))
        refused = admin.log_in(password)
        assert refused.returncode == 1 and fingerprint in refused.stderr and "--ca" in refused.stderr, refused
        refused = admin.log_in(password, KRAKEN_TOKEN=f"K1.{'a' * 64}.{'b' * 16}.{'c' * 64}")
        assert refused.returncode == 1 and "is not in the cluster that issued the token" in refused.stderr, refused
        assert admin.log_in_at_terminal(("[y/N]", "n\n"))[0] == 1
        code, screen = admin.log_in_at_terminal(("[y/N]", "y\n"), ("Password", password))
        assert code == 0 and fingerprint in screen, screen
        write_layout(str(tmp_path / "image"), [random_bytes(1000, 1)])
        admin.must("push", str(tmp_path / "image"), f"{admin.address}/demo/app:v1")

        made = admin.run("cert", "token", "--agents")
        (fetch,) = re.findall(rf"^(curl .* --pinnedpubkey sha256//\S+ https://{admin.address}/install) \| bash$", made.stderr, re.MULTILINE)
        assert made.stdout.startswith(f"K1.{fingerprint}.") and made.stdout.strip() not in made.stderr, made
        admin.must("cert", "token", "--revoke", made.stdout.split(".")[2])
        assert node.registry("GET", "/install").status == 400

        # The new certificate has the same key, so the pin still holds.
        with open(node.config, "a", encoding="utf-8") as file:
            file.write("registry: {names: ['registry.example.com:5000']}\n")
        node.running.send_signal(signal.SIGHUP)
        context = ssl.create_default_context(cafile=tls_of(node) / "ca.crt")

        def shown_names() -> set[str]:
            with context.wrap_socket(socket.create_connection((node.host, 5000), 30), server_hostname=node.host) as connection:
                return {name for _, name in connection.getpeercert()["subjectAltName"]}

        wait_for(lambda: {"registry.example.com", "localhost"} <= shown_names(), 30, "the certificate has the new name")
        script = subprocess.run(fetch.split(), env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=True).stdout
        assert (tls_of(node) / "ca.crt").read_text() in script

        admin.must("user", "rm", "admin")
        assert node.stop() == 0
        kept = shutil.move(tls_of(node), tmp_path / "kept")
        assert node.start().wait_exit() == 3 and "this node has had a CA, so it creates no other" in node.log_text()
        shutil.copytree(kept, tls_of(node), dirs_exist_ok=True)
        cluster.start()
        assert admin.log_in(password).returncode == 1
        admin.must("logout")
        assert not list((tmp_path / ".config/kraken/ca").iterdir())
