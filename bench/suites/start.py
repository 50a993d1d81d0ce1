"""From a pod's pull until its program is ready, on one host without a link limit. The cluster has TLS and permissions."""

import contextlib
import copy
import itertools
import json
import os
import subprocess
from collections.abc import Callable, Iterator

from bench.clients import REGISTRY_PORT
from bench.clusters import PLAIN_HTTP
from bench.context import Context
from bench.figure import Figure
from bench.fleet import cold
from bench.fleet.image import REPOSITORY
from bench.fleet.links import Links
from bench.fleet.pods import PodHost
from bench.fleet.python_image import PythonImage
from bench.sampling import column, interleave
from bench.suites.fleet import NODES, Deployed, start_secured
from tests.support.harness import ROOT, require_program, wait_for

NAME = "bench.invalid"
NEW_CONTAINERD = "v2.4.4"
GO_GZIP = "CONTAINERD_DISABLE_PIGZ=1 CONTAINERD_DISABLE_IGZIP=1"

# Takes "direct", "plain", "preheated" or "unpacked", and containerd's environment.
Measure = Callable[[str, str], dict[str, float]]


@contextlib.contextmanager
def site(context: Context) -> Iterator[tuple[Measure, str]]:
    """Also yields a description of the image."""
    for program in ("containerd", "runc", "busybox", "docker-registry"):
        require_program(program)
    image, tags = PythonImage(), (f"v{number}" for number in itertools.count())

    def kraken(*words: str) -> str:
        done = cluster.run(*words)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def fill_agent(tag: str, *options: str) -> None:
        job = json.loads(kraken("preheat", "start", f"{REPOSITORY}:{tag}", "--agents", "all", "--detach", "-o", "json", *options))["jobs"][0]["id"]
        wait_for(lambda: "PENDING" not in kraken("preheat", "status", job), 60, "the job runs")
        host.check("curl -fsX POST localhost:16002/x/heartbeat")  # saves the wait for the next one
        kraken("preheat", "status", job, "--watch")

    def measure(way: str, variables: str) -> dict[str, float]:
        tag = next(tags)
        image.push([direct if way == "direct" else cluster.nodes[0]], tag)
        with host.fresh_runtime(variables):
            if way in ("preheated", "unpacked"):
                fill_agent(tag, *["--unpack"] * (way == "unpacked"))
            os.sync()
            before = links.traffic()["into_hosts"]
            seconds = host.seconds_until_ready(f"{address if way == 'direct' else NAME}/{REPOSITORY}:{tag}")
            return {"seconds": seconds, "link": 100 * (links.traffic()["into_hosts"] - before) / image.size}

    node_yaml = PLAIN_HTTP + f"registry: {{names: [{NAME}]}}\n"
    with PodHost(context.kraken) as host, Links(NODES, 1) as links, Deployed(context.kraken, agents=1, node_yaml=node_yaml, agent_yaml=PLAIN_HTTP) as cluster:
        cold.start_registry(cluster, links.connect(host.init).store)
        start_secured(cluster, links)
        cluster.cli_environment = {"KRAKEN_CA": f"{cluster.folder}/pki/ca.crt", "KRAKEN_CERT": f"{cluster.folder}/pki/ci"}
        direct, address = copy.copy(cluster.nodes[0]), f"{links.store.address}:{REGISTRY_PORT}"
        direct.host = links.store.address
        host.write(f"/etc/containerd/certs.d/{address}/hosts.toml", f'[host."http://{address}"]\n')
        host.check("$KRAKEN runtime configure --yes --runtime containerd; setsid $KRAKEN runtime unpack --reserve 0 </dev/null &>unpack.out &")
        yield measure, f"{image.size / 1e6:.0f} MB, {image.unpacked_bytes / 1e6:.0f} MB unpacked"


def preheat(context: Context) -> Iterator[Figure]:
    """With Debian's containerd. The direct pull is from docker-registry, without TLS."""
    with site(context) as (measure, note):
        samples = interleave(lambda way: measure(way, GO_GZIP), ["direct", "plain", "preheated", "unpacked"], context.runs)
    direct, plain, preheated, unpacked = column(samples, "seconds")
    yield Figure("start/plain", "s", plain, direct, peer="a direct pull", target=1.05, at_most=True, note=note)
    yield Figure("start/preheated", "s", preheated, plain, peer="without preheating")
    yield Figure("start/unpacked", "s", unpacked, plain, peer="without preheating", target=0.15, at_most=True)
    yield Figure("start/unpacked_link", "% of the image", column(samples, "link")[-1], target=1, at_most=True)


def igzip(context: Context) -> Iterator[Figure]:
    """Debian's containerd cannot use igzip, so this builds a newer one."""
    require_program("igzip")
    directory = ROOT / f"build/tools/containerd-{NEW_CONTAINERD}-optimised"
    programs = [f"github.com/containerd/containerd/v2/cmd/{name}@{NEW_CONTAINERD}" for name in ("containerd", "containerd-shim-runc-v2")]
    subprocess.run([require_program("go"), "install", *programs], env={**os.environ, "GOBIN": str(directory), "CGO_ENABLED": "0"}, check=True)
    sides = [f"PATH={directory}:$PATH {variables}" for variables in ("CONTAINERD_DISABLE_PIGZ=1", GO_GZIP)]
    with site(context) as (measure, note):
        with_igzip, without = column(interleave(lambda variables: measure("plain", variables), sides, context.runs), "seconds")
    yield Figure("start/igzip", "s", with_igzip, without, peer="without igzip", note=note)
