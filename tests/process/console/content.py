"""Images, indexes and artifacts as build tools push them. Each function returns a descriptor."""

import json
from datetime import UTC, datetime

from tests.support.harness import OCI_MANIFEST, digest_of, random_bytes
from tests.support.harness.access import basic

STEPS = {"ADD rootfs.tar.xz /": 290_000, "RUN apt-get update && apt-get install -y ca-certificates": 70_000, "COPY /out/server /usr/bin/server": 180_000}


class Repository:
    def __init__(self, node, name):
        self.node, self.name = node, name

    def blob(self, media_type, content):
        return {"mediaType": media_type, "digest": self.node.push_blob(self.name, content), "size": len(content)}

    def manifest(self, tag=None, media_type=OCI_MANIFEST, user=None, **fields):
        body = json.dumps({"schemaVersion": 2, "mediaType": media_type, **fields}).encode()
        headers = {"Content-Type": media_type, **(basic(user) if user else {})}
        response = self.node.registry("PUT", f"/v2/{self.name}/manifests/{tag or digest_of(body)}", body=body, headers=headers)
        assert response.status == 201, response
        return {"mediaType": media_type, "digest": digest_of(body), "size": len(body)}

    def image(self, tag=None, architecture="amd64", config=None):
        platform = {"os": "linux", "architecture": architecture}
        history = [{"created_by": "ENV PORT=8080", "empty_layer": True}, *({"created_by": step} for step in STEPS)]
        run = {"Entrypoint": ["/usr/bin/server"], "Env": ["PORT=8080"], "ExposedPorts": {"8080/tcp": {}}}
        config = config or json.dumps({**platform, "created": datetime.now(UTC).isoformat(), "history": history, "config": run}).encode()
        layers = [self.blob("application/vnd.oci.image.layer.v1.tar", random_bytes(size, architecture)) for size in STEPS.values()]
        return self.manifest(tag, config=self.blob("application/vnd.oci.image.config.v1+json", config), layers=layers) | {"platform": platform}

    def index(self, tag, images, **fields):
        return self.manifest(tag, "application/vnd.oci.image.index.v1+json", manifests=images, **fields)

    def artifact(self, artifact_type, tag=None, **fields):
        empty = self.blob("application/vnd.oci.empty.v1+json", b"{}")
        annotations = {"org.opencontainers.image.created": datetime.now(UTC).isoformat()}
        return self.manifest(tag, artifactType=artifact_type, config=empty, layers=[empty], annotations=annotations, **fields)

    def add_tags(self, digest, tags):
        body = self.node.pull_manifest(self.name, digest).body
        for start in range(0, len(tags), 16):
            query = "&".join(f"tag={tag}" for tag in tags[start : start + 16])
            response = self.node.registry("PUT", f"/v2/{self.name}/manifests/{digest}?{query}", body=body, keep_alive=True)
            assert response.status == 201, response
