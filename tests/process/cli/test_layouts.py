"""`kraken push` and `pull` with saved images in other tools' forms: everything arrives, or no tag changes."""

import base64
import json
import random
import subprocess
import tarfile
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.process.cli.test_cli_transport import run_in
from tests.support.harness import OCI_MANIFEST, Cluster, digest_of, wait_for
from tests.support.harness.access import PASSWORD, basic, guarded

INDEX = "application/vnd.oci.image.index.v1+json"
TAG, NAME = "org.opencontainers.image.ref.name", "io.containerd.image.name"
FORMS = ("docker", "containerd", "skopeo", "skopeo-dir", "oras", "cosign")


def entry(manifest: bytes, annotations: dict[str, str] | None = None) -> dict:
    described = {"mediaType": json.loads(manifest)["mediaType"], "digest": digest_of(manifest), "size": len(manifest)}
    return described | ({"annotations": annotations} if annotations else {})


def path_of(content: bytes) -> str:
    return "blobs/" + digest_of(content).replace(":", "/")


@dataclass
class Image:
    """`files` has the manifests and blobs of the image and its attachments."""

    chance: random.Random
    repository: str = "app"
    tag: str = "v1"
    files: list[bytes] = field(default_factory=list)
    platforms: list[bytes] = field(default_factory=list)
    referrers: list[bytes] = field(default_factory=list)
    signatures: dict[str, bytes] = field(default_factory=dict)  # by the suffix of their tag
    top: bytes = b""

    def manifest(self, **more: object) -> bytes:
        config, layer = json.dumps({"id": self.chance.random()}).encode(), self.chance.randbytes(100)
        parts = [{"mediaType": "application/octet-stream", "digest": digest_of(blob), "size": len(blob)} for blob in (config, layer)]
        body = json.dumps({"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": parts[0], "layers": parts[1:], **more}).encode()
        self.files += [config, layer, body]
        return body

    def build(self, platforms: int) -> Image:
        self.platforms = [self.manifest() for _ in range(platforms)]
        self.top = self.platforms[0]
        if platforms > 1:
            listed = [entry(one) | {"platform": {"os": "linux", "architecture": f"cpu{i}"}} for i, one in enumerate(self.platforms)]
            self.top = json.dumps({"schemaVersion": 2, "mediaType": INDEX, "manifests": listed}).encode()
            self.files.append(self.top)
        return self

    def sign(self) -> Image:
        self.signatures = {suffix: self.manifest() for suffix in ("sig", "att") if self.chance.random() < 0.7}
        for _ in range(self.chance.randrange(3)):
            subject = self.chance.choice([self.top, *self.platforms, *self.referrers])
            self.referrers.append(self.manifest(subject=entry(subject)))
        return self

    def tags(self) -> dict[str, bytes]:
        return {self.tag: self.top} | {f"{digest_of(self.top).replace(':', '-')}.{suffix}": one for suffix, one in self.signatures.items()}


def entries_of(form: str, image: Image) -> list[dict]:
    if form == "cosign":  # its referrers have no entries
        kinds = {"image" if image.top in image.platforms else "imageIndex": image.top} | {f"{suffix}s": one for suffix, one in image.signatures.items()}
        return [entry(one, {"kind": f"dev.cosignproject.cosign/{kind}"}) for kind, one in kinds.items()]
    entries = [entry(one) for one in image.referrers + (image.platforms if form == "oras" else [])]
    for tag, one in image.tags().items():
        whole = f"{image.repository}:{tag}"
        entries.append(entry(one, {"oras": {TAG: tag}, "skopeo": {TAG: whole}}.get(form, {TAG: tag, NAME: whole})))
    return entries


def files_of(form: str, images: list[Image]) -> dict[str, bytes]:
    if form == "skopeo-dir":
        (image,) = images
        named = {digest_of(one)[7:] + (".manifest.json" if one in image.platforms else ""): one for one in image.files if one != image.top}
        return named | {"manifest.json": image.top, "version": b"Directory Transport Version: 1.1\n"}
    entries = [one for image in images for one in entries_of(form, image)]
    images[0].chance.shuffle(entries)
    files = {path_of(one): one for image in images for one in image.files}
    if form in ("docker", "containerd"):  # the first platform, for older readers
        saved = [{"Config": path_of(one.files[0]), "RepoTags": [f"{one.repository}:{one.tag}"], "Layers": [path_of(one.files[1])]} for one in images]
        files["manifest.json"] = json.dumps(saved).encode()
    return files | {"oci-layout": b'{"imageLayoutVersion": "1.0.0"}', "index.json": json.dumps({"schemaVersion": 2, "manifests": entries}).encode()}


def write(folder: Path, files: dict[str, bytes], compression: str | None = None) -> str:
    """Returns the directory or, with a compression, which may be empty, its archive."""
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    if compression is None:
        return str(folder)
    with tarfile.open(f"{folder}.tar", f"w:{compression}") as archive:
        archive.add(folder, ".")
    return f"{folder}.tar"


