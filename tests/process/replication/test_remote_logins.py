"""Remotes that want a login, over TLS with an authority of the test's own."""

import ssl
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler

from tests.support.harness import Cluster, MockServer, random_bytes, request, wait_for
from tests.support.harness.pulls import check_pull
from tests.support.harness.registry_server import Authority, Registry, TokenServer, docker_registry

BASIC, TOKEN, WRONG = "kr4ken-s3cret-basic", "kr4ken-s3cret-token", "kr4ken-s3cret-wrong"
BASIC_HASHED = "$2y$05$abcdefghijklmnopqrstuuP9FvzT/zYJibuZfo2Qxp6d5aonZHwtm"  # by bcrypt


def all_output(cluster):
    """Whatever the node says to anybody."""
    node = cluster.nodes[0]
    texts = [node.log_text(), str(node.status()), request("GET", node.host, 14002, "/metrics").body.decode()]
    for words in (["status"], ["task", "ls"], ["task", "ls", "-o", "json"], ["config", "print"], ["config", "check"], ["replicate", "--remote", "wrong"]):
        where = ["--config", node.config] if words[0] == "config" else ["--host", node.host]
        done = subprocess.run([cluster.kraken, *words, *where], capture_output=True, text=True, check=False, timeout=60)
        texts += [done.stdout, done.stderr]
    return "\n".join(texts)


def test_logins_and_own_authorities(kraken):
    layers = [random_bytes(3_000_000, 1), b"small"]
    with tempfile.TemporaryDirectory() as folder, Cluster(kraken, nodes=1) as cluster:
        authority = Authority(folder)
        hosts = [f"{cluster.subnet.prefix}.{number}" for number in (201, 202)]
        tokens = TokenServer(authority, hosts[1], "kraken", TOKEN)  # a password goes to no other host
        with open(f"{folder}/htpasswd", "w", encoding="ascii") as file:
            file.write(f"kraken:{BASIC_HASHED}\n")
        remote = lambda host, password, ca: (f"{{address: '{host}:5000', type: registry, match: [^library/], "
                                             f"security: {{basic: {{username: kraken, password: {password}}}, tls: {{ca: '{ca}'}}}}}}")
        # An authority that did not sign the registry's certificate is any other one.
        stranger = Authority(tempfile.mkdtemp(dir=folder))
        cluster.node_yaml = (f"remotes:\n  basic: {remote(hosts[0], BASIC, authority.ca)}\n  token: {remote(hosts[1], TOKEN, authority.ca)}\n"
                             f"  wrong: {remote(hosts[0], WRONG, authority.ca)}\n  strange: {remote(hosts[0], BASIC, stranger.ca)}\n")
        cluster.write_config(cluster.nodes[0])
        program = docker_registry(folder)
        with Registry(program, folder, hosts[0], authority, f"{{htpasswd: {{realm: test, path: '{folder}/htpasswd'}}}}") as basic, \
                Registry(program, folder, hosts[1], authority, tokens.auth()) as token:
            cluster.start()
            node = cluster.nodes[0]
            manifest, _ = node.push_image("library/app", "v1", layers)
            for registry in (basic, token):
                wait_for(lambda registry=registry: registry.tag("library/app", "v1") == manifest, 30, "the tag is there")
            # Layers that are there under another name are taken from it, with a token for both.
            tokens.lasts = 12
            second, _ = node.push_image("library/second", "v1", layers)
            for registry in (basic, token):
                wait_for(lambda registry=registry: registry.tag("library/second", "v1") == second, 30, "the second tag is there")
            assert node.metric("kraken_replication_sent_bytes_total", remote="token") < 1.5 * sum(map(len, layers)), "each layer was sent once"
            for remote, reason in (("wrong", "401"), ("strange", "certificate")):
                wait_for(lambda remote=remote, reason=reason: reason in str([one for one in node.status()["remotes"] if one["name"] == remote]), 30,
                         f"status says what is wrong with {remote}")
            said = all_output(cluster)
            assert "library/app:v1" in said and not [word for word in (BASIC, TOKEN, WRONG, "Bearer ey", "Basic a3") if word in said]
            # The same two registries as upstreams of a cluster that has nothing.
            for host, password in zip(hosts, (BASIC, TOKEN), strict=True):
                security = f"{{basic: {{username: kraken, password: {password}}}, tls: {{cas: [{{path: '{authority.ca}'}}]}}}}"
                entry = f"{{namespace: .*, backend: {{registry_blob: {{address: '{host}:5000', security: {security}}}}}}}"
                with Cluster(kraken, nodes=1, node_yaml=f"backends: [{entry}]\n") as empty:
                    check_pull(empty.start().nodes[0], "library/app", "v1", manifest, layers)
                    assert empty.nodes[0].pull_manifest("library/app", "v9").status == 404
                    assert password not in all_output(empty)
        tokens.close()


def test_stocks_origins_get_the_tls_and_the_certificate_of_their_build_index(kraken):
    tags, offered = {}, set()

    class Stock(BaseHTTPRequestHandler):
        """Build-index and origin in one, which has every blob already."""

        def answer(self, status, body=""):
            self.send_response_only(status)
            self.send_header("Origin-Locations", address)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

        def do_GET(self):
            body = tags.get(self.path, "") if self.path.startswith("/tags/") else address
            self.answer(200 if body else 404, body)

        def do_POST(self):
            offered.add(self.path.split("/")[4])
            self.answer(409)

        def do_PUT(self):
            tag, digest = self.path.split("?")[0].split("/digest/")
            tags[tag] = digest
            self.answer(200)

    with Cluster(kraken, nodes=1) as cluster, MockServer((f"{cluster.subnet.prefix}.201", 0), Stock) as server:
        address = "{}:{}".format(*server.server_address)
        pki = cluster.certify()["node0"]
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{pki}/ca.crt")
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(f"{pki}/node.crt", f"{pki}/node.key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        tls = f"{{ca: {pki}/ca.crt, name: kraken, client: {{cert: {{path: {pki}/node.crt}}, key: {{path: {pki}/node.key}}}}}}"
        cluster.node_yaml = f"remotes: {{old: {{address: '{address}', type: stock, match: [.*], security: {{tls: {tls}}}}}}}\n"
        cluster.write_config(cluster.nodes[0])
        manifest, (layer,) = cluster.start().nodes[0].push_image("library/app", "v1", [b"a layer"])
        wait_for(lambda: manifest in tags.values(), 30, "the tag is there")
        assert {manifest, layer} <= offered
        server.shutdown()
