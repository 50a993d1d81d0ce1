"""A writable mock registry with a switch for each way in which hosted registries differ."""

import base64
import hashlib
import http.server
import json
import ssl
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import parse_qsl

from tests.support.harness.images import digest_of
from tests.support.harness.mock_server import MockServer

OCI_INDEX = "application/vnd.oci.image.index.v1+json"
Response = tuple[int, dict[str, str], bytes]


@dataclass
class Traits:
    auth: str = "token"  # token, basic, oauth (identity tokens only) or anonymous (still needs a token)
    token_elsewhere: bool = False  # the token server is in another domain
    token_redirects: bool = False
    refuses_delete_scope: bool = False
    missing_is_401: bool = False  # for a repository
    redirects_blobs: bool = False  # to storage that refuses an Authorization header
    redirects_to: str = ""  # every request, to this registry
    page_size: int = 1000
    opaque_pages: bool = False  # unsorted tags, and `last` is a token
    referrers_api: bool = True
    deletes_tags: bool = True
    chunks: bool = True
    body_limit: int | None = None
    uploads_elsewhere: bool = False  # sessions are on the storage host
    range_lags: bool = False  # the response to the first chunk is lost, and that session's Range stays 0-0
    blob_delay: float = 0  # seconds until a blob's response begins
    delay: float = 0  # the same for every request
    errors: int = 0  # so many more GETs of blobs return 500
    retry_after: int = 0  # every request returns 429


SERVICES = {
    "hub": Traits(missing_is_401=True, redirects_blobs=True),
    "ghcr": Traits(chunks=False, referrers_api=False, redirects_blobs=True, deletes_tags=False),
    "quay": Traits(refuses_delete_scope=True, page_size=100, missing_is_401=True),
    "ecr": Traits(auth="basic", page_size=100, opaque_pages=True, redirects_blobs=True),
    "gar": Traits(chunks=False, redirects_blobs=True),
    "acr": Traits(auth="oauth", page_size=100),
    "gateway": Traits(body_limit=300_000, token_redirects=True),
    "split": Traits(uploads_elsewhere=True, token_elsewhere=True),
}


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes


