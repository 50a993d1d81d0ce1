"""acknowledged.py HOST CA PASSWORD_FILE: pulls, as admin, all that archive/acknowledged.json lists."""

import base64
import json
import ssl
import sys
from pathlib import Path

from tests.support.harness import digest_of, request


def main(host: str, ca: str, password_file: str) -> None:
    kept = json.loads(Path("archive/acknowledged.json").read_text())
    tls = ssl.create_default_context(cafile=ca)
    login = base64.b64encode(b"admin:" + Path(password_file).read_bytes().strip()).decode()
    digests = {"/manifests/".join(name.rsplit(":", 1)): tag["digest"] for name, tag in kept["tags"].items()}
    digests |= {name.replace("@", "/manifests/"): name.partition("@")[2] for name in kept["manifests"]}
    digests |= {f"{blob['repository']}/blobs/{digest}": digest for digest, blob in kept["blobs"].items()}
    for path, digest in digests.items():
        answer = request("GET", host, 5000, f"/v2/{path}", headers={"Authorization": f"Basic {login}"}, tls=tls)
        assert answer.status == 200 and digest_of(answer.body) == digest, (path, answer)
    print(f"pulled {len(digests)} tags, manifests and blobs")


if __name__ == "__main__":
    main(*sys.argv[1:])
