"""A node behind tinyproxy. Only the proxy can resolve the names of the other services."""

import ctypes.util
import datetime
import re
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.process.content.images import make_image
from tests.process.services.site import Site, has_image, publish
from tests.support.harness import access, require, require_program, wait_for, webhook
from tests.support.harness.hosted_registry import SERVICES
from tests.support.harness.object_store import ObjectStore
from tests.support.harness.production import RULES
from tests.support.harness.registry_server import openssl

NAMES = {"registry.test": 210, "cdn.test": 211, "hooks.test": 212, "bucket.test": 213}


class ProxiedSite(Site):
    def start_proxy(self) -> None:
        library = ctypes.util.find_library("nss_wrapper")
        require(library, "libnss-wrapper is not installed")
        hosts, config, self.proxy_log = (Path(self.folder, name) for name in ("hosts", "proxy.conf", "proxy.log"))
        hosts.write_text("".join(f"{self.host(number)} {name}\n" for name, number in NAMES.items()))
        config.write_text(f'Listen {self.host(220)}\nPort 3128\nTimeout 60\nBasicAuth kraken pr0xy-word\nLogLevel Info\nLogFile "{self.proxy_log}"\n')
        proxy = subprocess.Popen([require_program("tinyproxy"), "-d", "-c", config], env={"LD_PRELOAD": library, "NSS_WRAPPER_HOSTS": str(hosts)})
        self.cleanup.callback(proxy.wait)
        self.cleanup.callback(proxy.kill)
        wait_for(lambda: self.proxy_log.exists() and "Accepting connections" in self.proxy_log.read_text(), 20, "tinyproxy listens")
        self.proxy = f"http://kraken:pr0xy%2Dword@{self.host(220)}:3128"
        self.node.environment.update(HTTPS_PROXY=self.proxy, http_proxy=self.proxy, TZ="JST-9")

    def start_services(self) -> None:
        ca, key = f"{self.folder}/services.crt", f"{self.folder}/services.key"
        names = "subjectAltName=" + ",".join(f"DNS:{name}" for name in NAMES)
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=services", "-addext", names, "-keyout", key, "-out", ca)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(ca, key)

        hub = self.mock("hub", SERVICES["hub"], tls)
        hub.url, hub.storage_url = hub.url.replace(self.host(210), "registry.test"), hub.storage_url.replace(self.host(211), "cdn.test")
        security = {"basic": {"username": "kraken", "password": hub.password}, "tls": {"ca": ca}}
        self.add_backend("hub", {"registry_blob": {"address": hub.url, "security": security}})
        self.add_remote("mirror", hub.url, security=security)
        issuer = {"issuer": hub.url, "audience": "registry", "ca": ca}
        self.settings["access"] = {"htpasswd": f"{self.folder}/users", "rules": RULES, "issuers": [issuer]}

        self.bucket = ObjectStore(self.host(213))
        self.cleanup.callback(self.bucket.close)
        s3 = {"endpoint": "bucket.test:14000", "bucket": "kraken", "disable_ssl": True, "force_path_style": True}
        self.add_backend("s3", {"s3": s3 | {"aws_access_key_id": "id", "aws_secret_access_key": "key"}})

        self.hook = webhook.Listener(self.host(212), tls)
        self.hook.response = bytes(100_000)
        self.cleanup.callback(self.hook.close)
        self.settings["notifications"]["endpoints"][0].update(url=f"https://hooks.test:{webhook.PORT}/", tls={"ca": ca}, pulls=True, repositories=["team-a/*"])


@pytest.fixture(scope="module")
def site(kraken: str) -> Iterator[ProxiedSite]:
    with ProxiedSite(kraken) as site:
        site.start_proxy()
        site.start_services()
        yield site.start()
        assert "pr0xy" not in site.node.log_text()
        assert set(re.findall(r"Request .*?: \w+ (?:http://)?([^:]+)", site.proxy_log.read_text())) <= set(NAMES)


def test_an_upstream_and_its_cdn(site: ProxiedSite) -> None:
    image = publish(site.mocks["hub"], "hub/app", make_image("upstream"), "v1")
    assert site.client("hub/app").resolve("v1") == image.name and site.client("hub/app").can_pull(image)
    assert "CONNECT cdn.test:" in site.proxy_log.read_text()


def test_a_remote(site: ProxiedSite) -> None:
    image = make_image("remote")
    assert site.client("mirror/app").push(image, "v1") == 201
    wait_for(lambda: has_image(site.mocks["hub"], "mirror/app", "v1", image), 30, "the image arrives")


def test_an_issuers_discovery_document(site: ProxiedSite) -> None:
    wait_for(lambda: site.mocks["hub"].count("GET", "/.well-known/openid-configuration"), 30, "the request arrives")


def test_a_bucket_over_plain_http(site: ProxiedSite) -> None:
    image = make_image("bucket")
    assert site.client("s3/app").push(image, "v1") == 201
    wait_for(lambda: site.bucket.tag("s3/app", "v1") == image.name, 30, "the tag is written back")


def test_a_wrong_proxy_password_is_reported(site: ProxiedSite, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("HTTPS_PROXY", "HTTP_PROXY"):
        monkeypatch.setitem(site.cli_environment, name, site.proxy.replace("word", "typo"))
    result = site.run("backend", "check", site.node.config)
    assert result.returncode == 1 and "CONNECT returned HTTP 40" in result.stdout and "typo" not in result.stdout, result


def test_a_webhook_gets_dockers_whole_event_in_utc(site: ProxiedSite) -> None:
    image, client = make_image("webhook"), site.client("team-a/app")
    assert client.push(image) == 201
    headers = access.basic("alice") | {"Host": "images.example:443", "User-Agent": "docker/27 (a&b)", "Content-Type": image.media_type}
    for method, action in (("PUT", "push"), ("GET", "pull"), ("DELETE", "delete")):
        assert client.request(method, "manifests/v1", body=image.body if method == "PUT" else None, headers=headers, tls=site.no_certificate).status < 300
        (event,) = wait_for(lambda action=action: [one for one in site.hook.events if one["action"] == action and "tag" in one["target"]], 30, action)
        assert event["actor"] == {"name": "alice"} and event["source"]["instanceID"]
        assert event["request"].pop("id") and event["request"].pop("addr").startswith("127.")
        assert event["request"] == {"host": headers["Host"], "method": method, "useragent": headers["User-Agent"]}
        assert re.search(r"\.\d{3}Z$", event["timestamp"])
        assert abs(datetime.datetime.fromisoformat(event["timestamp"]) - datetime.datetime.now(datetime.UTC)) < datetime.timedelta(minutes=10)
    assert site.node.metric("kraken_notifications_total", result="again") == 0
