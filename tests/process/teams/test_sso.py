"""Single sign-on, the credential helper, and the groups in an issuer's token."""

import base64
import contextlib
import hashlib
import html
import http.server
import json
import re
import shutil
import subprocess
import threading
import time
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bench.peers.process import serving
from tests.deploy import conda
from tests.process.security.site import Issuer
from tests.process.teams.site import Image, TeamSite
from tests.support.harness import ROOT, require_program, wait_for
from tests.support.harness.access import PASSWORD, basic, bearer
from tests.support.harness.mock_server import MockServer


def start_with(site, issuer):
    site.configure("access", issuers=[{"client_id": "kraken", "groups": "groups", **issuer}])
    site.start().must("grant", "group:team-a", "push", "team-a/**")


def helper(site, home, server=None):
    command = ["docker-credential-kraken", "get"]
    return subprocess.run(command, executable=site.kraken, env={"HOME": str(home)}, input=server or f"https://{site.node.host}:5000", capture_output=True, text=True, check=False)


@pytest.mark.cluster(agents=0)
def test_the_helper_refreshes_once_and_every_group_counts(site, tmp_path):
    host = f"{site.subnet.prefix}.206"
    issuer, groups = Issuer(f"http://{host}:9000", str(tmp_path)), [f"list-{i}" for i in range(200)] + ["team-a"]

    def tokens(age):
        return {"id_token": issuer.sign(aud="kraken", sub="carol", groups=groups, iat=time.time() - age), "refresh_token": "once"}

    form, grants = {}, [{"error": "authorization_pending"}, tokens(3600), tokens(0), {"error": "invalid_grant"}]

    class Provider(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            form.update(urllib.parse.parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
            rest = {"code_challenge_methods_supported": ["S256"], "verification_url": "https://confirm.example"}
            rest |= {"device_authorization_endpoint": issuer.name, "token_endpoint": f"{issuer.name}/token", "user_code": "ABCD", "interval": 1}
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(grants.pop(0) if self.path == "/token" else rest).encode())

        do_POST = do_GET

    server = site.cleanup.enter_context(MockServer((host, 9000), Provider))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site.cleanup.callback(server.shutdown)
    start_with(site, {"issuer": issuer.name, "jwks": str(issuer.jwks), "client_secret": "public"})
    carol = f"user:{issuer.name}/carol"
    done = site.cli("login", "--sso", "--ca", site.ca, "--host", site.node.host, HOME=str(tmp_path))
    assert "https://confirm.example and confirm the code ABCD" in done.stderr and f"as {carol};" in done.stdout, done
    challenge = base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).decode().rstrip("=")
    assert (form["code_challenge"], form["client_secret"]) == (challenge, "public")
    saved = tmp_path / ".config/kraken/login.json"

    def expire():
        saved.write_text(json.dumps(json.loads(saved.read_text()) | {"authorization": basic("sso", issuer.sign(exp=1))["Authorization"]}))

    expire()
    with ThreadPoolExecutor(4) as pool:
        secrets = set(pool.map(lambda _: json.loads(helper(site, tmp_path).stdout)["Secret"], range(4)))
    assert len(grants) == 1 and "not found" in helper(site, tmp_path, "other.example").stdout

    for secret in secrets:  # one may have read the new ID token before its exchange
        login = bearer(site.node, basic("sso", secret), "repository:team-a/app:pull,push")
        assert site.push(login, "team-a/app", "v1", Image(1)).status == 201
    assert site.get("/catalog/tag/team-a/app:v1", login).json()["by"] == carol.removeprefix("user:")
    site.must("explain", "access", "--as", carol, "--group", "team-a", "--repository", "team-a/app", "--verb", "push", "--host", site.node.host)
    assert b"_claim_names" in site.get("/v2/team-a/app/manifests/v1", basic("sso", issuer.sign(aud="kraken", _claim_names={"groups": "src1"}))).body
    assert "nothing was removed" in site.cli("group", "remove", "team-a", carol).stderr
    site.must("user", "disable", carol)
    assert b"is disabled" in site.get("/v2/team-a/app/manifests/v1", login).body

    expire()
    assert "run `kraken login --sso" in site.cli("usage", HOME=str(tmp_path)).stderr


