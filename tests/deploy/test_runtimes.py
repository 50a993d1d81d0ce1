"""Real runtimes pull unchanged image names through an agent under systemd, and from the registry when it fails."""

import json
import re
import shlex

import pytest

from tests.deploy.containerd import newest_containerd
from tests.deploy.hosts import boot, write_env
from tests.deploy.images import hello_image
from tests.deploy.sandbox import ADDRESS

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.needs("systemd-nspawn", "sshd", "containerd", "podman", "dockerd", "busybox")]
HUB = "registry-1.docker.io"  # a local stand-in: the sandbox has no route to the outside
PULLS = {"containerd": "ctr images pull --hosts-dir /etc/containerd/certs.d", "podman": "podman pull", "docker": "docker pull"}
SNAPSHOT = "tar -c --sort=name --mtime=@0 -C /etc containerd containers docker | sha256sum"


def start_hub(sandbox):
    sandbox.run(f"echo {ADDRESS} {HUB} >>/etc/hosts; kraken cert init --dir hub; kraken cert ensure node --dir hub --label hub --host {HUB} --out hub/tls")
    settings = {"node": {"host": ADDRESS}, "hashstate": {ADDRESS: {"label": "hub"}}, "proxy": {"port": 443}, "tls": {"dir": f"{sandbox.directory}/hub/tls"}}
    sandbox.write("hub.yaml", json.dumps(settings | {"access": {"open": True}}))
    sandbox.start("hub", "kraken node --config hub.yaml")
    sandbox.run("kraken health --local --wait 60")
    sandbox.environment["SSL_CERT_FILE"] = sandbox.directory / "hub/ca.crt"


@pytest.mark.parametrize("version", ["debian", "newest"])
def test_pulls_use_the_swarm_and_fall_back(sandbox, deb, version):
    if version == "newest":
        sandbox.path.insert(1, newest_containerd())
    node, agent = boot(sandbox, deb, 2)
    write_env(sandbox, [node], REGISTRY_NAMES="docker.io")
    sandbox.run(f"./scripts/production_deploy.sh; scp {deb} {agent}:")
    token = node.run("sudo kraken cert token --agents 2>/dev/null").strip()
    agent.run(f"printf 'KRAKEN_JOIN={node}\\nKRAKEN_TOKEN={token}\\n' | sudo tee /etc/default/kraken >/dev/null; sudo dpkg -i kraken_*.deb")
    agent.run("sudo systemctl start kraken-agent; sudo kraken health --agent --wait 60; test ! -e /etc/kraken/agent.yaml")
    start_hub(sandbox)

    def beside_agent(script):
        return f"nsenter --net --target {agent.init} bash -ec {shlex.quote(script)}"

    def push(tag, credentials, registry):
        for runtime in PULLS:
            sandbox.run(f"KRAKEN_CERT={credentials}/admin kraken push {hello_image(sandbox.directory / runtime / tag)} {registry}/library/{runtime}:{tag}")

    def pull(runtime, tag):
        return f"{PULLS[runtime]} docker.io/library/{runtime}:{tag} >/dev/null"

    def received():
        return sum(map(float, re.findall(r"} (\S+)", agent.run("sudo curl -s localhost:16002/metrics | grep ^kr_p2p_received_bytes_total"))))

    sandbox.write("/etc/docker/daemon.json", '{ "bridge": "none", "iptables": false }')
    sandbox.run("mkdir /etc/containerd; containerd config default | sed s,/opt/,/var/lib/opt/, >/etc/containerd/config.toml")
    before = sandbox.run(SNAPSHOT)
    sandbox.run(beside_agent("kraken runtime configure --yes; kraken runtime check"))
    sandbox.start("containerd", beside_agent("containerd"))
    sandbox.wait("ctr plugins ls | grep 'cri .* ok'; containerd config dump | grep 'config_path = ./etc/containerd/certs.d'")
    sandbox.start("dockerd", beside_agent("dockerd --containerd /run/containerd/containerd.sock"))
    sandbox.wait("docker info >/dev/null")

    push("swarm", "state/pki", node)
    for runtime in PULLS:
        count = received()
        sandbox.run(beside_agent(pull(runtime, "swarm")))
        assert received() - count > 2 << 20
    sandbox.run(beside_agent("kraken pull localhost/library/docker:swarm --load podman; podman image exists library/docker:swarm"))
    sandbox.run(f"docker save -o saved.tar docker:swarm; docker rmi docker:swarm; KRAKEN_CERT=state/pki/admin kraken push saved.tar {node}/library/docker:saved")
    sandbox.run(beside_agent(pull("docker", "saved")))

    for tag, fault in (("unknown", "is-active"), ("frozen", "kill --signal STOP"), ("stopped", "stop")):
        push(tag, "hub", f"{HUB}:443")
        agent.run(f"sudo systemctl {fault} kraken-agent")
        together = "".join(f"{pull(runtime, tag)} & pids+=($!); " for runtime in PULLS) + "for pid in ${pids[@]}; do wait $pid; done"
        sandbox.run(beside_agent(together), timeout=90)
    assert agent.run("sudo journalctl -u kraken-agent | grep -c 'Watchdog timeout'") == "1\n"

    sandbox.run("rm -f /etc/docker/key.json; kraken runtime remove --yes")  # dockerd's own
    assert sandbox.run(SNAPSHOT) == before
