"""Real Hugging Face clients against agents, with a mock hub upstream."""

import http.client
import json
import select
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.process.models.site import ISSUER, USERS_TOKEN, Site, output_of, read_tree
from tests.support.harness import OCI_MANIFEST, digest_of, random_bytes, wait_for
from tests.support.harness.access import basic
from tests.support.harness.disks import small_disk
from tests.support.harness.hub import CLIENTS, PORT, TOKEN

MB = 1 << 20


def model(seed: int, weight_bytes: int = MB) -> dict[str, bytes]:
    return {"config.json": random_bytes(1000, seed), "model.safetensors": random_bytes(weight_bytes, seed + 1000)}


@pytest.mark.sanitized
@pytest.mark.external
def test_the_hub_sends_each_requested_file_once(site: Site) -> None:
    wanted = model(1, 5 * MB) | {"tokenizer.json": random_bytes(300_000, 2), "empty": b"", "nested/resolve/100%25 ü#.txt": b"odd", "copy.txt": b"odd"}
    commit = site.hub.publish("Acme/Big_-_Model", wanted | {"unused.bin": random_bytes(MB, 3)})
    site.hub.cut.add("model.safetensors")
    with ThreadPoolExecutor() as pool:
        snapshots = list(pool.map(lambda i: site.snapshot("'Acme/Big_-_Model', ignore_patterns='*.bin'", agent=i, version=CLIENTS[i]), range(2)))
    for snapshot in snapshots:
        assert snapshot.name == commit and read_tree(snapshot) == wanted
    assert site.agents[0].registry("HEAD", "/hf/Acme/Big_-_Model/resolve/main/unused.bin").headers["Content-Length"] == str(MB)
    assert site.hub.sent["Acme/Big_-_Model", "unused.bin"] == 0
    # While a fetch is slow, nodes may read ranges ahead of it.
    assert all(site.hub.sent["Acme/Big_-_Model", path] <= 1.3 * len(content) for path, content in wanted.items()), site.hub.sent
    code = f"result = hf.HfApi().verify_repo_checksums('Acme/Big_-_Model', local_dir='{snapshots[0]}'); print(result.checked_count, result.mismatches)"
    assert output_of(site.client(code)).endswith(f"{len(wanted)} []")


@pytest.mark.sanitized
def test_requests_to_all_nodes_wait_for_one_slow_import(site: Site) -> None:
    commit = site.hub.publish("acme/slow", {"slow.json": b"x" * 1000})
    held = site.hub.held["slow.json"] = threading.Event()
    with ThreadPoolExecutor() as pool:
        answers = [pool.submit(server.registry, "GET", "/hf/api/models/acme/slow?unknown=1") for server in (*site.nodes, site.agents[0])]
        time.sleep(7)  # longer than any tag read waits
        held.set()
    assert [answer.result().json()["sha"] for answer in answers] == [commit] * 4
    assert site.hub.sent["acme/slow", "slow.json"] == 1000


def test_the_next_download_gets_a_branch_that_has_moved(site: Site) -> None:
    for version in (b"old", b"new"):
        commit = site.hub.publish("acme/moving", {"moving.json": version})
        if version == b"new":  # its import takes longer than a cached tag waits for an upstream
            held = site.hub.held["moving.json"] = threading.Event()
            threading.Timer(4, held.set).start()
        answer = site.agents[0].registry("GET", "/hf/acme/moving/resolve/main/moving.json")
        assert (answer.body, answer.headers["X-Repo-Commit"], answer.headers["Warning"]) == (version, commit, None)
    site.hub.revision_headers["acme/moving"] = {"Kraken-Stale": "age=unknown, index=0"}  # another cache, whose own hub is down
    answer = site.agents[0].registry("GET", "/hf/acme/moving/resolve/main/moving.json")
    assert answer.body == b"new" and answer.headers["Warning"]


