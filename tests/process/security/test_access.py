"""Authentication and per-port permissions, including the commands of docs/guides/access.md."""

import base64
import json
import os
import re
import subprocess
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler
from typing import Any

import pytest

from tests.support.harness import (
    Cluster,
    MockServer,
    Node,
    digest_of,
    image_manifest,
    random_bytes,
    request,
    wait_for,
    write_layout,
)
from tests.support.harness.access import HASH, PASSWORD, basic, bearer, guarded, push
from tests.support.harness.typist import Typist, code_blocks


def base64url(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


@pytest.mark.needs("skopeo")
def test_the_page_as_it_is_typed(kraken: str) -> None:
    section = "guides/access.md", "Users and rules in files"
    make, use = (block.splitlines() for block in code_blocks(*section))
    (settings,) = code_blocks(*section, language="yaml")
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        typist = Typist(kraken, os.path.join(cluster.folder, "typed"))
        typist.environment["REGISTRY_AUTH_FILE"] = os.path.join(typist.folder, "auth.json")
        typist.type("kraken cert ca --dir pki")
        typist.type(f"kraken cert issue node --dir pki --label origin0 --host {node.host}")
        for command in make:
            typist.type(command, words="a long secret\n")
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {typist.folder}/pki/origin0}}\n" + settings.replace("/etc/kraken/users", f"{typist.folder}/users"))
        os.symlink(node.config, os.path.join(typist.folder, "node.yaml"))
        cluster.start()
        write_layout(os.path.join(typist.folder, "image"), [random_bytes(100_000, 1)])
        # There is no terminal at which skopeo could ask.
        use = [command.replace("10.0.0.1", node.host).replace("skopeo login", "skopeo login --password-stdin") for command in use]
        for command in use:
            typist.type(command, words="a long secret\n")
        refused = typist.type(use[2].replace("team-a", "team-b"), code=1)
        assert "403 (Forbidden)" in refused, refused
        refused = typist.type(use[1], code=1, words="wrong\n")
        assert "invalid username/password" in refused, refused


