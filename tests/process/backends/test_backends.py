"""A backend beside the cluster: what is pushed arrives there, and comes back from there when every node was wiped."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile

import pytest

from tests.support.harness import (
    Cluster,
    Node,
    answers,
    digest_of,
    random_bytes,
    request,
    require_program,
    wait_for,
    write_layout,
)
from tests.support.harness.pulls import check_pull
from tests.support.harness.registry_server import docker_registry
from tests.support.harness.testfs import Site
from tests.support.harness.typist import Typist, code_blocks


def test_what_was_pushed_is_pulled_after_every_node_was_wiped(kraken):
    layers = [random_bytes(size, size) for size in (9_000_000, 70_000, 100)]
    with Site(kraken, agents=1) as site:
        site.store.start()
        site.cluster.start()
        manifest, _ = site.cluster.nodes[0].push_image("library/app", "v1", layers)
        wait_for(lambda: site.store.tag("library/app", "v1") == manifest, 60, "the tag is in the backend")
        site.wipe()
        check_pull(site.cluster.agents[0], "library/app", "v1", manifest, layers)
        for node in site.cluster.nodes:
            check_pull(node, "library/app", "v1", manifest, layers)
        assert sum(node.metric("kraken_blobs_refreshed_bytes_total") for node in site.cluster.nodes) < sum(map(len, layers)) + 10_000, "each blob once"
        for node in site.cluster.nodes:
            assert node.pull_manifest("library/app", "v2").status == 404
            assert node.registry("GET", f"/v2/library/app/blobs/{digest_of(b'nothing')}").status == 404


def test_a_docker_registry_on_the_same_storage_pulls_what_was_pushed_and_the_other_way_round(kraken):
    layers, theirs = [random_bytes(500_000, 1), b"small"], [random_bytes(400_000, 2)]
    with tempfile.TemporaryDirectory() as folder, Site(kraken) as site:
        site.store.start()
        site.cluster.start()
        manifest, _ = site.cluster.nodes[0].push_image("library/app", "v1", layers)
        wait_for(lambda: site.store.tag("library/app", "v1") == manifest, 60, "the tag is in the backend")
        other = Node(site.cluster, "node", 9, f"{site.cluster.subnet.prefix}.201")
        other.registry_port = 5000
        with open(f"{folder}/registry.yml", "w", encoding="utf-8") as file:
            file.write(f"version: 0.1\nstorage: {{filesystem: {{rootdirectory: {site.store.root}}}}}\nhttp: {{addr: '{other.host}:5000'}}\n")
        with subprocess.Popen([docker_registry(folder), "serve", f"{folder}/registry.yml"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as registry:
            try:
                wait_for(lambda: answers(other.host, 5000, "/v2/"), 30, "docker-registry answers")
                check_pull(other, "library/app", "v1", manifest, layers)
                assert other.registry("GET", "/v2/library/app/tags/list").json()["tags"] == ["v1"]
                pushed, _ = other.push_image("other/image", "v9", theirs)
                for node in site.cluster.nodes:
                    check_pull(node, "other/image", "v9", pushed, theirs)
                assert site.cluster.nodes[0].pull_manifest("library/app", pushed).status == 404, "it is another repository's"
            finally:
                registry.kill()


def pushed_wiped_and_pulled(kraken, entries, secret=None):
    layers = [random_bytes(3_000_000, 11), b"small"]
    with Site(kraken, agents=1, entries=entries) as site:
        site.cluster.start()
        manifest, _ = site.cluster.nodes[0].push_image("library/app", "v1", layers)
        wait_for(lambda: any("tasks.tag_written_back tag=library/app:v1" in node.log_text() for node in site.cluster.nodes), 60, "the tag is in the backend")
        site.wipe()
        check_pull(site.cluster.agents[0], "library/app", "v1", manifest, layers)
        check_pull(site.cluster.nodes[1], "library/app", "v1", manifest, layers)
        for node in site.cluster.nodes if secret else []:
            printed = subprocess.run([kraken, "config", "print", "--config", node.config], stdout=subprocess.PIPE, check=True).stdout.decode()
            served = request("GET", node.host, 14002, "/metrics").body.decode() + str(node.status())
            assert secret not in node.log_text() + printed + served, "a secret is told"


@pytest.mark.usefixtures("moto")
def test_s3_brings_back_what_was_pushed(kraken):
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../unit/storage/backend/s3_server.py")
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen([sys.executable, script, f"{folder}/ready"], stdin=subprocess.PIPE) as server:
        try:
            wait_for(lambda: os.path.exists(f"{folder}/ready") or server.poll() is not None, 300, "the S3 server is ready")
            with open(f"{folder}/ready", encoding="utf-8") as file:
                endpoint, bucket, key, secret = file.read().split()
            keys = f"aws_access_key_id: {key}, aws_secret_access_key: {secret}"
            pushed_wiped_and_pulled(kraken, [f"{{s3: {{endpoint: '{endpoint}', bucket: {bucket}, region: eu-central-1, disable_ssl: true, {keys}}}}}"], secret)
        finally:
            server.kill()


@pytest.mark.needs("skopeo")
@pytest.mark.usefixtures("moto")
def test_the_trial_of_the_page_as_it_is_typed(kraken):
    """With its S3 server, and on an address of the test's own."""
    here = os.path.dirname(os.path.abspath(__file__))
    section = "reference/backends.md", "Try a backend locally"
    (settings,), (typed,) = code_blocks(*section, language="yaml"), code_blocks(*section)
    with Cluster(kraken, nodes=1) as cluster:
        host = cluster.nodes[0].host
        typist = Typist(kraken, os.path.join(cluster.folder, "typed"))
        typist.environment["KRAKEN_HOST"] = host
        write_layout(os.path.join(typist.folder, "image"), [random_bytes(2_000_000, 5)])
        with open(os.path.join(typist.folder, "trial.yaml"), "w", encoding="utf-8") as file:
            file.write(settings)
        commands = typed.replace("127.0.0.1", host).replace("kraken node", f"kraken node --host {host}").splitlines()
        with open(os.path.join(typist.folder, "typed.sh"), "w", encoding="utf-8") as file:
            file.write("\n".join(["set -e", *commands, "wait"]))
        printed = typist.type(f"timeout 50 {here}/../../support/servers/s3.py -- bash typed.sh")  # all of them, if one waits in vain
        assert "pulled" in printed, printed


