"""docs/reference/metrics.md is what processes serve, all of it from their start. Run with --update to regenerate the page."""

import os
import re
import subprocess

from tests.harness import ROOT, Cluster, Process, random_bytes, request

PAGE = ROOT / "docs/reference/metrics.md"
NOT_METRICS = {"kraken_sim", "kraken_cluster"}  # a program and a module of the tests
HEAD = """# Metrics

What a node serves on 14002 and an agent on 16002, under `/metrics`, in Prometheus' text format. All of it is there from the start of the process; \
which alerts are worth having says [operations.md](../operations.md).

| metric | type | labels | served by | what it is |
|---|---|---|---|---|
"""


class Family:
    def __init__(self, kind: str, text: str) -> None:
        self.kind, self.text = kind, text
        self.labels: set[str] = set()
        self.served_by: list[str] = []


def scrape(process: Process) -> dict[str, Family]:
    """By name. A family without any series is not served."""
    families: dict[str, Family] = {}
    text: dict[str, str] = {}
    kinds: dict[str, str] = {}
    port = 14002 if process.role == "node" else 16002
    for line in request("GET", process.host, port, "/metrics").body.decode().splitlines():
        if line.startswith("# HELP "):
            name, text[name] = line[7:].split(" ", 1)
        elif line.startswith("# TYPE "):
            name, kinds[name] = line[7:].split(" ", 1)
        else:
            series = re.split(r"[{ ]", line, maxsplit=1)[0]
            name = series if series in kinds else re.sub(r"_(bucket|sum|count)$", "", series)
            family = families.setdefault(name, Family(kinds[name], text[name]))
            family.labels |= set(re.findall(r'(\w+)="', line)) - {"le"}
    return families


def page(nodes: dict[str, Family], agents: dict[str, Family]) -> str:
    rows = []
    for name in sorted(nodes | agents):
        family = (nodes | agents)[name]
        labels = ", ".join(f"`{label}`" for label in sorted(family.labels))
        served_by = ", ".join(who for who, has in (("node", nodes), ("agent", agents)) if name in has)
        rows.append(f"| `{name}` | {family.kind} | {labels} | {served_by} | {family.text.rstrip('.')} |\n")
    return HEAD + "".join(rows)


def test_the_page_of_metrics_is_what_processes_serve_from_their_start(kraken: str, update: bool) -> None:
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        # Each remote and each endpoint has metrics of its own. To these, which are the node itself, nothing is ever sent.
        itself = f"http://{cluster.nodes[0].host}:15000"
        cluster.node_yaml = f"remotes: {{none: {{address: '{itself}', match: ['^$']}}}}\n"
        cluster.node_yaml += f"notifications: {{endpoints: [{{name: none, url: '{itself}', ignore: {{actions: [push, delete]}}}}]}}\n"
        cluster.write_config(cluster.nodes[0])
        for process, folder in zip(cluster.nodes + cluster.agents, cluster.certify().values(), strict=True):
            with open(process.config, "a", encoding="utf-8") as file:
                file.write(f"tls: {{dir: {folder}}}\n")
        cluster.start()
        node, agent = cluster.nodes[0], cluster.agents[0]
        served = page(scrape(node), scrape(agent))
        if update:
            with open(PAGE, "w", encoding="utf-8") as file:
                file.write(served)
        with open(PAGE, encoding="utf-8") as file:
            written = file.read()
        missing = [line for line in served.splitlines() if line not in written.splitlines()]
        surplus = [line for line in written.splitlines() if line not in served.splitlines()]
        assert served == written, f"docs/reference/metrics.md lacks {missing} and has {surplus}: regenerate it with --update"

        # Nothing appears only once it has been counted.
        _, layers = node.push_image("r/x", "v1", [random_bytes(6_000_000, 1), random_bytes(2_000, 2)])
        for digest in layers:
            agent.pull_blob("r/x", digest)
        assert agent.pull_manifest("r/x", "v1").status == 200
        assert agent.pull_manifest("r/x", "none").status == 404
        assert subprocess.run([kraken, "repair", "--host", node.host], stdout=subprocess.DEVNULL, check=False).returncode == 0
        assert page(scrape(node), scrape(agent)) == served

        # What any page names exists.
        docs = os.path.join(os.path.dirname(PAGE), "..")
        for folder, _, names in os.walk(docs):
            for name in (name for name in names if name.endswith(".md")):
                with open(os.path.join(folder, name), encoding="utf-8") as file:
                    named = set(re.findall(r"\b(?:kr|kraken)_[a-z0-9_]*[a-z0-9]\b", file.read()))
                unknown = {one for one in named if f"`{one}`" not in written} - NOT_METRICS
                assert not unknown, f"{name} names metrics that nobody serves: {unknown}"
