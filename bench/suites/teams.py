"""The cost of documents, quotas, robot tokens and pull secrets."""

import itertools
import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.clients import REGISTRY_PORT
from bench.context import Context
from bench.figure import Figure
from bench.fleet import image
from bench.fleet.links import Links, inside
from bench.sampling import interleave
from bench.suites.fleet import NODES, Deployed, Scenario, race, start_secured
from bench.usage import cpu_during
from tests.support.harness import Node, Production, random_bytes, request
from tests.support.harness.access import basic, bearer, guarded, push
from tests.support.harness.private_registry import PrivateRegistry, password_of
from tests.support.harness.upstream import certificate

PUSHES = 200


def document_of(teams: int, version: int) -> str:
    """Every entry differs from that of another version."""
    sections: dict[str, list[str]] = {key: [] for key in ("groups", "rules", "tokens", "quotas", "protect", "retention", "webhooks")}
    for team in (f"team{number}" for number in range(teams)):
        own = f"repositories: [{team}/**]"
        sections["groups"].append(f"{team}: [user:{team}-a{version}, user:{team}-b{version}]")
        sections["rules"].append(f"- {{{own}, to: [group:{team}], may: [{'push' if version % 2 else 'overwrite'}]}}")
        sections["tokens"].append(f"{team}-ci: {{may: [push], on: [{team}/**], secret: {team}-{version:032}}}")
        sections["quotas"].append(f"{team}/**: {500 + version}GB")
        sections["protect"].append(f"- {{{own}, tags: ['v{version}.*']}}")
        sections["retention"].append(f"- {{{own}, tags: [{{match: 'pr-.*', keep: {{newest: {20 + version}}}}}]}}")
        sections["webhooks"].append(f"- {{name: {team}, url: 'http://127.0.0.1:9/{version}', {own}}}")
    return "name: teams\n" + "".join(f"{key}:\n" + "".join(f"  {line}\n" for line in lines) for key, lines in sections.items())


def apply(context: Context) -> Iterator[Figure]:
    """`kraken apply` of one document with 300 teams, and with one, until all three nodes enforce it."""
    with Production(context.kraken, agents=0) as cluster:
        cluster.start()
        file = Path(cluster.folder, "teams.yaml")

        def seconds(teams: int, version: int, expected: str) -> float:
            file.write_text(document_of(teams, version))
            start = time.monotonic()
            done = cluster.run("apply", str(file))
            took = time.monotonic() - start
            assert done.returncode == 0 and expected in done.stdout, done.stdout[-1000:]
            for node in cluster.nodes:
                login = basic("ci", f"team{teams - 1}-{version:032}")
                assert node.registry("GET", "/v2/", headers=login, tls=cluster.no_certificate).status == 200
            return took

        yield Figure("teams/apply_1", "s", [seconds(1, run, "All 3 nodes") for run in range(context.runs)])
        versions = range(context.runs, 2 * context.runs)
        yield Figure("teams/apply_300", "s", [seconds(300, version, "All 3 nodes") for version in versions], target=2, at_most=True)
        yield Figure("teams/apply_300_again", "s", [seconds(300, versions[-1], "No changes") for _ in versions], target=2, at_most=True)


def push_cpu(context: Context) -> Iterator[Figure]:
    """A robot under one of 1,000 quotas and among 10,000 tokens, against a user in a cluster without either."""
    serial = itertools.count()

    def put(target: str) -> str:
        answer = request("PUT", teams.nodes[0].host, 14002, target, headers=basic("root"), keep_alive=True)
        assert answer.status == 200, answer
        return str(answer.json().get("secret"))

    def milliseconds(client: tuple[Node, dict[str, str]]) -> float:
        def push_all() -> None:
            for number in itertools.islice(serial, PUSHES):
                assert push(client[0], token, "team-a/app", f"v{number}", random_bytes(10_000, number))[-1].status == 201

        token = bearer(*client, "repository:team-a/app:pull,push")
        return cpu_during([client[0]], push_all) * 1000 / PUSHES

    with guarded(context.kraken, 1) as plain, guarded(context.kraken, 1) as teams, ThreadPoolExecutor(8) as pool:
        plain.start()
        teams.start()
        names = ["team-a", *(f"team-{number}" for number in range(999))]
        list(pool.map(put, (f"/quotas?repositories={name}/**&size=100GB" for name in names)))
        secrets = list(pool.map(put, (f"/rights/tokens?name={name}.{number}&may=push&on={name}/**" for name in names for number in range(10))))
        ours, theirs = interleave(milliseconds, [(teams.nodes[0], basic("ci", secrets[0])), (plain.nodes[0], basic("alice"))], context.runs)
    yield Figure("teams/push_cpu", "ms", ours, theirs, peer="no quotas or tokens", target=1.1, at_most=True)


def pull_secrets(context: Context) -> Iterator[Figure]:
    """16 hosts pull a cold private image over TLS, each with its own token."""
    scenario, team = Scenario("", 16, 15, image.LAYERS, {}), image.REPOSITORY.split("/")[0]

    def measure(passes_through: bool) -> list[dict[str, float]]:
        with Links(NODES, scenario.hosts) as links, Deployed(context.kraken, agents=scenario.hosts) as cluster:
            store = links.connect().store
            pem = certificate(cluster.folder, "upstream", store.address, days=2)
            with inside(store.name):
                upstream = PrivateRegistry(store.address, REGISTRY_PORT, pem, "Bearer")
            cluster.cleanup.callback(upstream.close)
            account = {"basic": {"username": team, "password": password_of(team)}}
            security = {"tls": {"ca": f"{pem}.crt"}, "passthrough": passes_through, **({} if passes_through else account)}
            backend = {"namespace": ".*", "backend": {"registry_blob": {"address": upstream.url, "security": security}}}
            cluster.node_yaml = f"backends: {json.dumps([backend])}\n"
            start_secured(cluster, links)
            tags = [f"v{run}" for run in range(context.fleet_runs)]
            for tag in tags:
                upstream.image(tag, [random_bytes(size, f"{tag}/{size}") for size in scenario.layers])
            links.limit(scenario.mbit, 0)
            return [race(cluster, links, scenario, scenario.mbit, tag, lambda: upstream.login(team), f"{store.address}:{REGISTRY_PORT}") for tag in tags]

    ours, theirs = measure(True), measure(False)
    yield Figure(
        "teams/pull_secrets", "s", [run["seconds"] for run in ours], [run["seconds"] for run in theirs], peer="a shared account", target=1.1, at_most=True
    )
    yield Figure("teams/pull_secrets_from_store", "copies", [run["from_store"] for run in ours], target=1.05, at_most=True)