def test_redis_brings_back_what_was_pushed(kraken):
    with tempfile.TemporaryDirectory() as folder:
        socket_of = f"{folder}/socket"
        # Of Debian's redis-tools, which start no service: the server goes by the name that it is called by.
        with subprocess.Popen(
            ["redis-server", "--bind", "127.0.0.1", "--port", "0", "--unixsocket", socket_of, "--save", "", "--dir", folder],
            executable=require_program("redis-check-rdb"),
            stdout=subprocess.DEVNULL,
        ) as server:
            try:
                wait_for(lambda: os.path.exists(socket_of), 20, "Redis answers")
                # A port that is free now, which the server itself looks for.
                port = next(port for port in range(20000, 30000) if b"OK" in redis_cli(socket_of, "CONFIG", "SET", "port", str(port)))
                redis = f"redis: {{addr: '127.0.0.1:{port}'}}"
                pushed_wiped_and_pulled(kraken, [f"{{redis_blob: {{{redis}}}, name_path: identity}}", f"{{redis_tag: {{{redis}}}, name_path: identity}}"])
            finally:
                server.kill()


def redis_cli(socket_of, *words):
    return subprocess.run(["redis-cli", "-s", socket_of, *words], stdout=subprocess.PIPE, check=False).stdout


def test_blobs_whose_every_copy_is_lost_come_back_from_the_backend(kraken):
    layer = random_bytes(5_000_000, 3)
    with Site(kraken) as site:
        site.store.start()
        site.cluster.start()
        manifest, _ = site.cluster.nodes[0].push_image("library/app", "v1", [layer])
        wait_for(lambda: site.store.tag("library/app", "v1") == manifest, 60, "the tag is in the backend")
        for node in site.cluster.nodes:
            node.kill()
            shutil.rmtree(os.path.join(node.folder, "blobs"))
        site.cluster.start()
        check_pull(site.cluster.nodes[2], "library/app", "v1", manifest, [layer])


def test_backend_check_says_what_is_missing(kraken):
    with Site(kraken) as site:
        words = [kraken, "backend", "check", "--config", site.cluster.nodes[0].config]
        down = subprocess.run(words, capture_output=True, text=True, check=False)
        assert down.returncode == 1 and "refused" in down.stdout, down
        site.store.start()
        good = subprocess.run(words, capture_output=True, text=True, check=False)
        assert good.returncode == 0 and "good" in good.stdout, good
        assert not [name for _, _, names in os.walk(site.store.root) for name in names], "nothing of it stays"


def test_backend_check_tries_blobs_alone_where_no_tag_can_be(kraken):
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../unit/storage/backend/hdfs_server.py")
    with tempfile.TemporaryDirectory() as folder, subprocess.Popen([sys.executable, script, f"{folder}/ready"], stdin=subprocess.PIPE) as server:
        try:
            wait_for(lambda: os.path.exists(f"{folder}/ready") or server.poll() is not None, 60, "the HDFS server is ready")
            with open(f"{folder}/ready", encoding="utf-8") as file:
                namenodes = file.read().split()
            config = f"{folder}/node.yaml"
            with open(config, "w", encoding="utf-8") as file:
                file.write(f"backends: [{{namespace: .*, backend: {{hdfs: {{namenodes: {namenodes}, username: kraken}}, name_path: identity}}}}]\n")
            checked = subprocess.run([kraken, "backend", "check", "--config", config], capture_output=True, text=True, check=False)
            assert checked.returncode == 0 and "good" in checked.stdout, checked
        finally:
            server.kill()


