"""client.py NODE...: pushes and pulls until the file `stop` exists, and then checks every tag.

A failed request is retried once, on another node."""

import itertools
import os
import ssl
import sys
import time

from tests.support.harness import OCI_MANIFEST, UNREACHABLE, digest_of, image_manifest, request


def main(nodes):
    tls = ssl.create_default_context(cafile="state/pki/ca.crt")
    tls.load_cert_chain("state/pki/admin/client.cert", "state/pki/admin/client.key")
    turns = itertools.cycle(nodes)

    def send(method, path, body=None):
        failures = []
        for node in itertools.islice(turns, 2):
            try:
                response = request(method, node, 5000, f"/v2/load/{path}", body, {"Content-Type": OCI_MANIFEST, "Accept": OCI_MANIFEST}, tls=tls)
                if response.status < 300:
                    return response.body
                failures.append((node, response))
            except UNREACHABLE as error:
                failures.append((node, error))
        sys.exit(f"LOST {method} {path}: {failures}")

    def verify(blob, manifest):
        assert send("GET", f"manifests/{blob.hex()}") == manifest and send("GET", f"blobs/{digest_of(blob)}") == blob

    pushed = {}
    while not os.path.exists("stop"):
        blob = os.urandom(16)
        pushed[blob] = image_manifest((digest_of(blob), len(blob)), [])
        send("POST", f"blobs/uploads/?digest={digest_of(blob)}", blob)
        send("PUT", f"manifests/{blob.hex()}", pushed[blob])
        verify(blob, pushed[blob])
        time.sleep(0.3)
    for blob, manifest in pushed.items():
        verify(blob, manifest)
    print(f"verified {len(pushed)}")


if __name__ == "__main__":
    main(sys.argv[1:])