def test_a_kernel_and_the_hubs_word_on_its_publisher(site: Site) -> None:
    commit, agent = site.hub.publish("kernels/acme/activation", {"build/ops.py": b"kernel"}, "v1"), site.agents[0]
    assert agent.registry("GET", "/hf/api/kernels/acme/activation/revision/v1").json()["sha"] == commit
    assert agent.registry("GET", f"/hf/kernels/acme/activation/resolve/{commit}/build/ops.py").body == b"kernel"
    assert agent.registry("GET", "/hf/api/organizations/acme/overview").json()["trustedKernelPublisher"] is True
    assert agent.registry("GET", "/hf/api/organizations/stranger/overview").status == 503


def test_a_dropped_model_is_imported_again(site: Site) -> None:
    files = model(21, 200_000)
    commit = site.hub.publish("acme/dropped", files)
    for agent in range(2):
        snapshot = site.snapshot("'acme/dropped'", agent=agent)
        assert snapshot.name == commit and read_tree(snapshot) == files
        assert "is dropped" in site.must("cache", "drop", "hf/acme/dropped")


def test_data_sets_revisions_and_other_spellings(site: Site) -> None:
    rows = {"data/train/0.parquet": random_bytes(100_000, 4), "README.md": b"rows"}
    site.hub.publish("datasets/rows", rows, "refs/pr/1")
    assert read_tree(site.snapshot("'rows', repo_type='dataset', revision='refs/pr/1'")) == rows
    agent, tree = site.agents[0], "/hf/api/datasets/rows/tree/refs%2Fpr%2F1"
    for rest, paths in {"": ["README.md", "data"], "/data": ["data/train"], "/data?recursive=True": ["data/train", "data/train/0.parquet"]}.items():
        assert [entry["path"] for entry in agent.registry("GET", tree + rest).json()] == paths
    part = agent.registry("GET", "/hf/datasets/rows/resolve/refs%2Fpr%2F1/data/train/0.parquet", headers={"Range": "bytes=-8"})
    assert (part.status, part.body) == (206, rows["data/train/0.parquet"][-8:])

    site.hub.publish("Acme/Exact", model(5))
    site.hub.aliases["acme/former"] = site.hub.aliases.pop("acme/exact")  # renamed, at a mirror that minds the case
    for name in ("Acme/Exact", "acme/exact", "acme/former"):
        assert agent.registry("GET", f"/hf/{name}/resolve/main/model.safetensors").body == model(5)["model.safetensors"]


@pytest.mark.parametrize("version", CLIENTS)
def test_clients_get_the_hubs_errors(site: Site, version: str) -> None:
    for name in ("acme/plain", "acme/untouched", "acme/closed"):
        site.hub.publish(name, model(6))
    site.hub.gated["acme/closed"] = "hf_another"
    expected = {
        "hf_hub_download('acme/absent', 'config.json')": "RepositoryNotFoundError",
        "hf_hub_download('acme/untouched', 'config.json', revision='v9')": "RevisionNotFoundError",
        "hf_hub_download('acme/plain', 'absent.json')": "EntryNotFoundError",
        "list_repo_tree('acme/plain', 'absent').__next__()": "EntryNotFoundError",
        "hf_hub_download('acme/closed', 'config.json')": "GatedRepoError",
    }
    assert site.errors(*expected, version=version) == list(expected.values())


