"""An S3 stand-in that only lists, but does so quickly for any number of keys."""

import bisect
import contextlib
import http.server
import threading
from collections.abc import Iterable, Iterator
from urllib.parse import parse_qsl, urlsplit

from bench.peers.s3 import S3
from tests.support.harness import MockServer


def list_objects(keys: list[str], query: dict[str, str]) -> bytes:
    """ListObjectsV2 over sorted keys, with "/" as the delimiter."""
    prefix, limit = query.get("prefix", ""), int(query.get("max-keys", "1000"))
    cursor = query.get("continuation-token", query.get("start-after", prefix))
    entries: list[str] = []
    while True:
        index = bisect.bisect_right(keys, cursor)
        more = index < len(keys) and keys[index].startswith(prefix)
        if not more or len(entries) == limit:
            break
        directory = prefix + keys[index].removeprefix(prefix).split("/")[0] + "/"
        entries.append(f"<CommonPrefixes><Prefix>{directory}</Prefix></CommonPrefixes>")
        cursor = directory + "\x7f"
    token = f"<NextContinuationToken>{cursor}</NextContinuationToken>" if more else ""
    return f"<ListBucketResult><IsTruncated>{str(more).lower()}</IsTruncated>{token}{''.join(entries)}</ListBucketResult>".encode()


@contextlib.contextmanager
def listing_server(keys: Iterable[str]) -> Iterator[S3]:
    ordered = sorted(keys)

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True  # a delayed ACK would add 40 ms to both sides and hide their difference

        def log_message(self, format: str, *args: object) -> None:
            pass

        def do_GET(self) -> None:
            body = list_objects(ordered, dict(parse_qsl(urlsplit(self.path).query)))
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with MockServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield S3("127.0.0.1", server.server_port, "bucket", "key", "secret")
        finally:
            server.shutdown()
