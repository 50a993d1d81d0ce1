"""A file gets one verdict: from `config check`, `config print`, a start and a reload."""

import signal
import subprocess
from pathlib import Path

import pytest

from tests.support.harness import Cluster, Production, wait_for

PASSWORD = "hunter2"


def test_what_fails_the_check_neither_starts_nor_reloads(kraken: str, tmp_path: Path) -> None:
    (tmp_path / "empty").write_text(" \n")
    upstream = "backends: [{namespace: .*, backend: {registry_blob: {%s}}}]"
    refused = {
        "backends: [{namespace: .*, delete: false, backend: {testfs: {addr: '127.0.0.1:1'}}}]": "use `never`",
        "backends: [{namespace: .*, backend: {s3: {bucket: images, endpoint: 'http://127.0.0.1:1'}}}]": "`disable_ssl` is false",
        "---\nlog: {level: debug}": "a second document",
        "protect: [{repositories: [a], tags: 'v*', from: [overwrite]}]": 'write "v.*"',
        upstream % f"address: 'me:{PASSWORD}@127.0.0.1:1'": "password before the host",
        upstream % f"address: '127.0.0.1:1', security: {{basic: {{username: me, password_file: '{tmp_path}/empty'}}}}": "the secret is empty",
    }
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.start().nodes[0]
        valid = Path(node.config).read_text()
        for settings, cause in refused.items():
            Path(node.config).write_text(f"{valid}{settings}\n")
            for words in (["config", "check"], ["config", "print"], ["node"]):
                done = subprocess.run([kraken, *words, "--config", node.config], capture_output=True, text=True, check=False, timeout=60)
                assert (done.returncode, done.stdout) == (3, "") and cause in done.stderr and PASSWORD not in done.stderr, done
            before = node.log_text().count("config.not_reloaded")
            node.running.send_signal(signal.SIGHUP)
            wait_for(lambda before=before: node.log_text().count("config.not_reloaded") > before, 20, f"the reload fails with {cause}")
        assert "config.reloaded" not in node.log_text() and PASSWORD not in node.log_text()


@pytest.mark.shared
def test_commands_refuse_what_files_refuse(cluster: Production, team: str) -> None:
    for words, cause in (
        (["quota", "set", f"{team}/**", "500"], "500 needs a unit"),
        (["retention", "set", f"{team}/**", "--tags", "pr-*", "--newest", "1"], 'write "pr-.*"'),
        (["retention", "set", f"{team}/**", "--tags", "pr-.*", "--pushed-within", "1M"], "minutes or months"),
        (["token", "create", team, "--may", "pull", "--on", f"{team}/**", "--ttl", "1d6M"], "minutes or months"),
    ):
        done = cluster.run(*words)
        assert done.returncode != 0 and cause in done.stdout, done