def test_each_identity_gets_what_its_rules_give(kraken: str) -> None:
    with guarded(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        first, second = cluster.nodes[:2]
        layer = random_bytes(300_000, 2)
        for repository in ("team-a/app", "public/app"):
            assert push(first, basic("alice"), repository, "v1", layer)[-1].status == 201
        token = bearer(first, "bob", "repository:team-b/app:pull,push", "repository:team-a/app:pull,push")
        assert push(second, token, "team-b/app", "v1", layer)[-1].status == 201  # another node than the one that signed it

        anyone = bearer(second, "", "repository:public/app:pull")
        for who, repository, verb, expected in (
            ({}, "team-a/app", "GET", 401),
            ({}, "public/app", "GET", 200),
            (anyone, "public/app", "GET", 200),
            (anyone, "team-a/app", "GET", 401),
            (basic("alice"), "team-a/app", "GET", 200),
            (basic("alice"), "team-b/app", "GET", 403),
            (basic("alice", "wrong"), "public/app", "GET", 401),
            (basic("alice"), "team-a/app", "DELETE", 403),
            (token, "team-b/app", "GET", 200),
            (token, "team-a/app", "GET", 403),
            (token, "team-b/app", "DELETE", 401),  # bob may, and his token may not
            (basic("bob"), "team-b/app", "DELETE", 202),
        ):
            for node in (second, first) if verb == "GET" else (second,):
                answer = node.registry(verb, f"/v2/{repository}/manifests/v1", headers=who)
                assert answer.status == expected, (repository, verb, answer)
        assert push(first, basic("bob"), "team-a/app", "v2", layer)[0].status == 403

        # Without the right nothing tells what there is.
        for path in ("manifests/{}", "blobs/{}", "tags/list?{}", "referrers/{}"):
            there, gone = (
                first.registry("GET", f"/v2/{repository}/" + path.format(digest), headers=basic("bob"))
                for repository, digest in (("team-a/app", digest_of(layer)), ("team-a/abc", digest_of(b"")))
            )
            assert (there.status, there.body.replace(b"app", b"abc")) == (gone.status, gone.body) and there.status == 403, (there, gone)
        # Who may not read it there uploads it.
        for user, expected in (("alice", 201), ("bob", 202)):
            repository = {"alice": "team-a/copy", "bob": "team-b/copy"}[user]
            mounted = first.registry("POST", f"/v2/{repository}/blobs/uploads/?mount={digest_of(layer)}&from=team-a/app", body=b"", headers=basic(user))
            assert mounted.status == expected, (user, mounted)

        for who, names in (
            (anyone, ["public/app"]),
            (basic("alice"), ["public/app", "team-a/app"]),
            (bearer(first, "bob", "registry:catalog:*"), ["public/app"]),
        ):
            assert first.registry("GET", "/v2/_catalog", headers=who).json() == {"repositories": names}, names

        agent = cluster.agents[0]
        assert agent.pull_manifest("team-a/app", "v1").status == 200
        assert agent.pull_blob("team-a/app", digest_of(layer)) == layer

        challenge = first.registry("GET", "/v2/").headers.get_all("WWW-Authenticate")
        assert challenge == [f'Bearer realm="http://{first.host}:15000/token",service="kraken"'], challenge
        secrets = [PASSWORD, HASH, token["Authorization"].split()[1], basic("alice")["Authorization"].split()[1]]
        for node in cluster.nodes:
            shown = node.log_text() + request("GET", node.host, 14002, "/metrics", headers=basic("alice")).body.decode()
            assert not [secret for secret in secrets if secret in shown], f"{node.name} shows a secret"


def test_a_digest_is_read_only_through_a_repository_that_has_it(kraken: str) -> None:
    with guarded(kraken, nodes=3, agents=1) as cluster:
        cluster.start()
        first, second = cluster.nodes[:2]
        layer = random_bytes(300_000, 4)
        theirs = push(first, basic("alice"), "team-a/app", "v1", layer)[-1].headers["Docker-Content-Digest"]
        assert push(second, basic("bob"), "team-b/app", "v1", random_bytes(1000, 5))[-1].status == 201
        secret, nothing = digest_of(layer), digest_of(b"nobody has this")

        def told(port: int, method: str, target: str, digest: str, node: Node, **more: Any) -> tuple[int, list[tuple[str, str]], bytes]:
            """The whole answer to bob, without what differs each time."""
            answer = request(method, node.host, port, target.format(digest), headers=basic("bob") | more.pop("headers", {}), **more)
            headers = [(name, value) for name, value in answer.headers.items() if name.lower() not in ("date", "content-length")]
            return answer.status, headers, answer.body.replace(digest.encode(), b"X")

        peer = {"peer_id": [7] * 20, "ip": "127.0.0.1", "port": 1}
        announced = json.dumps({"namespace": "team-b/app", "digest": "DIGEST", "peer": peer})
        for port, method, target, headers, body in (
            (15000, "GET", "/v2/team-b/app/blobs/{}", {}, ""),
            (15000, "HEAD", "/v2/team-b/app/blobs/{}", {}, ""),
            (15000, "GET", "/v2/team-b/app/blobs/{}", {"Range": "bytes=0-9"}, ""),
            (15000, "GET", "/v2/team-b/app/blobs/{}", {"Range": "bytes=900000-"}, ""),
            (15000, "GET", "/v2/team-b/app/blobs/{}", {"If-None-Match": f'"{secret}"'}, ""),
            (15000, "GET", "/v2/team-b/app/manifests/{}", {}, ""),
            (15000, "GET", "/v2/team-b/app/referrers/{}", {}, ""),
            (15000, "GET", "/namespace/team-b%2Fapp/blobs/{}", {}, ""),
            (15002, "GET", "/namespace/team-b%2Fapp/blobs/{}", {}, ""),
            (15002, "GET", "/namespace/team-b%2Fapp/blobs/{}", {"Range": "bytes=0-9"}, ""),
            (15002, "HEAD", "/internal/namespace/team-b%2Fapp/blobs/{}", {}, ""),
            (15002, "HEAD", "/internal/namespace/team-b%2Fapp/blobs/{}?local=true", {}, ""),
            (15002, "GET", "/internal/namespace/team-b%2Fapp/blobs/{}/metainfo", {}, ""),
            (15003, "GET", "/namespace/team-b%2Fapp/blobs/{}/metainfo", {}, ""),
            (15003, "POST", "/announce", {}, announced),
            (15004, "PUT", "/tags/team-b%2Fapp:stolen/digest/{}", {}, ""),
            (15000, "DELETE", "/v2/team-b/app/blobs/{}", {}, ""),
        ):
            for node in (first, second):
                there, gone = (
                    told(port, method, target, digest, node, headers=headers, body=body.replace("DIGEST", digest).encode() or None)
                    for digest in (secret, nothing)
                )
                expected = 200 if "referrers" in target else 500 if "/tags/" in target else 404
                assert there == gone and there[0] == expected, (port, method, target, headers, there, gone)
        assert first.registry("GET", f"/v2/team-b/app/manifests/{theirs}", headers=basic("bob")).status == 404

        # Neither a mount nor a manifest makes it one's own.
        for source in ("&from=team-a/app", "&from=team-b/app", ""):
            answer = first.registry("POST", f"/v2/team-b/app/blobs/uploads/?mount={secret}{source}", body=b"", headers=basic("bob"))
            assert answer.status == 202 and answer.headers["Location"].startswith("/v2/team-b/app/blobs/uploads/"), (source, answer)
        config = b"{}"
        for digest, size in ((secret, len(layer)), (nothing, 15)):
            manifest = image_manifest((digest_of(config), len(config)), [(digest, size)])
            answer = second.registry("PUT", "/v2/team-b/app/manifests/v2", body=manifest, headers=basic("bob"))
            assert (answer.status, [error["code"] for error in answer.json()["errors"]]) == (400, ["MANIFEST_BLOB_UNKNOWN"]), answer
            assert answer.json()["errors"][0]["detail"] == {"digest": digest}, answer
        assert cluster.agents[0].registry("GET", f"/v2/team-b/app/blobs/{secret}").status == 404
        assert cluster.agents[0].pull_blob("team-a/app", secret) == layer

        # Whoever has the bytes has the blob.
        assert push(second, basic("bob"), "team-b/app", "v2", layer)[-1].status == 201
        assert first.registry("GET", f"/v2/team-b/app/blobs/{secret}", headers=basic("bob")).body == layer


def test_pushes_go_on_as_clients_send_them(kraken: str) -> None:
    with guarded(kraken, nodes=3) as cluster:
        cluster.start()
        alice, layer = basic("alice"), random_bytes(300_000, 6)

        def head(node: int, repository: str) -> int:
            return cluster.nodes[node].registry("HEAD", f"/v2/{repository}/blobs/{digest_of(layer)}", headers=alice).status

        location = cluster.nodes[0].registry("POST", "/v2/team-a/app/blobs/uploads/", body=b"", headers=alice).headers["Location"]
        other = location.replace("team-a/app", "public/app")
        assert cluster.nodes[0].registry("PUT", f"{other}?digest={digest_of(layer)}", body=layer, headers=alice).status == 404, "it is the other's upload"
        assert cluster.nodes[0].registry("PUT", f"{location}?digest={digest_of(layer)}", body=layer, headers=alice).status == 201
        assert [head(node, "team-a/app") for node in range(3)] == [200] * 3, "docker looks right after its push"
        assert head(1, "team-a/copy") == 404

        for repository, source in (("team-a/copy", "&from=team-a/app"), ("public/app", "")):
            mounted = cluster.nodes[1].registry("POST", f"/v2/{repository}/blobs/uploads/?mount={digest_of(layer)}{source}", body=b"", headers=alice)
            assert mounted.status == 201 and head(2, repository) == 200, (repository, mounted)
        # The same image again and again, in each of them, and from a manifest alone where all that it names is there.
        for repository in ("team-a/app", "team-a/copy", "public/app", "team-a/app"):
            assert push(cluster.nodes[2], alice, repository, "v1", layer)[-1].status == 201, repository
        manifest = cluster.nodes[0].registry("GET", "/v2/team-a/app/manifests/v1", headers=alice).body
        assert cluster.nodes[1].registry("PUT", "/v2/team-a/copy/manifests/v2", body=manifest, headers=alice).status == 201
        cluster.nodes[0].kill()
        cluster.nodes[1].kill()
        assert cluster.nodes[2].registry("GET", f"/v2/team-a/app/blobs/{digest_of(layer)}", headers=alice).body == layer, "without a quorum"


def test_each_repository_has_what_its_upstream_says_is_its_own(kraken: str) -> None:
    base, third = random_bytes(200_000, 7), random_bytes(1000, 8)
    with guarded(kraken, nodes=1) as upstream, guarded(kraken, nodes=1) as cluster:
        upstream.start()
        for repository, layer in (("public/app", base), ("public/other", base), ("public/third", third)):
            assert push(upstream.nodes[0], basic("alice"), repository, "v1", layer)[-1].status == 201
        node = cluster.nodes[0]
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"backends: [{{namespace: ^public/, backend: {{registry_blob: {{address: 'http://{upstream.nodes[0].host}:15000'}}}}}}]\n")
        cluster.start()
        for repository, status in (("public/app", 200), ("public/other", 200), ("public/third", 404), ("public/app", 200)):
            assert node.registry("GET", f"/v2/{repository}/manifests/v1").status == 200, repository
            answer = node.registry("GET", f"/v2/{repository}/blobs/{digest_of(base)}")
            assert answer.status == status and (status == 404 or answer.body == base), (repository, answer)
            target = f"/namespace/{repository.replace('/', '%2F')}/blobs/{digest_of(base)}/metainfo"
            wait_for(lambda: request("GET", node.host, 15003, target).status == status, 20, f"{status} for {repository}")  # noqa: B023 (done before the next)


