"""The CLI against mock servers: when it uses plain HTTP, and when it does not report success."""

import json
import shutil
import socket
import subprocess
from contextlib import closing
from pathlib import Path

from tests.support.harness import write_layout
from tests.support.harness.netns import Network
from tests.support.harness.upstream import Upstream, certificate


def run_in(home: Path, *words: str, **environment: str) -> subprocess.CompletedProcess[str]:
    environment |= {"HOME": str(home), "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    return subprocess.run(words, cwd=home, env=environment, capture_output=True, text=True, timeout=60, check=False)


def test_another_host_gets_plain_http_only_by_choice(kraken: str, tmp_path: Path) -> None:
    with Network(1) as network, closing(Upstream(host := f"{network.net}.254", 0)) as server:
        digest, address = server.image("v1", [b"layer"]), f"{host}:{server.server.server_port}"
        server.refusals["/referrers/"] = 404
        cli = (tmp_path, *network.places[0].prefix, kraken)
        for words in ("cert ca --dir pki", "cert issue client --dir pki --label ci"):
            assert run_in(*cli, *words.split()).returncode == 0
        write_layout(str(tmp_path / "image"), [b"layer"])
        for command in ("pull {}/app:v1 out", "push image {}/app:v1", "status --host {}", "swarm ls --host {}"):
            for written, environment in ((address, {"KRAKEN_CA": "pki/ca.crt"}), (address, {"KRAKEN_CERT": "pki/ci"}), (f"https://{address}", {})):
                done = run_in(*cli, *command.format(written).split(), **environment)
                assert done.returncode == 4 and f"write http://{address}" in done.stderr, done
            done = run_in(*cli, *command.format(address).split(), KRAKEN_CA="missing.crt")
            assert done.returncode != 0 and "missing.crt" in done.stderr, done
        assert not server.requests

        assert run_in(*cli, "pull", f"{address}/app:v1", "out").stdout.strip() == digest
        assert run_in(*cli, "pull", f"http://{address}/app:v1", "out", KRAKEN_CA="pki/ca.crt").stdout.strip() == digest

        server.password = "alice:secret"
        (tmp_path / "config.json").write_text(json.dumps({"auths": {address: {"username": "alice", "password": "secret"}}}))
        for written in (address, f"http://{address}"):
            assert run_in(*cli, "pull", f"{written}/app:v1", "out", DOCKER_CONFIG=".").returncode != 0


def test_a_failed_verification_ends_a_pull(kraken: str, tmp_path: Path) -> None:
    with closing(Upstream("127.0.0.1", 0, certificate(str(tmp_path), "stranger", "127.0.0.1", days=2))) as server:
        address = f"127.0.0.1:{server.server.server_port}"
        (tmp_path / "kraken").mkdir()
        (tmp_path / "kraken/login.json").write_text(json.dumps({"host": "127.0.0.1", "authorization": "Basic YTpi", "ca": ""}))
        for words in (("pull", f"{address}/app:v1", "out"), ("swarm", "ls", "--host", address)):
            done = run_in(tmp_path, kraken, *words, XDG_CONFIG_HOME=str(tmp_path), KRAKEN_CERT="")
            assert done.returncode == 1 and "cannot verify the certificate" in done.stderr, done


def test_a_pull_into_a_layout_is_complete_or_says_so(kraken: str, tmp_path: Path) -> None:
    with closing(Upstream("127.0.0.1", 0)) as server:
        digest = server.image("v1", [b"layer"])
        server.refusals["/referrers/"] = 404
        pull = (tmp_path, kraken, "pull", f"127.0.0.1:{server.server.server_port}/app:v1", "out")
        write_layout(str(tmp_path / "out"), [b"the user's own"])
        index = json.loads((tmp_path / "out/index.json").read_text())
        index["manifests"][0]["annotations"] = {"org.opencontainers.image.ref.name": "v1"}
        (tmp_path / "out/index.json").write_text(json.dumps(index))
        assert "--overwrite" in run_in(*pull).stderr and server.blob_reads == 0
        assert run_in(*pull, "--overwrite").returncode == 0, "a registry without the referrers API is no failure"

        server.refusals["/referrers/"] = 403
        done = run_in(*pull)
        assert (done.returncode, done.stdout.strip()) == (8, digest) and "--no-attachments" in done.stderr, done
        assert run_in(*pull, "--no-attachments").returncode == 0


def test_push_all_refuses_two_images_of_one_name(kraken: str, tmp_path: Path) -> None:
    entries = []
    for name in ("a", "b"):
        write_layout(str(tmp_path / name), [name.encode()])
        entries += json.loads((tmp_path / name / "index.json").read_text())["manifests"]
        entries[-1]["annotations"] = {"org.opencontainers.image.ref.name": "v1"}
    shutil.copytree(tmp_path / "b", tmp_path / "a", dirs_exist_ok=True)
    (tmp_path / "a/index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": entries}))
    with closing(Upstream("127.0.0.1", 0)) as server:
        done = run_in(tmp_path, kraken, "push", "--all", "a", f"127.0.0.1:{server.server.server_port}/app")
        assert done.returncode != 0 and "--select" in done.stderr and not server.requests, done


def test_a_denied_name_with_a_host_is_tried_as_a_mirrored_image(kraken: str, tmp_path: Path) -> None:
    with closing(Upstream("127.0.0.1", 0)) as server:
        digest = server.image("v1", [b"layer"])
        server.refusals |= {"/v2/quay.io/": 401, "/referrers/": 404}
        assert run_in(tmp_path, kraken, "pull", f"127.0.0.1:{server.server.server_port}/quay.io/app:v1", "out").stdout.strip() == digest


def test_explain_access_gives_no_verdict_without_a_node(kraken: str, tmp_path: Path) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        question = "explain access --as user:alice --repository app --verb pull"
        done = run_in(tmp_path, kraken, *question.split(), KRAKEN_HOST=f"127.0.0.1:{closed.getsockname()[1]}")
    assert (done.returncode, done.stdout) == (4, ""), done


def test_no_command_prints_an_escape_sequence(kraken: str, tmp_path: Path) -> None:
    made, unknown = run_in(tmp_path, kraken, "cert", "ca", "--dir", "a\x1b[31m"), run_in(tmp_path, kraken, "a\x1b[31m")
    assert "a\\x1b[31m/ca.crt\n" in made.stdout and "a\\x1b[31m" in unknown.stderr
