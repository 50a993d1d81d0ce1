"""The cluster, and what its operators do to it."""

import json
import re
import shutil
import threading

from tests.support.harness import Production, wait_for
from tests.support.harness.deployed import merged
from tests.support.harness.disks import small_disk

AGENTS = 4
CACHE_BYTES = 96 << 20
NODE_DISK = "640m"  # cached upstream layers are evicted only when it fills
KEPT_TAGS = 12
SETTINGS = {
    # Hours and days become minutes, so that the amount of data can level off.
    "gc": {"hold": "60s", "grace": "30s", "history": "3m", "cache_expiry": "5m"},
    "retention": [{"repositories": ["ci/**"], "tags": [{"match": "pr-.*", "keep": {"newest": KEPT_TAGS}}], "untagged": {"keep": {"pushed_within": "1m"}}}],
    "backup": {"keep_last": 2, "keep_days": 0},
    "tracker": {"peerstore": {"local": {"ttl": "5m"}}},
}
# At their defaults these take hours to fill, so a run would never reach cache eviction or log compaction.
SMALL_LIMITS = {"metadata": {"block_cache": "2MB", "write_buffers": "8MB"}, "raft": {"log_keep_bytes": "64KB"}}


class Site(Production):
    """Starts with the released binary, and keeps that release's configuration after the upgrade."""

    eviction = Production.eviction | {"above": 60, "down_to": 55, "idle": "60s", "interval": "10s"}

    def __init__(self, released, kraken, shards):
        super().__init__(released, agents=AGENTS, shards=shards, settings=SETTINGS, agent_yaml=f"  size: {CACHE_BYTES}B\n", upstream_link={"latency": 0.02, "rate": 20e6})
        self.upgraded = kraken
        self.hosts = {agent: threading.Lock() for agent in self.agents}  # held while the host pulls, or is being replaced
        self.replaced = 0
        self.deployed["node"] = merged(self.deployed["node"], SMALL_LIMITS)
        for node in self.nodes:
            self.write_config(node)
            self.cleanup.enter_context(small_disk(node.folder, NODE_DISK))

    def command(self, *arguments):
        return self._run_checked(*arguments)

    def upgrade(self):
        """Yields after each step, so that the load meets every mixture of versions."""
        for process in self.nodes + self.agents:
            assert process.stop() == 0, process.name
            process.binary = self.upgraded
            self.wait_ready([process.start()])
            yield
        self.kraken = self.upgraded
        self.command("rollout", "finish")

    def replace_host(self):
        """Its agent dies while it may be serving peers, and every second time loses its cache. The first two hosts stay, to show leaks."""
        self.replaced += 1
        agent = self.agents[2 + self.replaced % 2]
        with self.hosts[agent]:
            agent.kill()
            if self.replaced % 2:
                shutil.rmtree(agent.folder)
                self.join(agent, "--replace")
            else:
                agent.start()
            self.wait_ready([agent])

    def apply_retention(self):
        self.command("retention", "run", "--yes")

    def back_up(self):
        self.command("backup", "create")
        self.command("backup", "prune", "--yes")

    def rows(self):
        """By column family, on the first node. The record of hosts' pulls, in the family `manifest`, counts separately."""
        rows = {family["family"]: family["rows"] for family in json.loads(self.command("inspect", "families", "-o", "json"))["families"]}
        keys = re.findall(r"^manifest .*", self.command("inspect", "dump", "manifest", "--no_value"), re.MULTILINE)
        pulls = sum(bool(re.search(r' pulled by "| pull \d+$', key)) for key in keys)
        return rows | {"manifest": len(keys) - pulls, "pull": pulls}

    def check(self):
        self.back_up()
        self.command("backup", "drill", "--config", self.nodes[0].config)
        self.command("inspect", "check")
        wait_for(lambda: self.run("status").returncode == 0, 90, "status reports no problem")
