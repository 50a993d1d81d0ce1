"""Replication to Debian's docker-registry on S3, which redirects blobs and has neither referrers nor tag deletes."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.process.content.images import make_image
from tests.process.services.site import Site
from tests.support.harness import ACCEPT, ROOT, Answer, answers, request, wait_for
from tests.support.harness.environment import isolated_environment
from tests.support.harness.registry_server import docker_registry


@pytest.mark.long
@pytest.mark.usefixtures("moto")
def test_images_and_signatures_arrive(kraken: str, tmp_path: Path) -> None:
    with Site(kraken) as site:
        host = site.host(210)
        moto = [sys.executable, "-c", "import s3_server, moto.server; moto.server.main()", "-H", host, "-p", "9000"]
        site.cleanup.callback(subprocess.Popen(moto, cwd=ROOT / "tests/unit/storage/backend", env=isolated_environment()).kill)
        wait_for(lambda: answers(host, 9000, "/"), 120, "moto listens")
        assert request("PUT", host, 9000, "/images").status == 200
        s3 = {"regionendpoint": f"http://{host}:9000", "region": "us-east-1", "bucket": "images", "accesskey": "id", "secretkey": "key"}
        config = tmp_path / "registry.yaml"
        config.write_text(json.dumps({"version": "0.1", "storage": {"s3": s3, "delete": {"enabled": True}}, "http": {"addr": f"{host}:5000"}}))
        site.cleanup.callback(subprocess.Popen([docker_registry(str(tmp_path)), "serve", config], env={"AWS_EC2_METADATA_DISABLED": "true"}).kill)
        wait_for(lambda: answers(host, 5000, "/v2/"), 30, "docker-registry listens")
        site.add_remote("team", f"http://{host}:5000/project")
        client = site.start().client("team/app")

        def there(path: str) -> Answer:
            return request("GET", host, 5000, f"/v2/project/team/app/{path}", headers={"Accept": ACCEPT})

        for tag in ("v1", "v2"):
            image = make_image(tag, layer=b"shared")
            assert client.push(image, tag) == 201
            wait_for(lambda tag=tag, image=image: there(f"manifests/{tag}").body == image.body, 60, f"{tag} arrives", interval=0.5)
        assert {there(f"blobs/{name}").status for name in image.blobs} == {307}

        signature, index = make_image("signature", subject=image), "manifests/" + image.name.replace(":", "-")
        assert client.push(signature) == 201
        wait_for(lambda: signature.name.encode() in there(index).body, 60, "the signature is listed", interval=0.5)
        assert client.delete(signature.name) == client.delete("v1") == 202
        wait_for(lambda: there(f"manifests/{signature.name}").status == 404, 60, "the signature is deleted", interval=0.5)
        assert there(index).json()["manifests"] == []
        wait_for(lambda: "has everything" in site.run("status").stdout, 60, "nothing is left to replicate", interval=0.5)
        assert site.node.log_text().count("replication.delete_unsupported") == 1
