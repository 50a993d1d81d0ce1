"""Stand-ins for any number of registries, over TLS on ports 443 and 5000. Each host has its own image under every name.

Hosts that begin with `private` show private.pem, the others public.pem. Prints the host and the client of each blob request."""

import http.server
import json
import ssl
import threading

from tests.deploy.sandbox import ADDRESS
from tests.support.harness import OCI_MANIFEST, digest_of


def content_of(host):
    def describe(kind, blob):
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": digest_of(blob), "size": len(blob)}

    layer = bytes(1024)
    config = json.dumps({"author": host, "os": "linux", "architecture": "amd64", "rootfs": {"type": "layers", "diff_ids": [digest_of(layer)]}}).encode()
    manifest = {"schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": describe("config.v1+json", config), "layers": [describe("layer.v1.tar", layer)]}
    tagged = json.dumps(manifest).encode()
    return {"": b"{}", "v1": tagged} | {digest_of(blob): blob for blob in (layer, config, tagged)}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = content_of(self.headers["Host"].removesuffix(":443")).get(self.path.partition("?")[0].rpartition("/")[2], b"")
        if "/blobs/" in self.path:
            print(f"{self.headers['Host']} {self.headers['User-Agent']}\n", end="", flush=True)
        self.send_response_only(200 if body else 404)
        self.send_header("Content-Type", OCI_MANIFEST if "/manifests/" in self.path else "application/octet-stream")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Docker-Content-Digest", digest_of(body))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET


def main():
    public, private = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    public.load_cert_chain("public.pem", "public.key")
    private.load_cert_chain("private.pem", "private.key")
    public.sni_callback = lambda socket, name, _: setattr(socket, "context", private if name.startswith("private") else public)
    for port in (5000, 443):
        server = http.server.ThreadingHTTPServer((ADDRESS, port), Handler)
        server.handle_error = lambda *_: None  # clients that lack the private CA
        server.socket.listen(128)
        server.socket = public.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever).start()


if __name__ == "__main__":
    main()