def test_a_push_never_waits_for_the_backend_and_arrives_when_it_is_back(kraken):
    layer = random_bytes(200_000, 5)
    with Site(kraken) as site:
        site.cluster.start()
        for number in range(20):
            manifest, _ = site.cluster.nodes[number % 3].push_image("library/app", "latest", [layer, str(number).encode()])
        site.cluster.nodes[0].kill()
        site.cluster.nodes[0].start()
        site.cluster.wait_ready()
        site.store.start()
        wait_for(lambda: site.store.tag("library/app", "latest") == manifest, 120, "the last value is in the backend")
        check_pull(site.cluster.nodes[1], "library/app", "latest", manifest, [layer])


def test_a_deleted_tag_does_not_come_back_from_the_backend(kraken):
    with Site(kraken) as site:
        site.store.start()
        site.cluster.start()
        manifest, _ = site.cluster.nodes[0].push_image("library/app", "v1", [b"a layer"])
        wait_for(lambda: site.store.tag("library/app", "v1") == manifest, 60, "the tag is in the backend")
        site.store.stop()
        assert site.cluster.nodes[1].registry("DELETE", "/v2/library/app/manifests/v1").status == 202
        for node in site.cluster.nodes:
            assert node.pull_manifest("library/app", "v1").status == 404
        site.store.start()
        wait_for(lambda: site.store.tag("library/app", "v1") is None, 60, "the tag is deleted in the backend")
        assert site.cluster.nodes[2].pull_manifest("library/app", "v1").status == 404


@pytest.mark.needs("skopeo")
def test_an_image_of_a_real_registry_is_pulled_whole(kraken):
    """Of Debian's docker-registry, or the one that KRAKEN_TEST_REGISTRY names, as https://host/repository:tag."""
    with Cluster(kraken, nodes=1) as cluster, contextlib.ExitStack() as stack:
        image = os.environ.get("KRAKEN_TEST_REGISTRY")
        if not image:
            other = Node(cluster, "node", 9, f"{cluster.subnet.prefix}.201")
            other.registry_port = 5000
            with open(other.config, "w", encoding="utf-8") as file:
                file.write(f"version: 0.1\nstorage: {{filesystem: {{rootdirectory: {other.folder}}}}}\nhttp: {{addr: '{other.host}:5000'}}\n")
            command = [docker_registry(cluster.folder), "serve", other.config]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)).kill)
            wait_for(lambda: answers(other.host, 5000, "/v2/"), 30, "docker-registry answers")
            other.push_image("library/app", "v1", [random_bytes(3_000_000, 12)])
            image = f"http://{other.host}:5000/library/app:v1"
        address, name = re.fullmatch(r"(\w+://[^/]+)/(.+)", image).groups()
        login = {key: os.environ.get(f"KRAKEN_TEST_REGISTRY_{key.upper()}", "") for key in ("username", "password")}
        cluster.node_yaml = f"backends: [{{namespace: .*, backend: {{registry_blob: {{address: '{address}', security: {{basic: {json.dumps(login)}}}}}}}}}]\n"
        node = cluster.nodes[0]
        cluster.write_config(node)
        cluster.start()
        # skopeo compares every blob with its digest.
        subprocess.run(
            ["skopeo", "copy", "--quiet", "--src-tls-verify=false", f"docker://{node.host}:15000/{name}", f"dir:{cluster.folder}/pulled"],
            check=True,
            timeout=300,
        )


def test_an_upstream_registry_is_read_and_may_die(kraken):
    layer, unseen = random_bytes(3_000_000, 7), random_bytes(1000, 8)
    with Cluster(kraken, nodes=1) as upstream:
        upstream.start()
        manifest, _ = upstream.nodes[0].push_image("library/app", "v1", [layer])
        upstream.nodes[0].push_image("library/app", "v2", [unseen])
        entry = f"backends: [{{namespace: library/.*, backend: {{registry_blob: {{address: 'http://{upstream.nodes[0].host}:15000'}}}}}}]\n"
        with Cluster(kraken, agents=1, node_yaml=entry) as cluster:
            cluster.start()
            check_pull(cluster.agents[0], "library/app", "v1", manifest, [layer])
            assert cluster.nodes[0].pull_manifest("library/app", "v3").status == 404
            assert cluster.nodes[0].pull_manifest("other/app", "v1").status == 404, "without an entry nothing outside is asked"
            # What is pushed into such a namespace succeeds, and stays here.
            pushed, _ = cluster.nodes[1].push_image("library/mine", "v1", [b"mine"])
            upstream.nodes[0].kill()
            for node in cluster.nodes:
                check_pull(node, "library/mine", "v1", pushed, [b"mine"])
            check_pull(cluster.nodes[0], "library/app", manifest, manifest, [layer])
            check_pull(cluster.agents[0], "library/app", "v1", manifest, [layer])
            answer = cluster.nodes[0].pull_manifest("library/app", "v2")
            assert answer.status == 503, answer