def served(cluster: Cluster, repository: str, reference: str) -> bytes | None:
    answer = cluster.nodes[0].pull_manifest(repository, reference)
    assert answer.status in (200, 404), answer
    return answer.body if answer.status == 200 else None


def assert_pulled_whole(cluster: Cluster, name: str, image: Image, layout: Path, whole: str) -> None:
    pulled = cluster.run("pull", f"{name}:{image.tag}@{digest_of(image.top)}", str(layout))
    assert pulled.returncode == 0, pulled
    names = {one.get("annotations", {}).get(NAME): one["digest"] for one in json.loads((layout / "index.json").read_text())["manifests"]}
    assert all(names[f"{whole}:{tag}"] == digest_of(one) for tag, one in image.tags().items()), names
    assert all((layout / path_of(one)).read_bytes() == one for one in image.files)


@pytest.mark.shared
@pytest.mark.parametrize("seed", range(3 * len(FORMS)))
def test_every_name_keeps_its_digest_or_no_tag_changes(cluster, team, tmp_path, seed):
    chance, form, is_damaged = random.Random(seed), FORMS[seed % len(FORMS)], seed >= 2 * len(FORMS)
    images, is_single = [], form in ("cosign", "skopeo-dir")
    for number in range(1 if is_single else chance.randint(2, 3)):
        host = chance.choice(["", "docker.io/library/", "registry.test:5000/"])
        image = Image(chance, f"{host}app{number % 2}", f"v{number}").build(chance.randint(1, 3))
        images.append(image if form == "skopeo-dir" else image.sign())
    files = files_of(form, images)
    if is_damaged:
        victim = chance.choice(images[-1].files[: 3 * len(images[-1].platforms)])
        files |= {name: content[::-1] for name, content in files.items() if content == victim}
    source = write(tmp_path / "saved", files, chance.choice([None, "", "gz"]))
    address, prefix = f"{cluster.nodes[0].host}:15000", f"team-a/{team}"
    pushed = cluster.run("push", *([source, f"{address}/{prefix}:v0"] if is_single else ["--all", source, f"{address}/{prefix}"]))
    assert (pushed.returncode != 0) == is_damaged, pushed
    for image in images:
        repository = prefix if is_single or form == "oras" else f"{prefix}/{image.repository.replace(':', '-')}"
        assert {tag: served(cluster, repository, tag) for tag in image.tags()} == (dict.fromkeys(image.tags()) if is_damaged else image.tags())
        if not is_damaged:
            assert_pulled_whole(cluster, f"{address}/{repository}", image, tmp_path / "pulled", f"{address}/{repository}")


@pytest.mark.shared
def test_missing_platforms_are_named_and_change_the_digest(cluster, team, tmp_path):
    image, repository = Image(random.Random(team)).build(3), f"team-a/{team}"
    name, files = f"{cluster.nodes[0].host}:15000/{repository}", files_of("containerd", [image])
    partial = write(tmp_path / "partial", {path: one for path, one in files.items() if one not in image.files[6:9]}, "")
    assert cluster.run("push", partial, f"{name}:v1@{digest_of(image.top)}").returncode != 0 and not served(cluster, repository, "v1")

    pushed = cluster.run("push", partial, f"{name}:v1")
    assert pushed.returncode == 0 and "linux/cpu2" in pushed.stdout and "digest differs" in pushed.stdout, pushed
    assert json.loads(served(cluster, repository, "v1"))["manifests"] == json.loads(image.top)["manifests"][:2]

    for source in (write(tmp_path / "whole", files), partial):
        pushed = cluster.run("push", source, f"{name}:v1")
        assert "digest differs" not in pushed.stdout and served(cluster, repository, "v1") == image.top, pushed


def test_loaded_images_have_the_names_that_pods_use(kraken, tmp_path):
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        (node,), (agent,) = cluster.nodes, cluster.agents
        upstream = f"{cluster.subnet.prefix}.99:5000"  # nothing listens there
        cluster.node_yaml += f"registry: {{mirrors: ['http://{upstream}'], names: [own.test]}}\n"
        cluster.write_config(node)
        cluster.start()
        images = [Image(random.Random(host), f"{host}/team/app").build(2).sign() for host in (upstream, "own.test")]
        pushed = cluster.run("push", "--all", write(tmp_path / "saved", files_of("containerd", images), ""), f"{node.host}:15000")
        assert pushed.returncode == 0 and "warning" not in pushed.stdout, pushed
        for image in images:
            asked = f"v1?ns={image.repository.split('/')[0]}"
            wait_for(lambda asked=asked, image=image: agent.pull_manifest("team/app", asked).body == image.top, 30, "the runtime gets the image")
        assert_pulled_whole(cluster, f"{node.host}:15000/{images[0].repository}", images[0], tmp_path / "pulled", images[0].repository)