@pytest.mark.cluster(agents=0)
def test_a_provider_that_wants_basic_and_gives_claims_on_request(site, tmp_path):
    host = f"{site.subnet.prefix}.206"
    issuer, asked, refused = Issuer(f"http://{host}:9000", str(tmp_path)), set(), []

    class Provider(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()))
            if form and (self.headers["Authorization"] != basic("kraken", "public")["Authorization"] or "client_secret" in form):
                refused.append(form)
            asked.update(json.loads(form.get("claims", "{}")).get("id_token", {}))
            answer = {"token_endpoint_auth_methods_supported": ["client_secret_basic"], "claims_parameter_supported": True, "interval": 1}
            answer |= {"device_authorization_endpoint": issuer.name, "token_endpoint": f"{issuer.name}/token"}
            answer["id_token"] = issuer.sign(aud="kraken", **({"email": "carol@example.com"} if "email" in asked else {}))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_POST = do_GET

    server = site.cleanup.enter_context(MockServer((host, 9000), Provider))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    site.cleanup.callback(server.shutdown)
    start_with(site, {"issuer": issuer.name, "jwks": str(issuer.jwks), "client_secret": "public", "user": "email"})
    done = site.cli("login", "--sso", "--ca", site.ca, "--host", site.node.host, HOME=str(tmp_path))
    assert "carol@example.com" in done.stdout and 'no claim "groups"' in done.stderr, done
    assert asked == {"email", "email_verified", "groups"} and not refused
    assert b"into the ID token" in site.get("/token", basic("sso", issuer.sign(aud="kraken"))).body


@pytest.mark.cluster(agents=0)
def test_a_login_outlasts_its_id_token_and_ends_with_disable(site, tmp_path):
    issuer = Issuer("https://sso.example", str(tmp_path))
    start_with(site, {"issuer": issuer.name, "jwks": str(issuer.jwks), "user": "email", "login_lifetime": "2h"})
    claims, end = {"aud": "kraken", "email": "carol@example.com", "groups": ["team-a"]}, time.time() + 2
    assert b"not verified" in site.get("/token", basic("ci", issuer.sign(**claims, email_verified=False))).body
    assert "refresh_token" not in site.get("/token?offline_token=true", basic("alice")).json(), "Docker would keep it instead of the password"
    id_token = basic("ci", issuer.sign(**claims, exp=end - 60))  # nodes allow a minute for the issuer's clock
    granted = site.get("/token?offline_token=true", id_token).json()
    assert granted["expires_in"] == 7200
    wait_for(lambda: site.get("/token", id_token).status == 401, 20, "the ID token expires")

    def refresh(token=granted["refresh_token"]):
        form = {"grant_type": "refresh_token", "refresh_token": token, "scope": "repository:team-a/app:pull,push", "access_type": "offline"}
        return site.ask(site.node, "POST", "/token", None, urllib.parse.urlencode(form).encode())

    renewed = refresh().json()
    assert renewed["expires_in"] < 7200 and "refresh_token" not in renewed and refresh(renewed["token"]).status == 401
    assert site.push({"Authorization": "Bearer " + renewed["token"]}, "team-a/app", "v1", Image(1)).status == 201
    for verb in ("disable", "enable"):
        site.must("user", verb, f"user:{issuer.name}/carol@example.com")
        assert refresh().status == 401
    assert site.get("/v2/team-a/app/manifests/v1", bearer(site.node, basic("ci", issuer.sign(**claims)), "repository:team-a/app:pull")).status == 200


