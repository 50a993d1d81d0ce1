"""Observes Raft leadership."""

import time
from collections.abc import Sequence

from tests.support.harness.processes import Node
from tests.support.harness.waiting import wait_for


def leader_changes(nodes: Sequence[Node]) -> float:
    return sum(node.metric("kr_raft_leader_changes_total") for node in nodes)


def wait_until_leaders_rest(nodes: Sequence[Node]) -> None:
    """Waits for the leadership rebalancing that follows a membership change."""
    last = {"changes": -1.0, "since": 0.0}

    def rest() -> bool:
        changes = leader_changes(nodes)
        if changes != last["changes"]:
            last.update(changes=changes, since=time.monotonic())
        return time.monotonic() - last["since"] > 5

    wait_for(rest, 120, "no shard changes its leader for five seconds")
