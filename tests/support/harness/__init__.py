"""Runs real Kraken processes for tests and benchmarks. See README.md."""

from tests.support.harness.client import SECURE, UNREACHABLE, Answer, Connection, answers, dial, request
from tests.support.harness.cluster import DEFAULT_SHARDS, Cluster
from tests.support.harness.disks import written_bytes
from tests.support.harness.images import ACCEPT, OCI_MANIFEST, digest_of, image_manifest, random_bytes, write_layout
from tests.support.harness.leaders import leader_changes, wait_until_leaders_rest
from tests.support.harness.mock_server import MockServer
from tests.support.harness.paths import ROOT
from tests.support.harness.peers import announce, infohash_of
from tests.support.harness.prerequisites import require, require_program
from tests.support.harness.processes import Agent, Node, Process
from tests.support.harness.production import Production
from tests.support.harness.subnet import LockedSubnet
from tests.support.harness.waiting import SLACK, wait_for

__all__ = [
    "ACCEPT",
    "DEFAULT_SHARDS",
    "OCI_MANIFEST",
    "ROOT",
    "SECURE",
    "SLACK",
    "UNREACHABLE",
    "Agent",
    "Answer",
    "Cluster",
    "Connection",
    "LockedSubnet",
    "MockServer",
    "Node",
    "Process",
    "Production",
    "announce",
    "answers",
    "dial",
    "digest_of",
    "image_manifest",
    "infohash_of",
    "leader_changes",
    "random_bytes",
    "request",
    "require",
    "require_program",
    "wait_for",
    "wait_until_leaders_rest",
    "write_layout",
    "written_bytes",
]