@pytest.mark.cluster(agents=0)
def test_each_cluster_has_its_own_login(site, kraken, tmp_path):
    with TeamSite(kraken, agents=0) as staging:
        for cluster, user in ((site.start(), "alice"), (staging.start(), "bob")):
            assert site.cli("login", user, "--ca", cluster.ca, "--host", f"{cluster.node.host}:5000", stdin=PASSWORD, HOME=str(tmp_path)).returncode == 0
        assert [json.loads(helper(one, tmp_path).stdout)["Username"] for one in (site, staging)] == ["alice", "bob"]
        assert site.cli("logout", "--host", staging.node.host, HOME=str(tmp_path)).returncode == 0
        assert "not found" in helper(staging, tmp_path).stdout and site.cli("usage", HOME=str(tmp_path)).returncode == 0


def sign_in(url):
    """Submits the provider's forms as carol. Returns the last page."""
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    response = browser.open(url)
    while form := re.search(r'<form[^>]*action="([^"]*)"', page := response.read().decode()):
        fields = dict(re.findall(r'<input type="hidden" name="([^"]*)" value="([^"]*)"', page)) | {"login": "carol", "password": "any"}
        response = browser.open(urllib.parse.urljoin(response.url, html.unescape(form[1])), urllib.parse.urlencode(fields).encode())
    return page


@pytest.mark.long
@pytest.mark.needs("skopeo")
@pytest.mark.cluster(agents=0)
def test_a_real_provider_signs_the_cli_skopeo_and_the_console_in(site, tmp_path):
    host, tools = f"{site.subnet.prefix}.206", ROOT / "build/tools/oidc-provider"
    subprocess.run([require_program("npm"), "install", "--silent", "--prefix", tools, "oidc-provider@9"], check=True)
    script, callback = shutil.copy(Path(__file__).with_name("provider.mjs"), tools), f"http://{host}:4180/oauth2/callback"
    site.cleanup.enter_context(serving(["node", script, host, callback], host, 9000))
    start_with(site, {"issuer": f"http://{host}:9000", "login_lifetime": "10s"})
    assert site.push(basic("alice"), "team-a/app", "v1", Image(1)).status == 201

    environment = {"HOME": str(tmp_path), "PATH": str(tmp_path), "SSL_CERT_FILE": site.ca}
    with contextlib.ExitStack() as stack:
        command = [site.kraken, "login", "--sso", "--ca", site.ca, "--host", site.node.host]
        login = stack.enter_context(subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True))
        stack.callback(login.kill)
        assert "Success" in sign_in(login.stderr.readline().split()[1])
        assert login.wait(60) == 0, login.stderr.read()
    secrets = set()
    wait_for(lambda: secrets.add(json.loads(helper(site, tmp_path).stdout)["Secret"]) or len(secrets) == 3, 60, "two refreshes", interval=0.5)
    (tmp_path / "docker-credential-kraken").symlink_to(site.kraken)
    (tmp_path / "auth.json").write_text(json.dumps({"credHelpers": {f"{site.node.host}:5000": "kraken"}}))
    command = [require_program("skopeo"), "inspect", "--raw", "--authfile", tmp_path / "auth.json", f"docker://{site.node.host}:5000/team-a/app:v1"]
    assert subprocess.check_output(command, env=environment) == Image(1).manifest

    options = f"""--provider=oidc --oidc-issuer-url=http://{host}:9000 --client-id=kraken --client-secret-file=/dev/null --code-challenge-method=S256
        --upstream=https://{site.node.host}:5000 --pass-authorization-header --email-domain=* --skip-provider-button
        --http-address={host}:4180 --redirect-url={callback} --cookie-secret={"x" * 32} --cookie-secure=false"""
    with serving(["env", f"SSL_CERT_FILE={site.ca}", str(conda.install("oauth2-proxy") / "oauth2-proxy"), *options.split()], host, 4180):
        assert json.loads(sign_in(f"http://{host}:4180/console/session"))["subject"].endswith("/carol")
        assert "team-a/app" in sign_in(f"http://{host}:4180/catalog/repositories")
