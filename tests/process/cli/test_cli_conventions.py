"""What all commands have in common: spellings, help, completion, exit codes, image names, credentials and layouts."""

import base64
import json
import os
import re
import subprocess

import pytest

from tests.process.console.content import Repository
from tests.support.harness import Cluster, wait_for
from tests.support.harness.access import basic
from tests.support.harness.upstream import Upstream


def output_of(*words, **options):
    return subprocess.run(words, capture_output=True, text=True, check=False, **options)


def test_every_command_is_grouped_and_has_help(kraken):
    other = output_of(kraken, "--help").stdout.partition("\n [Other]\n")[2].partition("\n\n")[0]
    assert set(re.findall(r"^  (\w+)", other, re.MULTILINE)) == {"completion", "manual", "routes", "testfs", "version"}
    for words in (["user", "ls"], ["token", "list"], ["user", "rm"], ["token", "remove"], ["group", "ls"]):
        assert "--json" in output_of(kraken, *words, "--help").stdout, words
    assert output_of(kraken, "help").stdout == output_of(kraken, "--help").stdout
    assert "--config" in output_of(kraken, "help", "node").stdout
    assert "Usage: kraken cache pin " in output_of(kraken, "help", "cache", "pin").stdout
    assert "Subcommands:" in output_of(kraken, "user", "lst").stderr
    scrub = output_of(kraken, "repair", "scrub", "--help").stdout
    assert "--dry-run" in scrub and "--from-agents" not in scrub


@pytest.mark.full
@pytest.mark.needs("fish", "zsh")
def test_completion_works_in_each_shell(kraken, tmp_path):
    scripts = {
        "bash": "source <($K completion bash); COMP_WORDS=(kraken token ro) COMP_CWORD=2; _kraken; echo $COMPREPLY",
        "zsh": "source <($K completion zsh); COMP_WORDS=(kraken token ro) COMP_CWORD=2; emulate sh -c _kraken; echo $COMPREPLY",
        "fish": "$K completion fish | source; complete -C 'kraken token ro'",
    }
    for shell, script in scripts.items():
        done = output_of(shell, "-c", script, env={"K": kraken, "HOME": str(tmp_path), "PATH": f"{os.path.dirname(kraken)}:{os.environ['PATH']}"})
        assert "rotate" in done.stdout.split(), (shell, done)


@pytest.mark.shared
def test_removing_what_is_absent_has_one_exit_code(cluster, team):
    for words in (["token", team], ["quota", f"{team}/**"], ["retention", f"{team}/**"], ["user", team], ["tag", f"{team}/app:v1"]):
        assert [cluster.run(words[0], "rm", words[1], *more).returncode for more in ([], ["--if-exists"])] == [5, 0], words
    added = json.loads(cluster.run("group", "add", team, "user:alice", "--json").stdout)
    assert added == {"schema": "kraken.result/1", "exit_code": 0, "lines": [f"user:alice is in group:{team}"]}


@pytest.mark.shared
def test_a_layout_carries_several_images_with_their_signatures(cluster, team, tmp_path):
    node = cluster.nodes[0]
    app = Repository(node, f"team-a/{team}/app")
    platforms = [app.image(architecture=name) for name in ("amd64", "arm64")]
    index = app.index("v1", platforms)
    referrers = {subject["digest"]: app.artifact("application/spdx+json", subject=subject)["digest"] for subject in (index, platforms[1])}
    signature_tag = index["digest"].replace(":", "-") + ".sig"
    signature = app.artifact("application/vnd.dev.cosign.simplesigning.v1+json", signature_tag)
    database = Repository(node, f"team-a/{team}/db").image("v1", config=b"{}")
    for name in ("app", "db"):
        pulled = cluster.run("pull", f"{cluster.agents[0].host}:16000/team-a/{team}/{name}:v1", str(tmp_path / "bundle"))
        assert pulled.returncode == 0 and "warning" not in pulled.stdout, pulled
    entries = json.loads((tmp_path / "bundle/index.json").read_text())["manifests"]
    by_name = {one.get("annotations", {}).get("org.opencontainers.image.ref.name"): one["digest"] for one in entries}
    assert (by_name["v1"], by_name[f"team-a/{team}/app:v1"]) == (database["digest"], index["digest"]), "each name selects one image"

    guessed = cluster.run("push", str(tmp_path / "bundle"), f"{node.host}:5000/team-a/{team}/other:v1")
    assert guessed.returncode == 1 and f"team-a/{team}/db:v1 ({database['digest']})" in guessed.stdout, guessed

    # As alice, whom only Docker's file names.
    credentials = {"auth": basic("alice")["Authorization"].removeprefix("Basic ")}
    assert base64.b64decode(credentials["auth"]).startswith(b"alice:")
    (tmp_path / "config.json").write_text(json.dumps({"auths": {f"{node.host}:5000": credentials}}))
    push = [cluster.kraken, "push", "--all", str(tmp_path / "bundle"), f"{node.host}:5000/team-a/copy", "--ca", f"{cluster.folder}/pki/ca.crt"]
    assert output_of(*push, env={"HOME": str(tmp_path)}).returncode != 0
    pushed = output_of(*push, env={"HOME": str(tmp_path), "DOCKER_CONFIG": str(tmp_path)})
    assert pushed.returncode == 0 and pushed.stdout.count("\n") == 2, pushed

    copy = f"team-a/copy/team-a/{team}"
    for name, tag, image in (("app", "v1", index), ("app", signature_tag, signature), ("db", "v1", database)):
        assert node.pull_manifest(f"{copy}/{name}", tag).headers["Docker-Content-Digest"] == image["digest"]
    for subject, referrer in referrers.items():
        assert [one["digest"] for one in node.registry("GET", f"/v2/{copy}/app/referrers/{subject}").json()["manifests"]] == [referrer]


def test_a_mirror_is_checked_before_any_pull_and_known_by_its_host(kraken, tmp_path):
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        upstream = Upstream(cluster.nodes[0].host, 0)
        host = f"{cluster.nodes[0].host}:{upstream.server.server_port}"
        digest = upstream.image("v1", [b"layer"])
        upstream.refusals["/v2"] = 502
        cluster.node_yaml += f"registry: {{mirrors: ['http://{host}']}}\n"
        cluster.write_config(cluster.nodes[0])
        try:
            cluster.start()
            wait_for(lambda: re.search(f"Problem: .*{host}.* cannot be used", cluster.run("status").stdout), 30, "status names the upstream")
            upstream.refusals.clear()
            wait_for(lambda: "Problem" not in cluster.run("status").stdout, 60, "the problem ends")
            image = f"{host}/team/app:v1"
            for words in (["preheat", "start", image, "--agents", "*"], ["cache", "pin", image], ["cache", "status"], ["explain", "pull", image]):
                done = cluster.run(*words)
                assert done.returncode == 0 and image in done.stdout and "ns--" not in done.stdout, done
            for server in (f"{cluster.agents[0].host}:16000", f"{cluster.nodes[0].host}:5000"):
                assert digest in cluster.run("pull", f"{server}/{image}", str(tmp_path)).stdout
            assert digest in cluster.run("tag", "ls", f"{host}/team/app", "--json").stdout
            assert "ns--" in cluster.run("cache", "status", "--json").stdout
        finally:
            upstream.close()
