"""Tags that are protected stay, old ones go by rule, and a command lists exactly what it then deletes."""
import subprocess

from tests.support.harness import Cluster, digest_of, random_bytes, wait_for

RULES = """
gc: {hold: 1s, grace: 1s}
retention:
  - repositories: ["ci/**"]
    tags: [{match: "pr-.*", keep: {newest: 2}}]
    untagged: {keep: {pushed_within: 2s}}
  - {repositories: [used], tags: [{match: ".*", keep: {pulled_within: 1s}}]}
protect:
  - {repositories: ["prod/*"], tags: "v.*", from: [overwrite, delete]}
"""


def run(kraken, node, *words, code=0):
    """`kraken ...`; what it printed, to standard error where it fails."""
    done = subprocess.run([kraken, *words, "--host", node.host], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == code, done
    return done.stdout if code == 0 else done.stderr


def tags_of(node, repository):
    return node.registry("GET", f"/v2/{repository}/tags/list").json()["tags"]


def refused(answer, sentence):
    assert answer.status == 403, answer
    error = answer.json()["errors"][0]
    assert error["code"] == "DENIED" and sentence in error["message"], answer


def check_protection(cluster):
    first, second, third = cluster.nodes
    released, _ = first.push_image("prod/app", "v1", [random_bytes(1000, 1)])
    other = second.push_image("prod/app", "latest", [random_bytes(1000, 2)])[0]
    assert second.push_image("prod/app", "v1", [random_bytes(1000, 1)])[0] == released, "the same again"

    body = third.pull_manifest("prod/app", "latest")
    headers = {"Content-Type": body.headers["Content-Type"]}
    stays = "prod/app:v1 is protected"
    refused(third.registry("PUT", "/v2/prod/app/manifests/v1", body=body.body, headers=headers), stays)
    refused(third.registry("PUT", f"/v2/prod/app/manifests/{other}?tag=new&tag=v1", body=body.body, headers=headers), stays)
    assert first.put_tag("prod/app:v1", other).status == 403
    refused(first.registry("DELETE", "/v2/prod/app/manifests/v1"), stays)
    refused(first.registry("DELETE", f"/v2/prod/app/manifests/{released}"), stays)
    assert tags_of(second, "prod/app") == ["latest", "v1"]
    assert digest_of(second.pull_manifest("prod/app", "v1").body) == released
    assert first.registry("DELETE", f"/v2/prod/app/manifests/{other}").status == 202


def lines_of(kraken, node, *words):
    """What a run names, without how long ago it was pushed and pulled; and its last line."""
    *lines, last = run(kraken, node, "retention", "run", *words).splitlines()
    return [line.split(", pushed")[0] for line in lines], last


def test_rules_and_repositories(kraken):
    with Cluster(kraken, node_yaml=RULES) as cluster:
        first, second, third = cluster.start().nodes
        check_protection(cluster)

        for number in range(4):
            cluster.nodes[number % 3].push_image("ci/app", f"pr-{number}", [random_bytes(1000, f"layer {number}")])
        first.push_image("ci/app", "main", [random_bytes(1000, "first main")])
        second.push_image("ci/app", "main", [random_bytes(1000, "second main")])
        _, (layer,) = third.push_image("other", "pr-0", [random_bytes(1000, 3)])
        third.push_image("used", "old", [random_bytes(1000, 4)])  # stays: pulls are not noted for long enough yet
        assert first.pull_manifest("ci/app", "pr-0").status == 200
        assert first.get_tag("ci/app:pr-1").status == 200
        wait_for(lambda: len(lines_of(kraken, first, "--dry-run")[0]) == 3, 30, "all that is let go is old enough")
        would_go, sum_of_them = lines_of(kraken, first, "--dry-run")
        assert len(would_go) == 3 and sum_of_them == "2 tags and 1 manifest would be deleted", (would_go, sum_of_them)
        wait_for(lambda: run(kraken, first, "retention", "run", "--dry-run").count(", pulled ") == 2, 120, "the pulls of both tags are written down")
        assert "pass `--yes` to delete" in run(kraken, first, "retention", "run", code=1)
        assert lines_of(kraken, second, "--dry-run")[0] == would_go, "nothing went yet"
        went, sum_of_them = lines_of(kraken, third, "--yes")
        assert went == would_go and sum_of_them == "2 tags and 1 manifest deleted", (went, sum_of_them)
        assert tags_of(first, "ci/app") == ["main", "pr-2", "pr-3"]
        assert tags_of(first, "other") == ["pr-0"]
        assert len(lines_of(kraken, first, "--yes")[0]) == 2, "the images of both tags"

        assert "cannot prompt for confirmation" in run(kraken, first, "repo", "rm", "other", code=1)
        assert "1 manifests deleted, with 1 tags" in run(kraken, second, "repo", "rm", "other", "--yes")
        assert third.registry("GET", "/v2/other/tags/list").status == 404
        assert "repository other not found" in run(kraken, first, "repo", "rm", "other", code=5)
        assert "protected tags" in run(kraken, first, "repo", "rm", "prod/app", "--yes", code=1)
        assert tags_of(second, "prod/app") == ["v1"]
        wait_for(lambda: not any(node.has_file(layer) for node in cluster.nodes), 60, "the disks have the room of the repository back")