def test_a_load_needs_no_upstream_even_if_it_lacks_platforms_or_shares_its_names(kraken, tmp_path):
    with Cluster(kraken, nodes=1) as cluster:
        (node,), upstream = cluster.nodes, f"{cluster.subnet.prefix}.99:5000"  # nothing listens there
        cluster.node_yaml += f"backends: [{{namespace: .*, backend: {{registry_blob: {{address: 'http://{upstream}'}}}}}}]\n"
        cluster.write_config(node)
        cluster.start()
        image = Image(random.Random(1), f"{upstream}/team/app").build(2)
        files = {path: one for path, one in files_of("containerd", [image]).items() if one not in image.files[3:6]}
        pushed = cluster.run("push", "--all", write(tmp_path / "saved", files), f"{node.host}:15000")
        assert pushed.returncode == 0 and "linux/cpu1" in pushed.stdout, pushed
        assert served(cluster, "team/app", f"v1?ns={upstream}") == image.platforms[0]

        other = write(tmp_path / "other", files_of("containerd", [Image(random.Random(2)).build(1)]))
        assert cluster.run("push", other, f"{node.host}:15000/team/app:v1").returncode == 0
        assert node.pull_manifest("team/app", f"v1?ns={upstream}").status == 503, "an ordinary push never passes for the upstream's"


def test_only_an_administrator_loads_images(kraken):
    with guarded(kraken, nodes=1) as cluster:
        (node,), host = cluster.nodes, f"{cluster.subnet.prefix}.99"
        settings = Path(node.config).read_text().replace("public/**], to: [user:alice]", '"**"], to: [user:alice, user:root]')
        settings = settings.replace("team-b/**], to: [user:bob], may: [push,", f"ns--{host}-5000/**], to: [user:bob], may: [admin, push,")
        Path(node.config).write_text(settings + f"registry: {{mirrors: ['http://{host}:5000']}}\n")
        cluster.start()
        header = {"Kraken-Load": "true"}
        for user, load, status in (("alice", header, 403), ("bob", header, 403), ("root", {}, 403), ("root", header, 202)):
            answer = node.registry("POST", f"/v2/ns--{host}-5000/app/blobs/uploads/", body=b"", headers=basic(user) | load)
            assert answer.status == status and (status == 202 or b"repository of an upstream" in answer.body), answer


@pytest.mark.shared
def test_signatures_of_the_destination_stay(cluster, team, tmp_path):
    repository, sources, layers = f"team-a/{team}", [], []
    for signer in ("vendor", "site"):
        image = Image(random.Random(team)).build(1)
        image.chance = random.Random(signer + team)
        image.signatures = {"sig": image.manifest()}
        sources.append(write(tmp_path / signer, files_of("containerd", [image])))
        layers += json.loads(image.signatures["sig"])["layers"]
    results = []
    for source in (*sources, sources[0]):
        assert cluster.run("push", source, f"{cluster.nodes[0].host}:15000/{repository}:v1").returncode == 0
        results.append(served(cluster, repository, digest_of(image.top).replace(":", "-") + ".sig"))
    merged = json.loads(results[1])
    assert merged["layers"] == layers and results[2] == results[1]
    configuration = cluster.nodes[0].registry("GET", f"/v2/{repository}/blobs/{merged['config']['digest']}")
    assert json.loads(configuration.body)["rootfs"]["diff_ids"] == [layer["digest"] for layer in layers]


def test_a_refused_login_or_overwrite_changes_nothing(kraken, tmp_path):
    with guarded(kraken, nodes=1) as cluster:
        (node,) = cluster.start().nodes
        address, images = f"{node.host}:15000", [Image(random.Random(seed), f"app{seed % 2}").build(1) for seed in range(4)]
        for number in range(8):
            write(tmp_path / "files", {str(number): bytes([number])})

        def push(password: str, *words: str) -> subprocess.CompletedProcess:
            login = base64.b64encode(f"alice:{password}".encode()).decode()
            write(tmp_path / ".docker", {"config.json": json.dumps({"auths": {address: {"auth": login}}}).encode()})
            return run_in(tmp_path, kraken, "push", *words, KRAKEN_CA=f"{cluster.folder}/pki/ca.crt")

        wrong = push("wrong", "files", f"{address}/public/files:v1")
        assert wrong.returncode == 1 and "log in again" in wrong.stderr, wrong
        assert push(PASSWORD, write(tmp_path / "old", files_of("containerd", images[3:])), f"{address}/public/app1:v1").returncode == 0
        refused = push(PASSWORD, "--all", write(tmp_path / "new", files_of("containerd", images[:2])), f"{address}/public")
        assert refused.returncode == 1 and "app1:v1" in refused.stderr, refused
        assert node.registry("GET", "/v2/public/app0/manifests/v1", headers=basic("alice")).status == 404
