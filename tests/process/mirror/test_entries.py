"""An entry of registry.mirrors with an account, a CA and a path: in a running node, and in `kraken serve`."""

import base64
import contextlib
import json
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.harness import SLACK, Cluster, wait_for
from tests.support.harness.environment import isolated_environment
from tests.support.harness.netns import Network
from tests.support.harness.upstream import Upstream, certificate


@pytest.mark.needs("openssl")
def test_a_node_without_mirrors_takes_one_and_its_new_files_by_a_reload(kraken, tmp_path):
    with Cluster(kraken, nodes=1) as cluster:
        node, host = cluster.nodes[0], f"{cluster.subnet.prefix}.200"
        right, wrong = (certificate(str(tmp_path), name, host, 2) for name in ("right", "wrong"))
        upstream = cluster.cleanup.enter_context(contextlib.closing(Upstream(host, 0, right)))
        upstream.password = "me:hunter2"
        upstream.image("v1", [b"layer"])
        cluster.start()

        def reload(outcome):
            before = node.log_text().count(outcome)
            node.process.send_signal(signal.SIGHUP)
            wait_for(lambda: node.log_text().count(outcome) > before, 20, outcome)

        def pull():
            return node.registry("GET", "/v2/team/app/manifests/v1?ns=old.test").status

        ca, password = tmp_path / "ca.crt", tmp_path / "password"
        url = f"https://{host}:{upstream.server.server_port}/api/docker"
        entry = {"host": "old.test", "url": url, "username": "me", "password_file": str(password), "ca": str(ca)}
        cluster.node_yaml = f"registry: {json.dumps({'mirrors': [entry]})}\n"
        cluster.write_config(node)
        for missing, content in ((password, "hunter2\n"), (ca, Path(wrong + ".crt").read_text())):
            check = cluster.run("config", "check", node.config)
            assert check.returncode == 3 and str(missing) in check.stdout, check
            reload("config.not_reloaded")
            missing.write_text(content)
        reload("config.reloaded")
        assert pull() == 503
        shutil.copy(right + ".crt", ca)
        reload("config.reloaded")
        wait_for(lambda: pull() == 200, 20, "the new CA is used")
        assert "/api/docker/v2/team/app/manifests/v1" in upstream.requests
        assert all(path.startswith("/api/docker/v2/") for path in upstream.requests), upstream.requests


@pytest.mark.needs("openssl")
def test_the_trial_uses_a_saved_login_moves_its_ports_and_keeps_edits(kraken, tmp_path):
    with Network(1) as network, contextlib.ExitStack() as cleanup:
        (place,), data, address = network.places, tmp_path / "data", f"{network.net}.254"
        pem = certificate(str(tmp_path), "registry", address, 2)
        upstream = cleanup.enter_context(contextlib.closing(Upstream(address, 0, pem)))
        upstream.password = "me:hunter2"
        digest, host = upstream.image("v1", [b"layer"]), f"{address}:{upstream.server.server_port}"
        (tmp_path / "config.json").write_text(json.dumps({"auths": {host: {"auth": base64.b64encode(b"me:hunter2").decode()}}}))
        (tmp_path / "more.yaml").write_text(json.dumps({"registry": {"mirrors": [{"host": host, "ca": pem + ".crt"}]}}))
        options = {"env": isolated_environment() | {"DOCKER_CONFIG": str(tmp_path)}, "text": True, "cwd": tmp_path}

        @contextlib.contextmanager
        def serving(*more):
            command = [*place.prefix, kraken, "serve", "--data", data, "--mirror", host, "--config", "more.yaml", *more]
            with subprocess.Popen(command, stdout=subprocess.PIPE, **options) as serve:
                try:
                    yield "".join(serve.stdout.readline() for _ in range(8))
                finally:
                    serve.terminate()

        with serving("--port-offset", "100", "--port", "5555") as said:
            assert "localhost:5555" in said and "localhost:16100" in said and "saved login" in said, said
            pull = [*place.prefix, kraken, "pull", f"localhost:16100/{host.replace(':', '-')}/team/app:v1", "pulled"]
            assert digest in subprocess.check_output(pull, timeout=60 * SLACK, **options)

        edited = (data / "node.yaml").read_text() + "admin: {port: 14444}\n"
        (data / "node.yaml").write_text(edited)
        with serving("--all-addresses") as said:
            assert "localhost:14444" in said and "is not used" in said, said
        assert (data / "node.yaml").read_text() == edited
        assert "hunter2" not in (data / "node.generated.yaml").read_text()
