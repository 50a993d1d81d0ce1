"""A sick node is never worse than a dead one: whatever ails one node of three, the others and an agent serve every request."""

import contextlib
import json
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from tests.support.harness import SLACK, Node, Production, wait_for
from tests.support.harness.disks import read_only, small_disk
from tests.support.harness.pulls import check_pull
from tests.support.harness.tools import Tools

PASSWORD = "current"
SICK_AFTER_SECONDS = 3  # docs/operations/disk-failure.md
ROUND_SECONDS = 15  # less than any timeout between nodes, so a request that waits for the sick one fails the test


class Site(Production):
    eviction = Production.eviction | {"idle": "1h"}


def prepare(site: Site, stack: contextlib.ExitStack, shim: str) -> Node:
    """Gives the last node small disks, the fault shim and a wrong password for the upstream."""
    sick = site.nodes[-1]
    site.upstream.password = f"robot:{PASSWORD}"
    security = site.settings["backends"][0]["backend"]["registry_blob"]["security"]
    for node in site.nodes:
        Path(f"{node.folder}.password").write_text("wrong" if node is sick else PASSWORD, encoding="ascii")
        security["basic"] = {"username": "robot", "password_file": f"{node.folder}.password"}
        site.write_config(node)

    config = Path(sick.config)
    sections = {key: json.loads(value) for key, value in (line.split(": ", 1) for line in config.read_text(encoding="utf-8").splitlines())}
    sections["metadata"]["ballast"] = "4MB"
    sections["blobs"].update(path=f"{sick.folder}/disk/blobs", uploads_path=f"{sick.folder}/disk/uploads")
    config.write_text(json.dumps(sections), encoding="utf-8")
    stack.enter_context(small_disk(f"{sick.folder}/metadata", "256m"))
    stack.enter_context(small_disk(f"{sick.folder}/disk", "128m"))
    stack.callback(sick.kill)
    sick.environment.update(LD_PRELOAD=os.path.abspath(shim), FAULT_CONTROL=f"{sick.folder}.faults")
    return sick


@contextlib.contextmanager
def filled(folder: str, leave: int) -> Iterator[None]:
    space = os.statvfs(folder)
    with open(f"{folder}/filler", "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, space.f_bavail * space.f_frsize - leave)
    yield
    os.unlink(f"{folder}/filler")


@contextlib.contextmanager
def wrong_password(site: Site, node: Node) -> Iterator[None]:
    yield
    assert site.upstream.failed_logins > 0
    # The node is ready, so a load balancer sends clients to it. The second pull is of a cached tag that has moved.
    for layer in (os.urandom(200_000), os.urandom(200_000)):
        check_pull(node, "upstream/moving", "latest", site.upstream.image("latest", [layer]), [layer])
    # Another node commits each manifest at about the time at which this one reads it again.
    for tag in map(str, range(60)):
        check_pull(node, "upstream/moving", tag, site.upstream.image(tag, []), [])
    assert node.registry("GET", "/v2/upstream/moving/manifests/absent").status == 404
    Path(f"{node.folder}.password").write_text(PASSWORD, encoding="ascii")


@contextlib.contextmanager
def full_metadata_disk(_site: Site, node: Node) -> Iterator[None]:
    with filled(f"{node.folder}/metadata", leave=6 << 20):
        wait_for(lambda: "critical=true" in node.log_text(), 30, "the node stops replicating")
        yield


@contextlib.contextmanager
def full_blob_disk(_site: Site, node: Node) -> Iterator[None]:
    with filled(f"{node.folder}/disk", leave=64 << 10):
        yield


@contextlib.contextmanager
def read_only_blob_disk(_site: Site, node: Node) -> Iterator[None]:
    with read_only(f"{node.folder}/disk/blobs"):
        yield


@contextlib.contextmanager
def paused(site: Site, node: Node) -> Iterator[None]:
    node.pause()
    wait_for(lambda: not {"", f"origin{node.index}"} & set(site.leaders().values()), 30, "the others lead every shard")
    yield
    node.resume()


@contextlib.contextmanager
def slow_blob_disk(_site: Site, node: Node) -> Iterator[None]:
    """The node does not recover from this."""
    logged = len(node.log_text())
    Path(f"{node.folder}.new").write_text(f"write-slow {node.folder}/disk/* 60000\n", encoding="ascii")
    os.rename(f"{node.folder}.new", f"{node.folder}.faults")
    wait_for(lambda: "sick=true" in node.log_text()[logged:], 30, "the node notices its disk")
    time.sleep(SICK_AFTER_SECONDS)
    yield


def requests_of(site: Site, name: str) -> list[Callable[[], object]]:
    """Pushes, warm pulls and cold pulls, of so many blobs that the sick node is the first owner of some."""
    healthy = site.nodes[:-1]
    requests: list[Callable[[], object]] = []
    for index, host in enumerate([*healthy, *site.agents * 2]):
        tag, node = f"{name}-{index}", healthy[index % 2]
        pushed, warm, cold = ([os.urandom(200_000), os.urandom(3000)] for _ in range(3))
        requests += [
            partial(node.push_image, f"team-a/pushed{index}", tag, pushed),
            partial(check_pull, host, f"team-a/warm{index}", tag, node.push_image(f"team-a/warm{index}", tag, warm)[0], warm),
            partial(check_pull, host, f"upstream/cold{index}", tag, site.upstream.image(tag, cold), cold),
        ]
    return requests


@pytest.mark.slow
def test_a_sick_node_fails_no_push_and_no_pull(kraken: str, tools: Tools) -> None:
    with contextlib.ExitStack() as stack:
        site = stack.enter_context(Site(kraken, agents=1, max_replica=2))
        sick = prepare(site, stack, tools.disk_faults)
        site.start()
        for sickness in (wrong_password, full_metadata_disk, full_blob_disk, read_only_blob_disk, paused, slow_blob_disk):
            print(sickness.__name__)
            site.wait_ready()
            requests = requests_of(site, sickness.__name__)
            with sickness(site, sick), ThreadPoolExecutor(4) as pool:
                began = time.monotonic()
                list(pool.map(lambda request: request(), requests))
                assert time.monotonic() - began < ROUND_SECONDS * SLACK, sickness.__name__