def test_who_may_only_push_adds_tags_and_moves_none(kraken: str) -> None:
    with guarded(kraken, nodes=3) as cluster:
        cluster.start()
        layers = [random_bytes(1000, seed) for seed in range(3)]

        def status(repository: str, tag: str, layer: bytes, node: int = 0) -> int:
            return push(cluster.nodes[node], basic("alice"), repository, tag, layer)[-1].status

        assert [status("team-a/app", "v1", layer) for layer in layers[:2]] == [201, 201]
        assert [status("public/app", "v1", layer) for layer in (layers[0], layers[1], layers[0])] == [201, 403, 201]
        refused = push(cluster.nodes[1], basic("alice"), "public/app", "v1", layers[1])[-1]
        assert b"public/app:v1 already exists, and you do not have permission to overwrite tags" in refused.body, refused
        assert status("public/app", "v2", layers[1]) == 201
        # Of those who race for a new tag one wins, whichever nodes they ask.
        with ThreadPoolExecutor(3) as pool:
            for race in range(5):
                answers = pool.map(lambda number: status("public/app", f"race{race}", layers[number], number), range(3))  # noqa: B023 (done before the next)
                assert sorted(answers) == [201, 403, 403]


def test_the_other_ports_ask_too(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        layer = random_bytes(1000, 3)
        assert push(node, basic("alice"), "team-a/app", "v1", layer)[-1].status == 201
        digest = digest_of(layer)
        nobody, alice, bob, root = {}, basic("alice"), basic("bob"), basic("root")
        rows = [  # port, method, target, and the answers to these four
            (14002, "GET", "/livez", 200, 200, 200, 200),
            (14002, "GET", "/readyz", 200, 200, 200, 200),
            (14002, "GET", "/metrics", 401, 200, 200, 200),
            (14002, "GET", "/status", 401, 403, 403, 200),
            (14002, "GET", "/inspect", 401, 403, 403, 200),
            (14002, "GET", "/nothing", 401, 404, 404, 404),
            (15002, "GET", f"/namespace/team-a%2Fapp/blobs/{digest}", 401, 200, 403, 403),
            (15002, "GET", f"/internal/v1/blobs/{digest}", 401, 403, 403, 400),  # which node is asked has to be said
            (15002, "DELETE", f"/internal/blobs/{digest_of(b'')}", 401, 403, 403, 404),
            (15003, "GET", f"/namespace/team-a%2Fapp/blobs/{digest}/metainfo", 401, 200, 403, 403),
            (15004, "GET", "/tags/team-a%2Fapp:v1", 401, 200, 403, 403),
            (15004, "DELETE", "/tags/team-a%2Fapp:v1", 401, 403, 403, 403),
            (15004, "GET", "/list/team-a%2Fapp", 401, 403, 403, 200),
            (15000, "GET", "/tags/team-a%2Fapp:v1", 401, 200, 403, 403),
            (5000, "GET", "/v2/team-a/app/tags/list", 401, 200, 403, 403),
            (15000, "GET", "/v2/nothing", 401, 404, 404, 404),
            (15000, "GET", "/health", 200, 200, 200, 200),
        ]
        for port, method, target, *expected in rows:
            given = [request(method, node.host, port, target, headers=who).status for who in (nobody, alice, bob, root)]
            assert given == expected, (port, method, target, given, expected)


def test_rights_change_while_the_node_runs(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        assert push(node, basic("alice"), "team-a/app", "v1", b"x" * 1000)[-1].status == 201
        token = bearer(node, "alice", "repository:team-a/app:pull")

        def status(who: dict[str, str]) -> int:
            return node.registry("GET", "/v2/team-a/app/manifests/v1", headers=who).status

        assert status(token) == 200
        with open(node.config, encoding="utf-8") as file:
            settings = file.read()
        with open(node.config, "w", encoding="utf-8") as file:
            file.write(settings.replace("[team-a/**]", "[team-c/**]"))
        node.process.send_signal(1)
        wait_for(lambda: status(token) == 403 == status(basic("alice")), 20, "alice's right has ended")
        users = os.path.join(cluster.folder, "users")
        with open(users, "w", encoding="utf-8") as file:
            file.write(f"bob:{HASH}\n")
        node.process.send_signal(1)
        wait_for(lambda: status(token) == 401 == status(basic("alice")), 20, "there is no alice")


def test_writes_and_refusals_are_written_down_before_they_are_answered(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        log = os.path.join(cluster.folder, "log", "audit")
        os.mkdir(os.path.dirname(log))
        with open(node.config, "a", encoding="utf-8") as file:
            file.write(f"  audit: {{file: {log}, required: true}}\n")
        cluster.start()

        def lines() -> list[dict[str, object]]:
            with open(log, encoding="utf-8") as file:
                return [json.loads(line) for line in file]

        def last(*keys: str) -> tuple[object, ...]:
            return tuple(lines()[-1].get(key) for key in keys)

        assert push(node, basic("alice"), "team-a/app", "v1", b"x" * 1000)[-1].status == 201
        assert [line["phase"] for line in lines()] == ["intent", "result"] * 5, lines()
        assert last("who", "by", "verb", "repository", "answer") == ("user:alice", "password", "push", "team-a/app", 201)
        assert node.registry("GET", "/v2/team-a/app/tags/list", headers=basic("alice")).status == 200
        assert len(lines()) == 10, "what is read is not written down"
        assert node.registry("GET", "/v2/team-a/app/tags/list", headers=basic("bob")).status == 403
        assert last("who", "method", "answer") == ("user:bob", "GET", 403)
        for user, tried in (("alice", "alice"), ("my-secret", "my-...")):
            assert request("GET", node.host, 15000, "/token", headers=basic(user, "wrong")).status == 401
            assert last("by", "tried", "answer") == ("password", tried, 401)
        os.rename(os.path.dirname(log), os.path.dirname(log) + ".away")
        assert push(node, basic("alice"), "team-a/app", "v2", b"y")[0].status == 503
        assert node.registry("GET", "/v2/team-a/app/tags/list", headers=basic("alice")).json()["tags"] == ["v1"]


class Issuer(BaseHTTPRequestHandler):
    """A token service of somebody else: its keys, and what it signs."""

    key = b""  # RSA, in PEM
    asked = 0

    def do_GET(self) -> None:
        Issuer.asked += 1
        modulus = subprocess.run(["openssl", "rsa", "-noout", "-modulus"], input=self.key, check=True, capture_output=True).stdout
        number = base64url(bytes.fromhex(modulus.decode().strip().partition("=")[2]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"keys": [{"kty": "RSA", "kid": "one", "e": "AQAB", "n": number}]}).encode())

    def log_message(self, format: str, *args: object) -> None:
        pass

    @classmethod
    def token(cls, header: dict[str, object] | None = None, **claims: object) -> str:
        said = {"iss": "https://ci", "aud": "registry", "sub": "build-7", "teams": ["builders"], "exp": time.time() + 300} | claims
        text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "one"} | (header or {}), said))
        with tempfile.NamedTemporaryFile() as key:
            key.write(cls.key)
            key.flush()
            signed = subprocess.run(["openssl", "dgst", "-sha256", "-sign", key.name], input=text.encode(), check=True, capture_output=True)
        return f"{text}.{base64url(signed.stdout)}"


