"""Each shipped example and each installer's output, started on a Site as its documentation or its manifest says."""

import json
import re
import secrets
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import yaml

from tests.deploy import conda
from tests.deploy.machines import Machine, Site
from tests.support.harness import ROOT


class Installed(NamedTuple):
    node: Machine
    agent: Machine | None
    password: str = ""  # of admin, if there are logins
    agent_host: str = "127.0.0.1"  # on its own machine


def password_below(directory: Path) -> str:
    (file,) = directory.rglob("admin.password")
    return file.read_text().strip()


def join_token(node: Machine) -> str:
    node.wait_ready("node")
    return node.run("kraken", "cert", "token", "--agents").strip()


def by_hand(site: Site, node_file: Path, agent_file: Path) -> Installed:
    members = list(yaml.safe_load(node_file.read_text())["hashstate"])
    *nodes, agent = site.boot(*(f"node{number}" for number, _ in enumerate(members)), "agent")
    addresses = {member: node.address for member, node in zip(members, nodes, strict=True)}

    def localized(file: Path) -> str:
        return re.sub(r"[\w.-]+", lambda word: addresses.get(word[0], word[0]), file.read_text())

    token = secrets.token_hex(24)
    for node in nodes:
        node.environment["CLUSTER_TOKEN"] = token
        node.write("/etc/kraken/node.yaml", localized(node_file))
        node.start("node")
    agent.write("/etc/kraken/agent.yaml", localized(agent_file))
    agent.start("agent", KRAKEN_TOKEN=join_token(nodes[0]))
    return Installed(nodes[0], agent, password_below(nodes[0].directory))


def render_and_start_node(site: Site, template: Path, **variables: str) -> tuple[Machine, Machine, Path]:
    node, agent = site.boot("node", "agent")
    state = site.directory / "state"
    hosts = ["--nodes", node.address, "--agents", agent.address]
    site.stranger.run("kraken", "config", "from-env", template, "--out", state, *hosts, BACKUP_DIR="/var/lib/backups", **variables)
    shutil.copytree(state / f"node/{node.address}/files", node.directory / "etc/kraken", dirs_exist_ok=True)
    node.start("node")
    return node, agent, state


def from_env(site: Site, template: Path) -> Installed:
    node, agent, state = render_and_start_node(site, template)
    shutil.copy(state / f"agent/{agent.address}/files/agent.yaml", agent.directory / "etc/kraken")
    agent.start("agent", KRAKEN_TOKEN=join_token(node))
    return Installed(node, agent, password_below(state))


def open_from_env(site: Site, template: Path) -> Installed:
    node, agent, state = render_and_start_node(site, template, ENABLE_TLS="false", ENABLE_AUTH="false")
    shutil.copy(state / f"agent/{agent.address}/files/agent.yaml", agent.directory / "etc/kraken")
    agent.start("agent")
    return Installed(node, agent)


def install_script(site: Site, template: Path, script: Path) -> Installed:
    """The host has the package already, and the script ends where it would enable the service."""
    (site.directory / "kraken_9.9_amd64.deb").touch()
    node, agent, state = render_and_start_node(site, template, PACKAGE_DIR=str(site.directory), KRAKEN_VERSION="9.9")
    agent.write("/etc/kraken/.package", json.loads((state / "goal.json").read_text())["package"] + "\n")
    (agent.directory / "run/systemd/system").mkdir(parents=True)
    (site.bin / "systemctl").write_text("#!/bin/sh\nexit 77\n")
    (site.bin / "systemctl").chmod(0o755)

    def install(token: str) -> subprocess.CompletedProcess[str]:
        return agent.attempt(script, node.address, KRAKEN_TOKEN=token, KRAKEN_SITE=str(agent.directory))

    token = join_token(node)
    assert "does not match the CA" in install(f"K1.{'0' * 64}{token[67:]}").stderr
    result = install(token)
    assert result.returncode == 77, result
    file = agent.directory / "etc/kraken/agent.yaml"
    written = file.read_text()
    as_of_0_6 = written.replace(", which keeps your changes", "").replace("\nagent:\n", "\nagent:\n  tags: stale_without_quorum\n")
    file.write_text(as_of_0_6 + "p2p: {encryption: off}\n")
    assert install(token).returncode == 77 and file.read_text() == written
    agent.start("agent")
    return Installed(node, agent, password_below(state))


