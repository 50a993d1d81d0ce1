"""Gives a secured cluster every kind of saved row, and collects the answers that a restore must preserve.

In a deployment's directory: python3 -m tests.process.backup.acceptance fill|answers NODE
"""

import json
import os
import ssl
import subprocess
import sys
import time
from typing import Any

from tests.process.content.images import Client, make_image, make_index, name_of
from tests.support.harness import Answer, digest_of, request, wait_for
from tests.support.harness.access import PASSWORD, basic

RETENTION = [{"repositories": ["ci/**"], "tags": [{"match": "pr-.*", "keep": {"newest": 2}}], "untagged": {"keep": {"pushed_within": "1s"}}}]
APP, BY_SHA512, UNTAGGED, DELETED = make_image("app"), make_image("sha512", "sha512"), make_image("untagged"), make_image("deleted")
INDEX = make_index(make_index(make_image("amd64"), make_image("arm64")))
SIGNATURES = [make_image("signature", subject=APP), make_image("sbom", "sha512", subject=BY_SHA512)]
TAGGED = {"v1": APP, "moved": APP, "long": BY_SHA512, "multi": INDEX, APP.cosign_tag: make_image("cosign")}
BUILDS = ["pr-3", "pr-1", "pr-4", "pr-2"]  # not in the order of their names
FILE = b"a blob without a manifest"
LAYER = list(APP.blobs)[1]


class Registry:
    """One node, as its administrator."""

    def __init__(self, kraken: str, host: str, pki: str) -> None:
        self.kraken, self.host = kraken, host
        self.environment = {"KRAKEN_HOST": host, "KRAKEN_CA": f"{pki}/ca.crt", "KRAKEN_CERT": f"{pki}/admin"}
        self.anonymous, self.admin = (ssl.create_default_context(cafile=f"{pki}/ca.crt") for _ in range(2))
        self.admin.load_cert_chain(f"{pki}/admin/client.cert", f"{pki}/admin/client.key")

    def registry(self, method: str, target: str, **more: Any) -> Answer:
        return request(method, self.host, 15000, target, **{"tls": self.admin} | more)

    def run(self, *arguments: str, check: bool = True) -> str:
        return subprocess.run([self.kraken, *arguments], env=self.environment, input=PASSWORD, stdout=subprocess.PIPE, text=True, check=check).stdout

    def fill(self) -> None:
        for command in ("user add carol", "user add dave", "group add readers user:carol", "grant group:readers pull team-c/**"):
            self.run(*command.split())
        app, builds, other = (Client(self, name) for name in ("team-c/app", "ci/builds", "team-d/other"))
        for tag, image in [*TAGGED.items(), ("untagged", UNTAGGED), ("deleted", DELETED), *((None, signature) for signature in SIGNATURES)]:
            assert app.push(image, tag) == 201
        assert (app.delete("untagged"), app.delete(DELETED.name)) == (202, 202)
        for tag in [*BUILDS, None]:
            assert builds.push(make_image(str(tag)), tag) == 201
        for client in (builds, other):
            assert client.request("POST", f"blobs/uploads/?mount={LAYER}&from=team-c/app").status == 201
        assert other.request("DELETE", f"blobs/{LAYER}").status == 202

        uploads = f"/namespace/team-c%2Ffiles/blobs/{digest_of(FILE)}/uploads"
        upload = f"{uploads}/" + self.registry("POST", uploads).headers["Location"]
        assert self.registry("PATCH", upload, body=FILE, headers={"Content-Range": f"0-{len(FILE)}"}).status == 200
        assert self.registry("PUT", upload).status == 200
        time.sleep(1)  # for pushed_within

    def metainfo(self) -> Any:
        """None while the layer is being fetched from the backend."""
        answer = request("GET", self.host, 15003, f"/namespace/team-c%2Fapp/blobs/{LAYER}/metainfo", tls=self.admin)
        assert answer.status in (200, 202), answer
        return answer.json() if answer.status == 200 else None

    def answers(self) -> dict[str, Any]:
        app = Client(self, "team-c/app")
        images = [*TAGGED.values(), UNTAGGED, *SIGNATURES]
        assert all(map(app.can_pull, images))
        names = [name_of(image.body, algorithm) for image in [*images, DELETED] for algorithm in ("sha256", "sha512")]
        paths = ["_catalog", "team-c/app/tags/list", f"team-c/files/blobs/{digest_of(FILE)}"]
        paths += [f"team-c/app/manifests/{reference}" for reference in [*TAGGED, "untagged", "deleted", *names]]
        paths += [f"team-c/app/referrers/{image.name}" for image in (APP, BY_SHA512)]
        paths += [f"{repository}/blobs/{LAYER}" for repository in ("ci/builds", "team-d/other", "team-d/stranger")]
        found: dict[str, Any] = {}
        for path in paths:
            answer = self.registry("GET", f"/v2/{path}", keep_alive=True)
            found[path] = [answer.headers["Docker-Content-Digest"], answer.headers["Content-Type"], digest_of(answer.body)] if answer.status == 200 else answer.status
        found["metainfo"] = wait_for(self.metainfo, 30, "the tracker has the metainfo")
        logins = [basic("carol"), basic("dave"), basic("carol", "wrong"), {}]
        found["logins"] = [self.registry("GET", "/v2/team-c/app/manifests/v1", tls=self.anonymous, headers=login).status for login in logins]
        found["access"] = [self.run("explain", "access", "--as", f"user:{user}", "--repository", "team-c/app", "--verb", "pull", check=False) for user in ("carol", "dave")]
        planned = map(json.loads, self.run("retention", "run", "--dry-run", "-o", "json").splitlines())
        found["retention"] = sorted(one.get("tag", "untagged") for one in planned)
        assert (found["logins"], found["retention"]) == ([200, 403, 401, 401], ["pr-1", "pr-3", "untagged"]), found
        return found


if __name__ == "__main__":
    print(json.dumps(getattr(Registry(os.environ["KRAKEN"], sys.argv[2], "state/pki"), sys.argv[1])()))
