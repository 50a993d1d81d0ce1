"""Range requests as lazy and partial pulls send them."""

import email

import pytest

from tests.support.harness import Production, random_bytes


@pytest.mark.sanitized
@pytest.mark.shared
def test_a_request_may_have_as_many_ranges_as_podman_sends(cluster: Production, team: str) -> None:
    layer = random_bytes(1024 * 2000, team)
    digest = cluster.nodes[0].push_blob(f"team-a/{team}", layer)
    offsets = range(0, len(layer), 2000)
    header = "bytes=" + ",".join(f"{offset:012}-{offset + 99:012}" for offset in offsets)  # as long as for a layer of 100 GB
    for process in cluster.agents + cluster.nodes:
        answer = process.registry("GET", f"/v2/team-a/{team}/blobs/{digest}", headers={"Range": header})
        assert answer.status == 206, answer
        message = email.message_from_bytes(f"Content-Type: {answer.headers['Content-Type']}\r\n\r\n".encode() + answer.body)
        assert [part.get_payload(decode=True) for part in message.get_payload()] == [layer[offset : offset + 100] for offset in offsets]