def test_others_may_say_who_asks(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        Issuer.key = subprocess.run(["openssl", "genpkey", "-quiet", "-algorithm", "RSA"], check=True, capture_output=True).stdout
        server = MockServer((f"{cluster.subnet.prefix}.200", 0), Issuer)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with open(node.config, "a", encoding="utf-8") as file:
            file.write("    - {repositories: [ci/**], to: [group:builders], may: [push]}\n")
            file.write(
                f"  issuers:\n    - {{issuer: https://ci, audience: registry, groups: teams, jwks: 'http://{server.server_name}:{server.server_port}/keys'}}\n"
            )
        cluster.start()
        try:
            shown = {"Authorization": "Bearer " + Issuer.token()}
            assert push(node, shown, "ci/app", "v1", b"x" * 1000)[-1].status == 201
            assert push(node, shown, "team-a/app", "v1", b"x" * 1000)[-1].status == 403
            # As docker logs in: the token is the password.
            login = bearer(node, basic("ci", Issuer.token(sub="build-8")), "repository:ci/app:pull,push")
            assert push(node, login, "ci/app", "v2", b"y" * 1000)[-1].status == 201

            def status(token: str) -> int:
                return node.registry("GET", "/v2/ci/app/manifests/v1", headers={"Authorization": "Bearer " + token}).status

            assert status(Issuer.token(teams=["others"])) == 403, "groups are as the token has them"
            assert status(Issuer.token(aud="another")) == status(Issuer.token(exp=1)) == 401
            assert status(Issuer.token({"alg": "none"})) == status(Issuer.token({"alg": "HS256"})) == status(Issuer.token({"jku": "https://elsewhere"})) == 401
            before = Issuer.asked
            assert {status(Issuer.token({"kid": f"unknown-{number}"})) for number in range(20)} == {401}
            assert Issuer.asked <= before + 1, "keys are asked for once a minute"
        finally:
            server.shutdown()


def test_it_does_not_start_where_nobody_can_be_known(kraken: str) -> None:
    with guarded(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        with open(node.config, encoding="utf-8") as file:
            settings = file.read()
        users = os.path.join(cluster.folder, "users")
        for what, change, told in (
            ("no certificate", lambda text: text.replace("tls: {dir: ", "tls: {cas: [ca.crt], name: "), "access needs tls.dir"),
            ("plain allowed", lambda text: re.sub(r"tls: {", "tls: {server: {disabled: true}, ", text), "access cannot be combined with tls.server.disabled"),
            ("an unknown right", lambda text: text.replace("may: [admin]", "may: [fly]"), 'unknown permission "fly"'),
            ("an unknown group", lambda text: text.replace("group:agents", "group:team-a"), '"group:team-a" cannot match any user'),
            ("no file", lambda text: text.replace(users, "/nowhere"), "/nowhere"),
        ):
            with open(node.config, "w", encoding="utf-8") as file:
                file.write(change(settings))
            node.start()
            assert node.wait_exit() != 0, what
            assert told in node.log_text(), (what, node.log_text()[-500:])
