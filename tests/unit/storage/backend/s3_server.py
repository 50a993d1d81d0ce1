#!/usr/bin/env python3
"""An S3 server on a free port of 127.0.0.1, for tests: s3_server.py FILE

It is moto behind what S3 does besides: it refuses a signature that botocore would not make of the request, a body that is not its signed
hash, a clock that is off and another region than the bucket's. (moto can check signatures too, but of a path that it has decoded: it refuses
boto3's own requests for "a:b".) What happens to S3 now and then happens here once to each key in a folder of this name:
  slow         a part is refused with SlowDown
  interrupted  the completion of an upload answers 200, and then an error
  lost         the completion of an upload is carried out, and its answer lost
  moved        a request is redirected
The bucket `strict` has Object Lock and a policy that demands a KMS key, and the first GET of each key there returns 500.

FILE gets the endpoint, bucket, access key and secret, a line each, once all is ready. The server ends when its standard input does, so that
it never outlives whoever started it. What it needs of PyPI it installs into the folder `build`, once for all builds."""

import base64
import datetime
import fcntl
import hashlib
import io
import os
import secrets
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

MOTO = "moto[server]==5.2.7"


def packages() -> str:
    """The folder of moto and what it needs, installed if need be."""
    folder = Path(__file__).resolve().parents[4] / "build" / "python" / MOTO.replace("==", "-")
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", str(folder), MOTO], check=True, stdout=sys.stderr)
            (folder / "complete").touch()
    return str(folder)


sys.path.insert(0, packages())

import boto3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from moto.server import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import WSGIRequestHandler, make_server

BUCKET = "kraken"
REGION = "eu-central-1"
KEY = Credentials("AKIA" + secrets.token_hex(8).upper(), secrets.token_hex(20))
CLOCK_FORGIVEN = datetime.timedelta(minutes=15)

Answer = Callable[..., Any]


class Quiet(WSGIRequestHandler):
    def log(self, type: str, message: str, *args: Any) -> None:
        pass


class LikeS3:
    """moto's application behind what it leaves out."""

    def __init__(self, moto: Callable[[dict[str, Any], Answer], Iterable[bytes]]) -> None:
        self.moto = moto
        self.happened: set[tuple[str, str]] = set()

    def __call__(self, environ: dict[str, Any], answer: Answer) -> Iterable[bytes]:
        body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        environ["wsgi.input"] = io.BytesIO(body)
        if refused := refusal(environ, body):
            return error(environ, answer, *refused)
        if environ["REQUEST_METHOD"] == "GET" and self.happens("strict", environ):
            return error(environ, answer, "500 Internal Server Error", "InternalError")
        is_completion = environ["REQUEST_METHOD"] == "POST" and "uploadId=" in environ["QUERY_STRING"]
        if self.happens("moved", environ):
            answer("307 Temporary Redirect", [("Location", f"http://{environ['HTTP_HOST']}{environ['RAW_URI']}"), ("Content-Length", "0")])
            return []
        if "partNumber=" in environ["QUERY_STRING"] and self.happens("slow", environ):
            return error(environ, answer, "503 Slow Down", "SlowDown")
        if is_completion and self.happens("interrupted", environ):
            return error(environ, answer, "200 OK", "InternalError")
        if is_completion and self.happens("lost", environ):
            list(self.moto(environ, lambda *_: None))
            environ["werkzeug.socket"].shutdown(socket.SHUT_RDWR)
        return self.moto(environ, answer)

    def happens(self, fault: str, environ: dict[str, Any]) -> bool:
        """Once to each key."""
        happening = (fault, environ["PATH_INFO"])
        if f"/{fault}/" not in environ["PATH_INFO"] or happening in self.happened:
            return False
        self.happened.add(happening)
        return True