def test_the_clusters_token_fetches_a_gated_model_and_rules_decide_who_reads_it(site: Site) -> None:
    site.hub.publish("meta/gated", model(7))
    site.hub.gated["meta/gated"] = TOKEN
    site.must("grant", f"user:{ISSUER}/system:serviceaccount:ml:server", "pull", "hf/meta/**")
    assert read_tree(site.snapshot("'meta/gated'", agent=2, token=site.issuer.sign(sub="system:serviceaccount:ml:server"))) == model(7)
    for token in (USERS_TOKEN, site.issuer.sign(sub="system:serviceaccount:ml:other")):
        assert site.errors("hf_hub_download('meta/gated', 'config.json')", agent=2, token=token) == ["GatedRepoError"]

    # A permission on another repository opens neither the cached manifest nor its files.
    stolen = site.nodes[0].pull_manifest("hf/meta/gated", "main").body
    forged = json.loads(stolen)
    forged["config"] |= {"digest": site.nodes[0].push_blob("team-b/app", b"{}"), "size": 2}
    forged["layers"] = [layer | {"urls": [site.hub.address]} for layer in forged["layers"]]
    assert site.nodes[0].registry("PUT", "/v2/team-b/app/manifests/main", body=json.dumps(forged), headers={"Content-Type": OCI_MANIFEST}).status == 201
    for revision, status in ((digest_of(stolen)[7:], 404), ("main", 400)):
        assert site.agents[2].registry("GET", f"/team-b/app/resolve/{revision}/config.json", headers=basic("bob")).status == status

    assert site.hub.tokens == {(PORT, TOKEN)}
    written = json.dumps(site.audit_records()) + "".join(process.log_text() for process in site.nodes + site.agents)
    assert TOKEN not in written and USERS_TOKEN not in written


def test_a_hub_token_counts_as_no_credentials(site: Site) -> None:
    site.hub.publish("open/model", model(8))
    site.must("grant", "anyone", "pull", "hf/open/**")
    assert site.agents[2].registry("GET", "/hf/api/models/open/model", headers={"Authorization": f"Bearer {USERS_TOKEN}"}).status == 200


def test_clients_outwait_a_slow_and_wrong_first_copy(site: Site) -> None:
    content = random_bytes(6 * MB, 9)
    site.hub.publish("acme/wrong", {"wrong.bin": content})
    site.hub.wrong.add("wrong.bin")
    held = site.hub.held["wrong.bin"] = threading.Event()
    clients = [site.client("print(hf.hf_hub_download('acme/wrong', 'wrong.bin'))", version=version) for version in CLIENTS]
    wait_for(lambda: site.hub.sent["acme/wrong", "wrong.bin"] > MB, 60, "the hub has sent wrong bytes")
    time.sleep(12)  # longer than these clients accept silence
    site.hub.wrong.clear()
    held.set()
    for output in map(output_of, clients):
        assert "timed out" not in output and Path(output.splitlines()[-1]).read_bytes() == content, output


