"""Verified and concurrent pulls."""

import threading
from collections.abc import Sequence
from typing import Any

from tests.support.harness.client import UNREACHABLE
from tests.support.harness.images import OCI_MANIFEST, digest_of
from tests.support.harness.processes import Process


def check_pull(process: Process, repository: str, tag: str, manifest: str, layers: Sequence[bytes]) -> None:
    """Pulls an image by tag and by digest and verifies its content."""
    answer = process.pull_manifest(repository, tag)
    assert answer.status == 200, answer
    assert digest_of(answer.body) == manifest
    assert answer.headers["Content-Type"] == OCI_MANIFEST
    assert process.pull_manifest(repository, manifest).body == answer.body
    for layer in layers:
        assert process.pull_blob(repository, digest_of(layer)) == layer


def pull_in_thread(agent: Process, digest: str, results: dict[Any, Any], key: object, repository: str = "r/x") -> threading.Thread:
    def run() -> None:
        try:
            results[key] = digest_of(agent.pull_blob(repository, digest, timeout=180))
        except (AssertionError, *UNREACHABLE) as error:
            results[key] = error

    thread = threading.Thread(target=run)
    thread.start()
    return thread
