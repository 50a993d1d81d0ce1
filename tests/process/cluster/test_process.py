"""A process under signals and pipes: SIGHUP ends nothing, a log that nobody reads holds nothing up, and a reader that has had enough
ends a command quietly."""
import os
import signal
import subprocess
import time

from tests.support.harness import SLACK, Cluster, wait_for


def edit(process, old, new):
    with open(process.config, encoding="utf-8") as file:
        text = file.read()
    assert old in text, text
    with open(process.config, "w", encoding="utf-8") as file:
        file.write(text.replace(old, new))


def reload(process, said):
    """SIGHUP, and the line that it must lead to."""
    before = process.log_text().count(said)
    process.process.send_signal(signal.SIGHUP)
    wait_for(lambda: process.log_text().count(said) > before, 20, f"{process.name} says {said}")
    assert process.alive()


def test_a_hangup_reloads_and_ends_nothing(kraken):
    with Cluster(kraken, nodes=1, agents=1, node_yaml="log: {level: info}\n", agent_yaml="log: {level: info}\n") as cluster:
        node, agent = cluster.nodes[0], cluster.agents[0]
        node.prefix = agent.prefix = ["nohup"]
        cluster.start()
        digest = node.push_blob("library/x", b"x" * 3_000_000)
        for process, limits in ((node, "origin: {scheduler: {conn: {bandwidth: {enable: true, egress_bits_per_sec: 1Gbit}}}}"),
                                (agent, "scheduler: {conn: {bandwidth: {enable: true, ingress_bits_per_sec: 1Gbit}}}")):
            reload(process, 'config.reloaded changed="" at_next_start=""')
            assert " debug " not in process.log_text()
            edit(process, "level: info}\n", "level: debug}\n" + limits + "\n")
            edit(process, "reserve: 64MB", "reserve: 65MB")
            reload(process, 'config.reloaded changed="')
            line = [line for line in process.log_text().splitlines() if "config.reloaded" in line][-1]
            changed, later = line.split('"')[1], line.split('"')[3]
            assert "log.level" in changed and "scheduler.conn.bandwidth.enable" in changed and "reserve" not in changed, line
            assert ".reserve" in later and "log" not in later, line
            wait_for(lambda process=process: process.is_ready() and " debug " in process.log_text(), 20, f"{process.name} writes lines of debug")

            edit(process, "level: debug}", "level: loud}")
            reload(process, "config.not_reloaded")
            edit(process, "level: loud}", "level: [")
            reload(process, "config.not_reloaded")
        assert agent.pull_blob("library/x", digest) == b"x" * 3_000_000
        for process in (agent, node):
            process.process.send_signal(signal.SIGHUP)
            assert process.stop() == 0  # a hangup before, while and after it stops is no second signal to stop


