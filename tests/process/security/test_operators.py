"""The CLI, the web page and the audit log of a secured cluster."""

import os
import shutil
import signal
import ssl
import subprocess
from pathlib import Path

import pytest

from tests.process.security.site import Site, openssl
from tests.support.harness import request, wait_for
from tests.support.harness.access import HASH, PASSWORD, basic
from tests.support.harness.prerequisites import require

pytestmark = pytest.mark.cluster(agents=0)


def test_root_on_a_packaged_node_needs_no_arguments_and_is_audited(site: Site, tmp_path: Path) -> None:
    require(subprocess.run(["unshare", "--mount", "true"], check=False).returncode == 0, "mount namespaces need root")
    for name, text in {
        "kraken/node.yaml": Path(site.node.config).read_text().replace(f'"host": "{site.node.host}"', '"host": "${KRAKEN_HOST}"'),
        "default/kraken": f'# the address\nKRAKEN_HOST="{site.node.host}"\n',
    }.items():
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(text)
    commands = ["status", "config check", "user add carol", "grant user:carol pull x", "cert token --agents", "gc status", "rollout status", "task ls"]
    for command in [*commands, "explain access --as user:carol --repository x --verb pull"]:
        as_root = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"', tmp_path, site.kraken, *command.split()]
        done = subprocess.run(as_root, input=PASSWORD, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done

    user, grant, token = (record for record in site.audit_records() if record["who"] == "node:origin0" and record["phase"] == "result")
    assert user["parameters"] == {"name": ["carol"]}
    assert grant["parameters"] == {"to": ["user:carol"], "may": ["pull"], "repositories": ["x"]}
    assert token["join_token"] in site.must("cert", "token", "--list")


def test_logging_in_to_the_cli_and_the_page(site: Site, tmp_path: Path) -> None:
    site.must("grant", "user:alice", "admin", "**")
    login, home, saved = ("login", "alice", "--host", site.node.host, "--ca", site.ca), str(tmp_path), tmp_path / ".config/kraken/login.json"
    assert site.cli(*login, stdin="wrong\n", HOME=home).returncode == 1 and not saved.exists()
    assert site.cli(*login, stdin=PASSWORD, HOME=home).returncode == 0 and saved.stat().st_mode & 0o077 == 0
    assert site.cli("status", "--host", site.node.host, HOME=home).returncode == 0
    assert site.cli("logout", HOME=home).returncode == 0
    assert "kraken login" in site.cli("status", "--host", site.node.host, HOME=home).stderr
    assert "KRAKEN_CA" in site.cli("status", "--host", site.node.host, HOME=home, KRAKEN_CA="/missing").stderr

    page = request("GET", site.node.host, 14002, "/", headers={"Accept": "text/html"}, tls=site.no_certificate)
    assert page.headers["WWW-Authenticate"].startswith("Basic ")
    assert request("POST", site.node.host, 14002, "/gc", headers=basic("alice") | {"Origin": "https://other.example"}).status == 403


@pytest.mark.cluster(nodes=3, agents=0)
def test_a_login_serves_for_every_node(site: Site, tmp_path: Path) -> None:
    def cli(*words: str, stdin: str = "") -> int:
        return subprocess.run([site.kraken, *words], env={"HOME": str(tmp_path)}, input=stdin, text=True, check=False).returncode

    site.must("grant", "user:alice", "admin", "**")
    assert cli("login", "alice", "--host", site.node.host, "--ca", site.ca, stdin=PASSWORD) == 0
    assert cli("status", "--host", site.nodes[1].host) == cli("canary", "--push", site.nodes[2].host, "--repository", "team-a/canary") == 0

    site.node.kill()
    for directory in ("metadata", "blobs"):
        shutil.rmtree(f"{site.node.folder}/{directory}")
    site.node.start()
    wait_for(lambda: "next: kraken repair replace origin0" in site.cli("status", "--host", site.nodes[1].host).stdout, 30, "the remedy is named")
    assert cli("repair", "replace", "origin0") == 0


def test_commands_report_only_what_is_true(site: Site) -> None:
    site.must("grant", "user:bob", "push,overwrite", "shared/**")
    for command, reason in (
        ("revoke user:bob push shared/**", "push is still allowed"),
        ("user add alice", "access.htpasswd"),
        ("grant user:bob admin shared/*", "grant admin on 'PREFIX/**'"),
        (f"cert revoke {site.ca}", "root CA"),
    ):
        done = site.cli(*command.split(), stdin=PASSWORD)
        assert done.returncode != 0 and not done.stdout and reason in done.stderr, done
    site.must("revoke", "user:bob", "all", "shared/**")


def test_unusable_files_are_reported_and_block_changes(site: Site) -> None:
    site.node.push_image("team-a/app", "v1", [b"layer"])
    users, audit = Path(site.folder, "users"), Path(f"{site.node.folder}.audit")
    users.write_text("alice:plain\n")
    audit.unlink()
    audit.symlink_to("/dev/full")
    site.node.running.send_signal(signal.SIGHUP)
    wait_for(lambda: "config.not_reloaded" in site.node.log_text(), 20, "the reload is refused")
    wait_for(lambda: site.problems() >= {"users_file", "audit_log"}, 20, "status names both files")
    check = site.cli("config", "check", site.node.config)
    assert check.returncode == 3 and "access.htpasswd" in check.stderr and "access.audit.file" in check.stderr
    for tls in (site.ci, site.context_of(site.node)):
        assert site.node.registry("DELETE", "/v2/team-a/app/manifests/v1", tls=tls).status == 503

    users.write_text(f"  \nalice:{HASH} \t\r\n\n")
    audit.unlink()
    site.reload(site.node)
    assert not site.problems() & {"users_file", "audit_log"}
    assert site.get("/v2/team-a/app/tags/list", basic("alice")).json()["tags"] == ["v1"]


@pytest.mark.cluster(nodes=2, agents=1)
def test_a_company_certificate_beside_the_clusters(site: Site, tmp_path: Path) -> None:
    cert, key = f"{tmp_path}/company.crt", f"{tmp_path}/company.key"
    openssl(*f"req -x509 -newkey rsa:2048 -nodes -subj /CN=company -addext subjectAltName=IP:{site.node.host} -keyout {key} -out {cert}".split())
    site.configure("tls", server={"cert": {"path": cert}, "key": {"path": key}})
    for context in (site.ci, site.admin):
        context.load_verify_locations(cert)
    site.restart(site.node)
    site.wait_ready()
    assert site.get("/v2/", basic("alice"), ssl.create_default_context(cafile=cert)).status == 200
    assert site.agents[0].pull_blob("team-a/app", site.node.push_blob("team-a/app", b"layer")) == b"layer"
    site.must("status")
    assert site.cli("login", "alice", "--host", site.node.host, "--ca", cert, stdin=PASSWORD, HOME=str(tmp_path)).returncode == 0


@pytest.mark.cluster(nodes=3, agents=0)
def test_status_names_a_refused_connection(site: Site) -> None:
    site.nodes[2].kill()
    status = site.run("status").stdout
    assert "refused" in status and "HTTP 503" not in status, status


def test_a_file_with_only_cluster_and_tls_is_an_agents(kraken: str, tmp_path: Path) -> None:
    (tmp_path / "host.yaml").write_text("cluster: {hosts: [192.0.2.1]}\ntls: {dir: /tls}\n")
    assert "`kraken agent`" in subprocess.run([kraken, "config", "check", tmp_path / "host.yaml"], capture_output=True, text=True, check=True).stdout