def refusal(environ: dict[str, Any], body: bytes) -> tuple[str, str] | None:
    """Status and code, if S3 would refuse what moto takes."""
    credential, names, signature = (part.partition("=")[2] for part in environ["HTTP_AUTHORIZATION"].split(","))
    key_id, _, region, *_ = credential.split("/")
    if key_id != KEY.access_key:
        return "403 Forbidden", "InvalidAccessKeyId"
    if region != REGION:
        return "400 Bad Request", "AuthorizationHeaderMalformed"
    date = datetime.datetime.strptime(environ["HTTP_X_AMZ_DATE"], "%Y%m%dT%H%M%S%z")
    if abs(datetime.datetime.now(datetime.UTC) - date) > CLOCK_FORGIVEN:
        return "403 Forbidden", "RequestTimeTooSkewed"
    if signature != signature_of(environ, names.split(";")):
        return "403 Forbidden", "SignatureDoesNotMatch"
    signed = environ.get("HTTP_X_AMZ_CONTENT_SHA256", "")
    if len(signed) == 64 and signed != hashlib.sha256(body).hexdigest():
        return "400 Bad Request", "XAmzContentSHA256Mismatch"
    return strict_refusal(environ, body) if environ["PATH_INFO"].startswith("/strict/") else None


def strict_refusal(environ: dict[str, Any], body: bytes) -> tuple[str, str] | None:
    creates = environ["REQUEST_METHOD"] in ("PUT", "POST") and "uploadId=" not in environ["QUERY_STRING"]
    if creates != (environ.get("HTTP_X_AMZ_SERVER_SIDE_ENCRYPTION_AWS_KMS_KEY_ID") == "alias/images"):
        return ("403 Forbidden", "AccessDenied") if creates else ("400 Bad Request", "InvalidArgument")
    md5 = environ.get("HTTP_CONTENT_MD5")
    if environ["REQUEST_METHOD"] == "PUT" and md5 != base64.b64encode(hashlib.md5(body).digest()).decode():
        return "400 Bad Request", "BadDigest" if md5 else "InvalidRequest"
    return None


def signature_of(environ: dict[str, Any], names: list[str]) -> str:
    """As botocore makes it of the request line and the headers that came."""
    lines = {name: environ.get("HTTP_" + name.upper().replace("-", "_")) or environ.get(name.upper().replace("-", "_"), "") for name in names}
    request = AWSRequest(method=environ["REQUEST_METHOD"], url=f"http://{environ['HTTP_HOST']}{environ['RAW_URI']}", headers=lines)
    request.context["timestamp"] = environ["HTTP_X_AMZ_DATE"]
    auth = S3SigV4Auth(KEY, "s3", REGION)
    return auth.signature(auth.string_to_sign(request, auth.canonical_request(request)), request)


def error(environ: dict[str, Any], answer: Answer, status: str, code: str) -> Iterable[bytes]:
    body = f'<?xml version="1.0" encoding="UTF-8"?>\n   \n<Error><Code>{code}</Code><Message>As S3 does.</Message></Error>'.encode()
    answer(status, [("Content-Length", str(len(body))), ("x-amz-bucket-region", REGION)])
    return [] if environ["REQUEST_METHOD"] == "HEAD" else [body]


def make_bucket(endpoint: str) -> None:
    s3 = boto3.client(
        "s3", endpoint_url=endpoint, region_name=REGION, aws_access_key_id=KEY.access_key, aws_secret_access_key=KEY.secret_key, config=Config(proxies={})
    )
    for bucket in (BUCKET, "strict"):
        s3.create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": REGION})


def main() -> None:
    ready = Path(sys.argv[1])
    server = make_server("127.0.0.1", 0, LikeS3(DomainDispatcherApplication(create_backend_app)), threaded=True, request_handler=Quiet)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    endpoint = f"127.0.0.1:{server.server_port}"
    make_bucket(f"http://{endpoint}")
    written = ready.with_suffix(".part")
    written.write_text(f"{endpoint}\n{BUCKET}\n{KEY.access_key}\n{KEY.secret_key}\n", encoding="utf-8")
    written.rename(ready)
    sys.stdin.read()
    os._exit(0)  # nobody waits for the threads of open connections


if __name__ == "__main__":
    main()