@pytest.mark.sanitized
def test_a_file_costs_the_same_in_a_large_repository(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(site.hub, "page_size", 1000)
    files = {f"data/{i}.{'parquet' if i % 2 else 'json'}": b"row %d" % i for i in range(10_500)}
    commit = site.hub.publish("datasets/acme/web", files | {"Icon\r": b"odd"})
    for path in ("data/7.parquet", "data/8.json"):
        for server in (site.agents[0], site.nodes[1]):
            answer = server.registry("GET", f"/hf/datasets/acme/web/resolve/main/{path}")
            assert (answer.body, answer.headers["X-Repo-Commit"]) == (files[path], commit)
    assert site.hub.requests["datasets/acme/web"] < 30
    assert len(site.agents[0].registry("GET", "/hf/api/datasets/acme/web/tree/main/data").json()) == len(files)
    assert site.agents[0].registry("GET", f"/hf/datasets/acme/web/resolve/{commit}/data/8.parquet").headers["X-Error-Code"] == "EntryNotFound"


def test_small_files_are_imported_together_once_a_client_takes_many(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(site.hub, "page_size", 1000)
    small = {f"rows/{i:03}.json": b"small row %d" % i for i in range(120)}
    others = {"rows/005.parquet": b"in LFS", "rows/006.txt": random_bytes(100_000, "too large for a group")}
    commit = site.hub.publish("acme/rows", small | others)

    def get(agent: int, files: dict[str, bytes]) -> None:
        for path, content in files.items():
            assert site.agents[agent].registry("GET", f"/hf/acme/rows/resolve/{commit}/{path}").body == content

    def sent() -> dict[str, int]:
        return {path: size for (name, path), size in site.hub.sent.items() if name == "acme/rows"}

    def requests() -> float:
        return sum(node.metric("kr_http_requests_total", server="build_index") for node in site.nodes)

    few = dict(list(small.items())[:5])
    get(0, few)
    assert sent().keys() == few.keys()
    get(0, small)
    assert sent().keys() == small.keys()
    before = requests()
    get(1, small)
    assert 0 < requests() - before < len(small) / 4
    get(1, others)


def test_a_group_with_a_wrong_file_spoils_no_other(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    files = {f"spoiled/{i:02}.json": b"spoiled row %d" % i for i in range(30)}
    monkeypatch.setattr(site.hub, "wrong", {"spoiled/29.json"})
    site.hub.publish("acme/spoiled", files)
    for path in list(files)[:4]:
        assert site.agents[0].registry("GET", f"/hf/acme/spoiled/resolve/main/{path}").body == files[path]


def test_a_listed_revision_downloads_as_a_snapshot_or_whole(site: Site, tmp_path: Path) -> None:
    files = model(31) | {f"notes/{i}.txt": b"note" * i for i in range(25)}
    site.hub.publish("Acme/Listed", files)
    for version in CLIENTS:
        assert read_tree(site.snapshot("'Acme/Listed'", version=version)) == files
    site.must("pull", f"{site.agents[0].host}/hf/Acme/Listed", "--to", str(tmp_path))
    assert read_tree(tmp_path) == files
    assert "is dropped" in site.must("cache", "drop", "hf/Acme/Listed")


def test_the_other_download_routes(site: Site) -> None:
    commit, agent = site.hub.publish("acme/routes", model(32) | {"a/b.txt": b"plain"}), site.agents[0]
    code = """
hf.auth_check('acme/routes')
info, paths = hf.model_info('acme/routes'), hf.get_paths_info('acme/routes', ['a', 'a/b.txt', 'c'])
print(info.pipeline_tag, info.likes, info.tags, hf.list_repo_refs('acme/routes').branches[0].target_commit, *(one.path for one in paths))"""
    assert output_of(site.client(code)).endswith(f"fill-mask 7 [] {commit} a a/b.txt")
    assert agent.registry("GET", "/hf/acme/routes/raw/HEAD/a/b.txt").body == b"plain"
    assert agent.registry("GET", "/hf/acme/routes/raw/main/model.safetensors").body.startswith(b"version https://git-lfs")
    for path in ("api/whoami-v2", "api/models?search=x", "api/models/acme/routes/commits/main", "api/spaces/a/b", "spaces/a/b/resolve/main/app.py"):
        assert "serves only downloads" in agent.registry("GET", f"/hf/{path}").json()["error"]


def test_weights_outlast_a_squashed_history_and_a_limit_on_responses(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    files, agent = model(33, 5 * MB), site.agents[0]
    old = site.hub.publish("acme/squashed", files)
    assert agent.registry("GET", "/hf/api/models/acme/squashed").json()["sha"] == old
    site.hub.revisions["acme/squashed"].clear()
    site.hub.publish("acme/squashed", {"renamed.safetensors": files["model.safetensors"]})
    monkeypatch.setattr(site.hub, "response_bytes_max", 2 * MB)
    assert agent.registry("GET", f"/hf/acme/squashed/resolve/{old}/model.safetensors").body == files["model.safetensors"]


def test_the_ranges_of_a_file_spare_the_hubs_rate_limit(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    files = model(34, 16 * MB)
    site.hub.publish("acme/ranged", files)
    monkeypatch.setattr(site.hub, "response_bytes_max", MB)
    monkeypatch.setattr(site.hub, "urls_expire", False)
    assert site.agents[0].registry("GET", "/hf/acme/ranged/resolve/main/model.safetensors").body == files["model.safetensors"]
    assert site.hub.requests["acme/ranged"] < 16


def test_a_revision_with_a_wrong_file_or_path_is_not_imported(site: Site) -> None:
    site.hub.publish("acme/tampered", {"tampered.json": b"{}"})
    site.hub.wrong.add("tampered.json")
    site.hub.publish("acme/escaping", {"../outside": b"x"})
    for name, message in {"tampered": "does not match its git hash", "escaping": "leaves the directory"}.items():
        answer = site.agents[0].registry("GET", f"/hf/api/models/acme/{name}")
        assert message in answer.headers["X-Error-Message"] and "X-Error-Code" not in answer.headers, answer
    assert site.hub.sent["acme/escaping", "../outside"] == 0


def test_a_model_is_an_ordinary_image_to_other_commands(site: Site, tmp_path: Path) -> None:
    commit = site.hub.publish("Acme/Ordinary", model(10))
    site.must("pull", f"{site.agents[0].host}/hf/acme/ordinary:main", "--to", str(tmp_path))
    assert read_tree(tmp_path) == model(10)
    assert json.loads(site.must("tag", "get", f"hf/acme/ordinary:{commit}", "-o", "json"))["origin"] == "cached"
    site.hub.publish("Acme/Ordinary", model(10) | {"model.safetensors": random_bytes(MB, 11)}, "v2")
    assert site.agents[0].registry("GET", "/hf/api/models/acme/ordinary/revision/v2").status == 200
    site.must("preheat", "start", "hf/acme/ordinary:v2", "--nodes")
    assert any(node.has_file(digest_of(random_bytes(MB, 11))) for node in site.nodes)


def test_cached_revisions_outlast_an_outage_and_a_restart(site: Site) -> None:
    late, agent = random_bytes(MB, 13), site.agents[1]
    site.hub.publish("acme/kept", model(12) | {"late.bin": late})
    site.hub.publish("acme/uncached", model(14))
    site.snapshot("'acme/kept', ignore_patterns='*.bin'")
    weight = digest_of(model(12)["model.safetensors"])
    wait_for(lambda: any(f"blobs.refreshed digest={weight}" in node.log_text() for node in site.nodes), 30, "the nodes have stored the weights")
    site.hub.is_down = True
    try:
        for node in site.nodes:
            node.kill()
        site.wait_ready([node.start() for node in site.nodes])
        assert read_tree(site.snapshot("'acme/kept', ignore_patterns='*.bin'", agent=1)) == model(12)
        answer = agent.registry("HEAD", "/hf/acme/uncached/resolve/main/config.json")
        assert answer.status == 503 and "X-Error-Code" not in answer.headers
        waiting = http.client.HTTPConnection(agent.host, 16000, timeout=120)
        waiting.request("GET", "/hf/acme/kept/resolve/main/late.bin")
        assert select.select([waiting.sock], [], [], 60)[0], "the response begins during the outage"
    finally:
        site.hub.is_down = False
    response = waiting.getresponse()
    assert (response.status, response.read()) == (200, late)


def test_evicted_files_come_back_from_the_hub(kraken: str) -> None:
    with Site(kraken, nodes=1, agents=0) as site:
        (node,), files = site.nodes, model(15) | {"tokenizer.json": random_bytes(MB, 16)}
        site.cleanup.enter_context(small_disk(node.folder, "400m"))
        site.eviction = {"above": 2, "down_to": 1, "interval": "1s"}
        site.write_config(node)
        Path(node.folder, "ballast").write_bytes(bytes(16 * MB))
        site.hub.page_size = 1000
        site.hub.publish("acme/evicted", files | {f"{'long' * 50}{i}.bin": b"unused" for i in range(150)})  # small manifests always stay
        site.start()
        for _ in range(2):
            for path in ("tokenizer.json", "model.safetensors"):
                assert node.registry("GET", f"/hf/acme/evicted/resolve/main/{path}").body == files[path]
            wait_for(lambda: node.metric("kraken_blobs_evicted_bytes_total") >= 2 * MB, 60, "both files are evicted")
            node.stop()
            site.wait_ready([node.start()])
        assert node.has_file(node.pull_manifest("hf/acme/evicted", "main").headers["Docker-Content-Digest"])
        assert site.hub.sent["acme/evicted", "tokenizer.json"] >= 2 * MB