def compose(site: Site, compose_file: Path, node_file: Path, agent_file: Path) -> Installed:
    services = yaml.safe_load(compose_file.read_text())["services"]
    *nodes, agent = site.boot(*yaml.safe_load(node_file.read_text())["hashstate"], "agent")
    volume = site.directory / "ca"
    site.stranger.run("kraken", *services["setup"]["command"].replace("/var/lib/kraken", str(volume)).split())
    for machine in site.machines:
        issuer = services[f"{machine.name}-certificate"]
        machine.run(*(word.replace("=/ca/", f"={volume}/") for word in issuer["entrypoint"]), *issuer["command"].split())
        role, file = ("agent", agent_file) if machine is agent else ("node", node_file)
        machine.write(f"/etc/kraken/{role}.yaml", file.read_text())
        machine.start(role)
    return Installed(nodes[0], agent, password_below(volume))


def chart(site: Site, directory: Path) -> Installed:
    command = [conda.install(conda.HELM) / "helm", "template", "kraken", directory, "--set", "image=kraken:1,node.replicas=1"]
    rendered = re.sub(r"(?<=[ =])/tls\b", "/var/lib/tls", subprocess.check_output(command, text=True))
    resources = [item for item in yaml.safe_load_all(rendered) if item and "annotations" not in item["metadata"]]  # without the hooks
    files = {name: text for item in resources if item["kind"] == "ConfigMap" for name, text in item["data"].items()}
    pods = {item["kind"]: item["spec"]["template"]["spec"] for item in resources if item["kind"] in ("StatefulSet", "DaemonSet")}

    domain = yaml.safe_load(files["agent.yaml"])["cluster"]["dns"]
    node, agent = site.boot(f"kraken-0.{domain} {domain}", "worker")
    pki = site.directory / "pki"
    site.stranger.run("kraken", "cert", "init", "--dir", pki)
    issuer = pods["StatefulSet"]["initContainers"][-1]
    node.run(*(word.replace("=/pki", f"={pki}").replace("$(POD)", "kraken-0") for word in issuer["command"] + issuer["args"]))
    references = {"POD": "kraken-0", "HOST_IP": agent.address, "HOST_NAME": agent.name, "CLUSTER_ID": "id", "AUTH_SECRET": secrets.token_hex(24)}
    for machine, role, kind in ((node, "node", "StatefulSet"), (agent, "agent", "DaemonSet")):
        machine.write(f"/etc/kraken/{role}.yaml", files[f"{role}.yaml"])
        machine.start(role, **{one["name"]: one.get("value") or references[one["name"]] for one in pods[kind]["containers"][0]["env"]})
    return Installed(node, agent, password_below(pki))


def on_one_host(site: Site, node_file: Path, agent_file: Path) -> Installed:
    (machine,) = site.boot("laptop")
    machine.write("/etc/kraken/node.yaml", node_file.read_text())
    machine.write("/etc/kraken/agent.yaml", agent_file.read_text())
    for host in yaml.safe_load(node_file.read_text())["hashstate"]:
        machine.start("node", "--host", host, KRAKEN_DATA=f"/var/lib/kraken/{host}")
    machine.start("agent", "--host", "127.0.0.11", KRAKEN_DATA="/var/lib/kraken/agent")
    return Installed(machine, machine, agent_host="127.0.0.11")


def single_node(site: Site, script: Path) -> Installed:
    (machine,) = site.boot("laptop")
    machine.write("/etc/kraken/node.yaml", *re.findall(r"node\.yaml\" <<'EOF'\n(.*?)^EOF$", script.read_text(), re.MULTILINE | re.DOTALL))
    machine.start("node")
    return Installed(machine, None)


def serve(site: Site) -> Installed:
    (machine,) = site.boot("laptop")
    machine.spawn("kraken", "serve", "--data", "/var/lib/kraken")
    return Installed(machine, machine)


def start(site: Site, installer, *files: str) -> Installed:
    installed = installer(site, *(ROOT / file for file in files))
    installed.node.wait_ready("node")
    if installed.agent:
        installed.agent.wait_ready("agent", installed.agent_host)
    return installed