class HostedRegistry:
    """Listens on free ports of `host`, and of `storage_host` for redirects. Blobs are shared by all repositories."""

    def __init__(self, host: str, storage_host: str, traits: Traits, tls: ssl.SSLContext | None = None) -> None:
        self.traits, self.password = traits, "s3cret-of-the-mock"
        self.blobs: dict[str, bytes] = {}
        self.manifests: dict[str, dict[str, bytes]] = {}  # by repository, then by tag or digest
        self.tokens: dict[str, str] = {}  # their scopes
        self.requests: list[tuple[str, str]] = []
        self.held: set[str] = set()  # GETs of these blobs wait for `release`
        self.release = threading.Event()
        self.sessions: dict[str, bytes] = {}
        self.lagging = ""
        self.habit: Callable[[Request, Callable[[], Response]], Response] | None = None  # gets a way to the usual response
        self.servers = [self._serve(host, False, tls), self._serve(storage_host, True, tls)]
        self.url, self.storage_url = (f"http{'s' if tls else ''}://{one.server_address[0]}:{one.server_port}" for one in self.servers)

    def _serve(self, host: str, is_storage: bool, tls: ssl.SSLContext | None) -> MockServer:
        answer = self._answer

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def do_GET(self) -> None:
                path, _, query = self.path.partition("?")
                fields = parse_qsl(query)
                scope = " ".join(value for key, value in fields if key == "scope")
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                status, headers, body = answer(Request(self.command, path, dict(fields, scope=scope, raw=query), dict(self.headers), body), is_storage)
                self.send_response_only(status)
                for name, value in {"Content-Length": str(len(body)), **headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

        server = MockServer((host, 0), Handler)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        return server

    def close(self) -> None:
        self.release.set()
        for server in self.servers:
            server.shutdown()
            server.server_close()

    def count(self, method: str, fragment: str) -> int:
        return sum(1 for one, path in self.requests if one == method and fragment in path)

    def referrers(self, repository: str, subject: str) -> list[dict[str, object]]:
        """As a client would find them: by the API, or else by the referrers tag."""
        known = self.manifests.get(repository, {}).copy()
        if not self.traits.referrers_api:
            return json.loads(known.get(subject.replace(":", "-"), b"{}")).get("manifests", [])
        found = {body for body in known.values() if json.loads(body).get("subject", {}).get("digest") == subject}
        return [{"mediaType": json.loads(body)["mediaType"], "digest": digest_of(body), "size": len(body)} for body in found]

    def _answer(self, request: Request, is_storage: bool) -> Response:
        assert "Proxy-Authorization" not in request.headers
        self.requests.append((request.method, request.path))
        return self.habit(request, lambda: self._usual(request, is_storage)) if self.habit else self._usual(request, is_storage)

    def _usual(self, request: Request, is_storage: bool) -> Response:
        traits = self.traits
        time.sleep(traits.delay)
        if traits.retry_after:
            return 429, {"Retry-After": str(traits.retry_after)}, b""
        if traits.redirects_to:
            return 307, {"Location": f"{traits.redirects_to}{request.path}?{request.query['raw']}"}, b""
        if traits.body_limit and len(request.body) > traits.body_limit:
            return 413, {}, b""
        if request.path.startswith("/token"):
            return self._token(request)
        repository, kind, name = f"//{request.path[4:]}".replace("/blobs/uploads/", "/uploads/").rsplit("/", 2)
        repository = repository.lstrip("/")
        if is_storage:
            assert "Authorization" not in request.headers
        elif refusal := self._authorize(request, repository):
            return refusal
        match kind:
            case "uploads":
                return self._upload(request, name)
            case "blobs":
                return self._blob(request, name, is_storage)
            case "manifests":
                return self._manifest(request, repository, name)
            case "tags":
                return self._tags(request, repository)
            case "referrers" if traits.referrers_api:
                index = {"schemaVersion": 2, "mediaType": OCI_INDEX, "manifests": self.referrers(repository, name)}
                return 200, {"Content-Type": OCI_INDEX}, json.dumps(index).encode()
        return 200 if request.path == "/v2/" else 404, {}, b""

    def _has_password(self, request: Request) -> bool:
        return request.headers.get("Authorization") == "Basic " + base64.b64encode(f"kraken:{self.password}".encode()).decode()

    def _token(self, request: Request) -> Response:
        if self.traits.token_redirects and request.path == "/token":
            return 302, {"Location": f"/token2?{request.query['raw']}"}, b""
        form = request.query | dict(parse_qsl(request.body.decode()))
        accepted = {
            "token": self._has_password(request),
            "oauth": (form.get("grant_type"), form.get("refresh_token")) == ("refresh_token", self.password),
            "anonymous": "Authorization" not in request.headers,
        }
        if not accepted[self.traits.auth]:
            return 401, {}, b""
        if self.traits.refuses_delete_scope and "delete" in form["scope"]:
            return 400, {}, b""
        token = uuid.uuid4().hex
        self.tokens[f"Bearer {token}"] = form["scope"]
        return 200, {}, json.dumps({"access_token" if self.traits.auth == "oauth" else "token": token, "expires_in": 300}).encode()

    def _authorize(self, request: Request, repository: str) -> Response | None:
        if self.traits.auth == "basic":
            return None if self._has_password(request) else (401, {"WWW-Authenticate": 'Basic realm="mock"'}, b"")
        action = {"GET": "pull", "HEAD": "pull", "DELETE": "push" if self.traits.refuses_delete_scope else "delete"}.get(request.method, "push")
        scopes = self.tokens.get(request.headers.get("Authorization", ""))
        granted = (scopes or "").partition(f"repository:{repository}:")[2].partition(" ")[0].split(",")
        is_hidden = self.traits.missing_is_401 and repository not in self.manifests and "push" not in granted
        if scopes is not None and (not repository or (action in granted and not is_hidden)):
            return None
        challenge = f'Bearer realm="{self.storage_url if self.traits.token_elsewhere else self.url}/token",service="mock"'
        return 401, {"WWW-Authenticate": challenge + (f',scope="repository:{repository}:{action}"' if repository else "")}, b""

    def _blob(self, request: Request, digest: str, is_storage: bool) -> Response:
        if digest not in self.blobs:
            return 404, {}, b""
        if self.traits.redirects_blobs and not is_storage:
            return 307, {"Location": self.storage_url + request.path}, b""
        if request.method == "GET":
            time.sleep(self.traits.blob_delay)
            if digest in self.held:
                self.release.wait()
            if self.traits.errors:
                self.traits.errors -= 1
                return 500, {}, b""
        return 200, {}, self.blobs[digest]

    def _upload(self, request: Request, session: str) -> Response:
        if request.method == "POST":
            session = uuid.uuid4().hex
            self.sessions[session] = b""
        if session not in self.sessions:
            return 404, {}, b""
        if request.method == "DELETE":
            del self.sessions[session]
            return 204, {}, b""
        chunk = request.headers.get("Content-Range")
        if chunk and (not self.traits.chunks or int(chunk.partition("-")[0]) != len(self.sessions[session])):
            return 416, {}, b""
        self.sessions[session] += request.body
        if chunk and self.traits.range_lags and not self.lagging:
            self.lagging = session
            return 502, {}, b""
        if request.method == "PUT":
            assert digest_of(self.sessions[session]) == request.query["digest"]
            self.blobs[request.query["digest"]] = self.sessions.pop(session)
            return 201, {}, b""
        location = f"{self.storage_url if self.traits.uploads_elsewhere else ''}{request.path.rpartition('/')[0]}/{session}"
        last = 0 if session == self.lagging else max(len(self.sessions[session]) - 1, 0)
        return 204 if request.method == "GET" else 202, {"Location": location, "Range": f"0-{last}"}, b""

    def _manifest(self, request: Request, repository: str, reference: str) -> Response:
        if request.method == "PUT":
            self.manifests.setdefault(repository, {}).update({reference: request.body, digest_of(request.body): request.body})
            subject = json.loads(request.body).get("subject")
            return 201, {"OCI-Subject": subject["digest"]} if subject and self.traits.referrers_api else {}, b""
        body = self.manifests.get(repository, {}).get(reference)
        if body is None:
            return 404, {}, b""
        if request.method != "DELETE":
            return 200, {"Content-Type": json.loads(body)["mediaType"], "Docker-Content-Digest": digest_of(body)}, body
        if ":" not in reference and not self.traits.deletes_tags:
            return 405, {}, b""
        del self.manifests[repository][reference]
        return 202, {}, b""

    def _tags(self, request: Request, repository: str) -> Response:
        def cursor(tag: str) -> str:
            return hashlib.sha256(tag.encode()).hexdigest() if self.traits.opaque_pages else tag

        left = sorted((tag for tag in self.manifests.get(repository, {}) if ":" not in tag and cursor(tag) > request.query.get("last", "")), key=cursor)
        page = left[: min(int(request.query.get("n", 1000)), self.traits.page_size)]
        link = {"Link": f'<{request.path}?last={cursor(page[-1])}>; rel="next"'} if page != left else {}
        return 200, link, json.dumps({"tags": page}).encode()