def test_a_hangup_ends_the_development_backend_unless_its_parent_said_otherwise(kraken):
    def started(*prefix):
        process = subprocess.Popen([*prefix, kraken, "testfs", "--port", "0", "--root", "/tmp/kraken-testfs-none"], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert process.stdout.readline().startswith(b"kraken testfs: http")
        return process

    process = started("env", "--default-signal=HUP")  # the tests themselves may run under nohup
    process.send_signal(signal.SIGHUP)
    assert process.wait(20) == -signal.SIGHUP
    process = started("nohup")
    process.send_signal(signal.SIGHUP)
    process.send_signal(signal.SIGTERM)
    assert process.wait(20) == 0


def test_nobody_reads_the_log_and_everything_is_answered(kraken):
    with Cluster(kraken, nodes=1, agents=1, node_yaml="log: {level: debug}\n", agent_yaml="log: {level: debug}\n") as cluster:
        for process in (cluster.nodes[0], cluster.agents[0]):
            reading, writing = os.pipe()
            process.process = subprocess.Popen([kraken, process.role, "--config", process.config], stdin=subprocess.DEVNULL, stdout=writing, stderr=writing)
            os.close(writing)
            with os.fdopen(reading, "rb") as log:
                wait_for(process.is_ready, 60, f"{process.name} is ready")
                end = time.monotonic() + 60 * SLACK
                long = "x" * 8000  # into each request's line
                while process.metric("kr_log_dropped_lines_total") == 0:
                    assert process.registry("GET", f"/v2/{long}/tags/list", timeout=5).status < 500
                    assert time.monotonic() < end, "the log takes in everything"
                for _ in range(100):
                    assert process.registry("GET", "/v2/", timeout=5).status == 200
                said = b""
                while b" log.dropped lines=" not in said:
                    some = os.read(log.fileno(), 1 << 20)
                    assert some, said[-500:]
                    said = said[-100:] + some
                assert process.registry("GET", "/v2/", timeout=5).status == 200
                process.process.send_signal(signal.SIGTERM)  # with what it says last unread
                assert process.process.wait(30 * SLACK) == 0
                process.process = None
            if process.role == "node":
                process.start()  # for the agent
                cluster.wait_ready([process])


def test_stocks_files_and_options_start_a_node_and_an_agent(kraken):
    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.nodes[0], cluster.agents[0]
        both = "zap: {level: warn}\nnginx: {name: x, cache_dir: /x}\nmetrics: {backend: disabled}\ntls: {server: {disabled: true, cert: {path: /x}}}\n"
        files = {node: f"cluster: {{static: ['{node.host}:15002']}}\nhashring: {{max_replica: 1}}\ncastore: {{cache_dir: /x}}\n"
                       f"metadata: {{path: {node.folder}/metadata, reserve: 64MB}}\nblobs: {{path: {node.folder}/blobs, reserve: 64MB}}\n",
                 agent: f"tracker: {{hosts: {{static: ['{node.host}:15003']}}}}\nbuild_index: {{hosts: {{static: ['{node.host}:15004']}}}}\nallowed_cidrs: [127.0.0.1]\n"
                        f"store: {{download_dir: {agent.folder}/download, cache_dir: {agent.folder}/cache, reserve: 64MB}}\n"}
        options = {node: [f"-blobserver-hostname={node.host}", "-peer-ip=10.9.9.9", "--peer-port=15001", "--blobserver-port", "15002", "-port=80", "-port=81", "-zone=a"],
                   agent: ["--host", agent.host, f"-peer-ip={agent.host}", "-peer-port=17001", "-agent-registry-port=17000", "--agent-server-port=16002", "-zone", "",
                           "-cluster=c", "-mutex-profile-fraction=1"]}
        for process in (node, agent):
            with open(process.config, "w", encoding="utf-8") as file:
                file.write(both + files[process])
            with open(process.log, "ab") as log:
                process.process = subprocess.Popen([kraken, process.role, f"-config={process.config}", *options[process]], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            cluster.wait_ready([process])
            for word in ("nginx is ignored", "--port: Ignored" if process is node else "--cluster: Ignored"):
                wait_for(lambda word=word, process=process: word in process.log_text(), 30, f"the log has {word}")
        agent.registry_port = 17000
        digest = node.push_blob("library/x", b"x" * 100_000)
        assert agent.pull_blob("library/x", digest) == b"x" * 100_000


def run_unread(words, both=False, **more):
    """With a standard output whose reader has gone; with `both` standard error, too."""
    reading, writing = os.pipe()
    os.close(reading)
    try:
        return subprocess.run(words, stdin=subprocess.DEVNULL, stdout=writing, stderr=writing if both else subprocess.PIPE, timeout=60 * SLACK, check=False, **more)
    finally:
        os.close(writing)


def test_a_closed_pipe_ends_a_command_quietly(kraken):
    with Cluster(kraken, nodes=1) as cluster:
        cluster.start()
        node = cluster.nodes[0]
        digest, _ = node.push_image("library/app", "v1", [b"layer"])
        node.stop()
        data, host = ["--data", node.folder + "/metadata"], ["--host", node.host]
        offline = [["inspect", "families", *data], ["inspect", "scan", "tag", *data], ["inspect", "get", "tag", "library/app:v1", *data],
                   ["inspect", "log", "--shard", "0", *data], ["inspect", "vote", "--shard", "0", *data], ["config", "check", node.config],
                   ["config", "print", node.config], ["config", "schema", "node"], ["config", "reference"], ["manual"], ["completion"], ["version"], ["--version"], ["--help-all"],
                   ["repair", "--help"], ["repair", "--offline", "--config", node.config, "--data", f"origin0={node.folder}/metadata,{node.folder}/blobs"]]
        online = [["status", *host], ["status", "-o", "json", *host], ["inspect", "scan", "tag", *host], ["ring", "explain", digest, *host], ["rollout", *host],
                  ["repair", "--dry-run", *host], ["repair", *host], ["pull", f"{node.host}:15000/library/app:v1", cluster.folder + "/pulled"]]
        for group in (offline, online):
            if group is online:
                node.start()
                cluster.wait_ready()
            for words in group:
                read = subprocess.run([kraken, *words], stdin=subprocess.DEVNULL, capture_output=True, timeout=60 * SLACK, check=False)
                assert read.returncode == 0, (words, read)
                unread = run_unread([kraken, *words])
                assert b"bug" not in unread.stderr and b"written" not in unread.stderr, (words, unread)
                assert unread.returncode == read.returncode, (words, unread)
                both = run_unread([kraken, *words], both=True)
                assert both.returncode in (0, 141), (words, both)

        # More than is kept for the end of a command.
        many = cluster.folder + "/many.yaml"
        with open(many, "w", encoding="utf-8") as file:
            file.write("hashstate:\n" + "".join(f"  10.{i >> 16}.{i >> 8 & 255}.{i & 255}: {{label: {'x' * 900}{i}}}\n" for i in range(1500)))
            file.write("access: {open: true}\ntls: {server: {disabled: true}}\n")
        unread = run_unread([kraken, "config", "print", many])
        assert (unread.returncode, unread.stderr) == (141, b""), unread
        if os.path.exists("/dev/full"):
            with open("/dev/full", "wb") as full:
                lost = subprocess.run([kraken, "config", "print", node.config], stdin=subprocess.DEVNULL, stdout=full, stderr=subprocess.PIPE, check=False)
            assert lost.returncode == 1 and b"standard output cannot be written: No space left" in lost.stderr, lost
