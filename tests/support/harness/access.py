"""Test users, their credentials and their permissions."""

import base64
import os

from tests.support.harness.client import Answer, request
from tests.support.harness.cluster import Cluster
from tests.support.harness.images import digest_of, image_manifest
from tests.support.harness.processes import Node

PASSWORD = "streng-geheim"
HASH = "$2b$04$abcdefghijklmnopqrstuupp9CdJQ17NW5a.LCwOC1mAiF0t8nq8m"  # bcrypt of PASSWORD
RULES = """\
    - {repositories: [team-a/**], to: [user:alice], may: [push, overwrite]}
    - {repositories: [team-b/**], to: [user:bob], may: [push, overwrite, delete]}
    - {repositories: [public/**], to: [anyone], may: [pull]}
    - {repositories: [public/**], to: [user:alice], may: [push]}
    - {repositories: ["**"], to: [group:agents], may: [pull]}
    - {repositories: ["**"], to: [user:root], may: [admin]}
"""
# For `openssl ca`, which can issue certificates with any validity period.
OPENSSL = """\
[ca]
default_ca = by_hand
[by_hand]
database = index
new_certs_dir = .
default_md = sha256
policy = any
rand_serial = yes
unique_subject = no
[any]
commonName = supplied
"""


def basic(user: str, password: str = PASSWORD) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def bearer(node: Node, user: str | dict[str, str], *scopes: str) -> dict[str, str]:
    """Fetches a token as Docker does. `user` is a name, an Authorization header, or "" for an anonymous client."""
    login = user if isinstance(user, dict) else basic(user) if user else {}
    answer = request("GET", node.host, 15000, "/token?service=kraken&" + "&".join(f"scope={scope}" for scope in scopes), headers=login)
    assert answer.status == 200, answer
    return {"Authorization": "Bearer " + answer.json()["token"]}


def guarded(kraken: str, nodes: int, agents: int = 0) -> Cluster:
    """A cluster with certificates, RULES, and the users alice, bob and root."""
    cluster = Cluster(kraken, nodes=nodes, agents=agents)
    users = os.path.join(cluster.folder, "users")
    with open(users, "w", encoding="utf-8") as file:
        file.write("".join(f"{user}:{HASH}\n" for user in ("alice", "bob", "root")))
    for name, folder in cluster.certify().items():
        with open(os.path.join(cluster.folder, f"{name}.yaml"), "a", encoding="utf-8") as file:
            file.write(f"tls: {{dir: {folder}}}\n")
            if name.startswith("node"):
                file.write(f"access:\n  htpasswd: {users}\n  rules:\n{RULES}")
    return cluster


def push(node: Node, who: dict[str, str], repository: str, tag: str, layer: bytes) -> list[Answer]:
    """Pushes an image with the headers `who`. Returns the responses up to the first failure."""
    answers = []
    config = b"{}"
    for content in (layer, config):
        answers.append(node.registry("POST", f"/v2/{repository}/blobs/uploads/", body=b"", headers=who))
        if answers[-1].status != 202:
            return answers
        location = answers[-1].headers["Location"]
        answers.append(node.registry("PUT", f"{location}?digest={digest_of(content)}", body=content, headers=who))
        assert answers[-1].status == 201, answers[-1]
    manifest = image_manifest((digest_of(config), len(config)), [(digest_of(layer), len(layer))])
    answers.append(node.registry("PUT", f"/v2/{repository}/manifests/{tag}", body=manifest, headers=who))
    return answers
