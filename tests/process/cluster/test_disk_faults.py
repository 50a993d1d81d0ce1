"""Disks that fail, stall, fill up or lie, below real processes (consensus §2.5)."""
import concurrent.futures
import contextlib
import glob
import os
import re
import subprocess
import time

from tests.support.harness import (
    SLACK,
    UNREACHABLE,
    Cluster,
    Production,
    digest_of,
    leader_changes,
    random_bytes,
    request,
    wait_for,
    wait_until_leaders_rest,
    written_bytes,
)
from tests.support.harness.disk_faults import fault_environment, fired, switch
from tests.support.harness.disks import small_disk
from tests.support.harness.workload import Writers

RESERVE = 48 << 20


def repair(cluster, *words):
    done = subprocess.run([cluster.kraken, "repair", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    lines = done.stdout.splitlines()
    if len(lines) > 10:
        lines[5:-5] = [f"... {len(lines) - 10} more lines"]
    print(f"  $ kraken repair {' '.join(words)}\n" + "".join(f"    {line}\n" for line in lines), end="", flush=True)
    return done


def log_since(node, at):
    return node.log_text()[at:]


def start_refused(node):
    """Starts the node, which must end by itself; returns its code and what it said."""
    at = len(node.log_text())
    node.start()
    code = node.wait_exit(60)
    return code, log_since(node, at)


def grow(writers, blobs, seconds=120):
    before = writers.acknowledged()[0]
    wait_for(lambda: writers.acknowledged()[0] >= before + blobs, seconds, f"{blobs} more blobs acknowledged")


def test_a_failed_sync_ends_the_process_and_nothing_acknowledged_is_lost(kraken, tools):
    for pattern, what in (("*/metadata/*.log", r"\d+\.log"), ("*/metadata/MANIFEST-*", r"MANIFEST-\d+")):
        with Cluster(kraken, nodes=3, max_replica=2) as cluster:
            node = cluster.nodes[1]
            fault_environment(node, tools.disk_faults)
            cluster.start()
            writers = Writers(cluster).start()
            grow(writers, 10)
            if "MANIFEST" in pattern:
                # MANIFEST is written when tables are: a restart writes the log's content out.
                node.stop()
                switch(node, f"sync-fail {pattern} 1 once")
                node.start()
            else:
                switch(node, f"sync-fail {pattern} 1 once")
            code = node.wait_exit(60)
            last = node.log_text().splitlines()[-1]
            print(f"  exit code {code}: {last}", flush=True)
            assert "sync-fail" in fired(node), "the shim did not fire"
            assert code == 70, code
            assert re.search(what, last) and "Input/output error" in last, last
            grow(writers, 5)
            switch(node)
            node.start()
            cluster.wait_ready([node])
            grow(writers, 5)
            writers.stop()
            writers.check(cluster.nodes)
            print(f"  {writers.acknowledged()} blobs and tags acknowledged, all there", flush=True)


def test_the_third_failed_sync_in_a_row_keeps_the_node_down_until_told(kraken, tools):
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        fault_environment(node, tools.disk_faults)
        cluster.start()
        digest = node.push_taggable("library/x", b"content")
        assert node.put_tag("library/x:v1", digest).status == 200
        for _ in range(3):
            switch(node, "sync-fail */metadata/*.log 1 once")
            with contextlib.suppress(*UNREACHABLE):
                node.put_tag("library/x:v2", digest, timeout=10)
            assert node.wait_exit(60) == 70
            switch(node)
            if _ < 2:
                node.start()
                cluster.wait_ready()
        code, said = start_refused(node)
        print("  " + said.strip().replace("\n", "\n  "), flush=True)
        assert code == 6 and "refusing to start: disk errors" in said and "Input/output error" in said and "kraken repair --start-again --data" in said, (code, said)
        assert repair(cluster, "--start-again", "--data", node.folder + "/metadata").returncode == 0
        node.start()
        cluster.wait_ready()
        assert node.get_tag("library/x:v1").status == 200


def test_a_hand_over_on_slow_disks_is_no_outage(kraken, tools):
    """Leaderships go where the ring has them in the first seconds. Until a vote is synced, nobody knows a leader."""
    with Cluster(kraken, nodes=3, shards=128) as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for node in cluster.nodes:
            fault_environment(node, tools.disk_faults)
        cluster.start()
        for node in cluster.nodes:
            switch(node, "sync-slow */metadata/*.log 40")
        resting = pool.submit(wait_until_leaders_rest, cluster.nodes)
        while not resting.done():
            assert cluster.nodes[0].status()["summary"]["without_leader"] == []
        resting.result()
        assert leader_changes(cluster.nodes) > 3 * (cluster.shards + 1), "no shard had a second leader"


def test_pushes_stop_waiting_for_a_slow_owner_which_gets_each_blob_once(kraken, tools):
    with Cluster(kraken) as cluster:
        node, _, slow = cluster.nodes
        fault_environment(slow, tools.disk_faults)
        cluster.start()
        switch(slow, "sync-slow */uploads/* 400")
        digests = []

        def is_acknowledged_first():
            digests.append(node.push_blob("team/app", b"layer %d" % len(digests)))
            return not slow.has_file(digests[-1])

        # A copy takes less than the half second that every owner gets.
        wait_for(lambda: all(is_acknowledged_first() for _ in range(4)), 60, "pushes are acknowledged without the slow owner")
        wait_for(lambda: all(map(slow.has_file, digests)), 60, "the slow owner has every blob")
        assert cluster.run("status", "--exit-when", "redundant").returncode == 0
        assert slow.metric("kr_blobs_fetched_bytes_total") == 0

        switch(slow)
        wait_for(lambda: not any(is_acknowledged_first() for _ in range(10)), 60, "pushes wait for that owner again")


def test_a_disk_that_stalls_hands_leadership_off_and_writes_go_on(kraken, tools):
    with Cluster(kraken, nodes=3, max_replica=2, shards=128) as cluster:
        node, others = cluster.nodes[0], cluster.nodes[1:]
        fault_environment(node, tools.disk_faults)
        cluster.start()
        digest = others[0].push_taggable("library/x", b"content")
        label = f"origin{node.index}"
        # Leaderships settle where the ring has them, three seconds after the nodes have met.
        wait_for(lambda: sum(leader == label for leader in cluster.leaders().values()) > 20, 60, f"{label} leads its share")
        led = sum(leader == label for leader in others[0].status() and cluster.leaders().values())
        switch(node, "sync-slow */metadata/*.log 2500")
        stalled = time.monotonic()
        longest, put = 0.0, 0

        def leads():
            return sum(shard["leader"] == label for shard in others[0].status()["shards"])

        while leads() > 0 or put < 20:
            begun = time.monotonic()
            answer = others[put % 2].put_tag(f"library/x:t{put}", digest, timeout=30)
            if answer.status == 200:
                longest = max(longest, time.monotonic() - begun)
                put += 1
            assert time.monotonic() < stalled + 60 * SLACK, f"{label} still leads {leads()} shards; the last answer was {answer}"
        print(f"  {label} led {led} shards, and none {time.monotonic() - stalled:.1f} s after its syncs took 2.5 s; {put} tags were put through the "
              f"others meanwhile, the slowest in {longest:.1f} s", flush=True)
        assert "sync-slow" in fired(node), "the shim did not fire"
        switch(node)
        wait_for(lambda: leads() > 20, 60, f"{label} leads again")
        for number in range(put):
            assert node.get_tag(f"library/x:t{number}").body.decode() == digest


def available(folder):
    space = os.statvfs(folder)
    return space.f_bavail * space.f_frsize


def fill(folder, leave):
    """A file that leaves so many bytes free."""
    with open(folder + "/filler", "ab") as file:
        while (more := available(folder) - leave) > 0:
            file.write(b"\0" * min(more, 1 << 20))
            file.flush()


def free(folder):
    os.unlink(folder + "/filler")


def set_reserve(cluster, node):
    with open(node.config, encoding="utf-8") as file:
        text = file.read()
    with open(node.config, "w", encoding="utf-8") as file:
        file.write(text.replace("metadata\n  reserve: 64MB", f"metadata\n  reserve: {RESERVE >> 20}MB\n  ballast: 4MB", 1))


def status_of_put(node, tag, digest):
    return node.put_tag(tag, digest, timeout=20).status


def test_a_full_disk_refuses_writes_with_507_keeps_reads_and_recovers(kraken):
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        set_reserve(cluster, node)
        metadata = node.folder + "/metadata"
        with small_disk(metadata, "256m"):
            cluster.start()
            digest = node.push_taggable("library/x", b"content")
            assert status_of_put(node, "library/x:v1", digest) == 200
            wait_for(lambda: os.path.exists(metadata + "/BALLAST"), 30, "the ballast is laid down")
            for left, what in ((RESERVE * 3 // 4, "below the reserve"), (RESERVE // 4 + (2 << 20), "below half of it"), (0, "to the last byte")):
                fill(metadata, left)
                begun = time.monotonic()
                wait_for(lambda: status_of_put(node, "library/x:full", digest) == 507, 30, "writes are refused with 507")
                print(f"  filled {what}: 507 after {time.monotonic() - begun:.1f} s, {available(metadata) >> 10} KB free, "
                      f"ballast {'there' if os.path.exists(metadata + '/BALLAST') else 'given up'}", flush=True)
                if left < RESERVE // 2:
                    wait_for(lambda: not os.path.exists(metadata + "/BALLAST"), 30, "the ballast is given up")
                    fill(metadata, left)
                assert node.get_tag("library/x:v1").body.decode() == digest
                assert node.pull_manifest("library/x", digest).status == 200
                for _ in range(20):
                    assert status_of_put(node, "library/x:full", digest) == 507
                assert node.alive()
            assert not os.path.exists(metadata + "/BALLAST")
            free(metadata)
            begun = time.monotonic()
            wait_for(lambda: status_of_put(node, "library/x:v2", digest) == 200, 30, "writes are taken again")
            print(f"  freed: writes are taken again after {time.monotonic() - begun:.1f} s", flush=True)
            wait_for(lambda: os.path.exists(metadata + "/BALLAST"), 30, "the ballast is laid down again")
            node.stop()
            # A full disk does not keep a node from starting.
            fill(metadata, 1 << 20)
            node.start()
            cluster.wait_ready()
            assert node.get_tag("library/x:v2").body.decode() == digest
            wait_for(lambda: status_of_put(node, "library/x:full", digest) == 507, 30, "writes are refused with 507")
            free(metadata)
            wait_for(lambda: status_of_put(node, "library/x:v3", digest) == 200, 30, "writes are taken again")
            node.kill()


def test_one_full_disk_of_three_hands_leadership_off_and_writes_go_on(kraken):
    with Cluster(kraken, nodes=3, max_replica=2, shards=128) as cluster:
        node, other = cluster.nodes[0], cluster.nodes[1]
        set_reserve(cluster, node)
        metadata = node.folder + "/metadata"
        label = f"origin{node.index}"
        with small_disk(metadata, "256m"):
            cluster.start()
            digest = other.push_taggable("library/x", b"content")

            def leads():
                return sum(shard["leader"] == label for shard in other.status()["shards"])

            wait_for(lambda: leads() > 20, 60, f"{label} leads its share")
            fill(metadata, RESERVE * 3 // 4)
            wait_for(lambda: leads() == 0, 60, f"{label} leads nothing")
            for number in range(30):
                assert cluster.nodes[number % 3].put_tag(f"library/x:t{number}", digest, timeout=20).status == 200
            time.sleep(5)  # longer than it takes until leaderships go back to where the ring has them
            assert leads() == 0, "a full node was made a leader again"
            for number in range(30):
                assert node.get_tag(f"library/x:t{number}").body.decode() == digest
            free(metadata)
            wait_for(lambda: leads() > 20, 60, f"{label} leads again")
            for running in cluster.nodes:
                running.kill()


def set_blob_reserve(node, size):
    with open(node.config, encoding="utf-8") as file:
        text = file.read()
    with open(node.config, "w", encoding="utf-8") as file:
        file.write(re.sub(r"uploads\n  reserve: \w+", f"uploads\n  reserve: {size}", text))


def readiness(node):
    return request("GET", node.host, 14002, "/readyz")


def test_a_full_disk_of_blobs_gives_uploads_to_a_node_with_room(kraken):
    with Cluster(kraken, nodes=3, max_replica=2) as cluster:
        full, other, third = cluster.nodes
        set_blob_reserve(full, "900TB")
        for node in cluster.nodes:
            node.start()
        cluster.wait_ready([other, third])
        wait_for(lambda: b"blobs.reserve" in readiness(full).body, 60, "the full node says that it is, so that balancers ask others")
        assert readiness(full).status == 503
        _, layers = full.push_image("library/x", "v1", [random_bytes(3 << 20, seed=1), b"small"])
        content = b"in one request"
        done = full.registry("POST", f"/v2/library/x/blobs/uploads/?digest={digest_of(content)}", body=content)
        assert done.status == 201, done
        for node in cluster.nodes:
            assert node.pull_blob("library/x", digest_of(content)) == content
            assert node.pull_blob("library/x", layers[1]) == b"small"
            assert node.pull_manifest("library/x", "v1").status == 200
        assert not full.has_file(layers[0]) and other.has_file(layers[0]) and third.has_file(layers[0])
        for node in (other, third):
            node.stop()
            set_blob_reserve(node, "900TB")
            node.start()
        wait_for(lambda: readiness(full).status == 200, 60, "where nobody has room, reads are better than nothing")
        refused = full.registry("POST", "/v2/library/x/blobs/uploads/", body=b"")
        assert refused.status == 507 and b"no node has space" in refused.body, refused
        assert full.pull_blob("library/x", layers[1]) == b"small"


def test_a_blob_whose_sync_failed_is_written_anew(kraken, tools):
    content = random_bytes(1 << 20, seed=2)
    digest = digest_of(content)
    with Cluster(kraken, nodes=1) as cluster:
        node = cluster.nodes[0]
        fault_environment(node, tools.disk_faults)
        cluster.start()
        location = node.registry("POST", "/v2/library/x/blobs/uploads/", body=b"").headers["Location"]
        assert node.registry("PATCH", location, body=content).status == 202
        first = os.stat(glob.glob(node.folder + "/uploads/*")[0]).st_ino
        switch(node, f"sync-fail {node.folder}/uploads/* 1 always")
        refused = node.registry("PUT", f"{location}?digest={digest}")
        assert refused.status == 503 and fired(node), refused
        assert not node.has_file(digest)
        switch(node)
        done = node.registry("PUT", f"{location}?digest={digest}")
        assert done.status == 201, done
        assert os.stat(node.blob_file(digest)).st_ino != first, "the file whose sync had failed was believed"
        assert node.pull_blob("library/x", digest) == content


def incarnation(node):
    return re.findall(r"raft.start label=\S+ incarnation=([0-9a-f]+)", node.log_text())[-1]


def test_pulls_end_while_the_disk_is_slow_to_take_blocks_back(kraken, tools):
    def removed_files(agent):
        return [name for name in agent.open_files() if name.endswith("/_status (deleted)")]

    with Cluster(kraken, nodes=1, agents=1) as cluster:
        node, agent = cluster.nodes[0], cluster.agents[0]
        fault_environment(agent, tools.disk_faults)
        cluster.start()
        switch(agent, "free-hang *")
        layers = [random_bytes(2 << 20, seed) for seed in range(20)]  # more than an agent has threads for files
        try:
            for layer in layers:
                assert agent.pull_blob("app", node.push_blob("app", layer)) == layer
            wait_for(lambda: "free-hang" in fired(agent), 60, "the shim fires")
            assert len(removed_files(agent)) == len(layers)
        finally:
            switch(agent)
        wait_for(lambda: not removed_files(agent), 60, "the removed files are closed")


def flip(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 0x10]))


def damage(folder, what):
    """(file, offset) of a byte in the middle of what the node cannot do without."""
    if what == "WAL":
        path = max(glob.glob(folder + "/*.log"), key=written_bytes)
        return path, written_bytes(path) // 2
    if what == "SST":
        path = max(glob.glob(folder + "/*.sst"), key=os.path.getsize)
        return path, os.path.getsize(path) // 2
    with open(folder + "/CURRENT", encoding="utf-8") as file:
        return os.path.join(folder, file.read().strip()), 20


def test_a_flipped_bit_is_named_by_file_and_set_aside(kraken):
    with Cluster(kraken, nodes=3, max_replica=2) as cluster:
        cluster.start()
        node = cluster.nodes[1]
        folder = node.folder + "/metadata"
        writers = Writers(cluster).start()
        grow(writers, 15)
        node.kill()
        node.start()  # what its log held goes into tables
        cluster.wait_ready([node])
        grow(writers, 15)
        node.kill()
        writers.stop()
        old = incarnation(node)
        for what in ("WAL", "SST", "MANIFEST"):
            path, at = damage(folder, what)
            flip(path, at)
            code, said = start_refused(node)
            print(f"  {what}: exit code {code}: {said.strip().splitlines()[-1]}", flush=True)
            assert code == 6, (code, said)
            assert os.path.basename(path) in said and f"kraken repair --set-aside --data {folder}" in said, said
            flip(path, at)
        running = cluster.nodes[0]
        refused = repair(cluster, "--set-aside", "--data", running.folder + "/metadata")
        assert refused.returncode == 1 and "in use by process" in refused.stdout, refused
        done = repair(cluster, "--set-aside", "--data", folder)
        assert done.returncode == 0 and not os.path.exists(folder) and len(glob.glob(folder + ".set-aside-*/CURRENT")) == 1, done
        # Empty, it is a stranger: refused until somebody says that it takes its label's place.
        node.start()
        wait_for(lambda: "kraken repair replace" in node.log_text(), 60, "it is told what to do")
        assert not node.is_ready()
        wait_for(lambda: repair(cluster, "replace", "origin1", "--host", running.host).returncode == 0, 60, "it is taken")
        cluster.wait_ready([node], seconds=180)
        assert incarnation(node) != old, "a new folder has a new incarnation"
        writers.check(cluster.nodes)
        writers = Writers(cluster).start()
        grow(writers, 10)
        writers.stop()
        # The old folder, put back, is not let in any more.
        node.kill()
        os.rename(folder, folder + ".new")
        os.rename(glob.glob(folder + ".set-aside-*")[0], folder)
        at = len(node.log_text())
        node.start()
        wait_for(lambda: f"(incarnation {old})" in log_since(node, at), 60, "the old folder is refused")
        assert not node.is_ready()


def lose_rows(node, tags, place):
    """Flips a byte of the table that has these tags, while the node runs; `place` of 25 or so, from the first to the last."""
    names = [tag.encode() for tag in tags]
    tables = {}
    for path in glob.glob(node.folder + "/metadata/*.sst"):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:  # one that was just compacted
            content = file.read()
            if b"nametag" in content:  # the column family, among the table's properties
                tables[path] = sorted(at for name in names if (at := content.find(name)) >= 0)
    path = max(tables, key=lambda path: len(tables[path]))
    flip(path, tables[path][place])
    print(f"  {node.name}: byte {tables[path][place]} of {os.path.basename(path)}", flush=True)


class Tagged:
    """400 tags of one repository, in tables of each node."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.tags = [f"t{number:04}" for number in range(400)]
        self.move_all(b"content")
        self.restart()  # what their logs held goes into tables

    def move_all(self, content):
        """Each tag, through each node in its turn."""
        nodes = self.cluster.nodes
        digest = nodes[0].push_taggable("library/x", content)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            puts = pool.map(lambda tag: nodes[int(tag[1:]) % 3].put_tag(f"library/x:{tag}", digest).status, self.tags)
            assert set(puts) == {200}
        return digest

    def restart(self):
        for node in self.cluster.nodes:
            node.stop()
            node.start()
            self.cluster.wait_ready()

    def list_all(self):
        for node in self.cluster.nodes:
            answer = node.registry("GET", "/v2/library/x/tags/list")
            assert answer.status == 200 and answer.json()["tags"] == self.tags, answer


def test_tags_that_each_disk_lost_at_another_place_are_listed_whole_and_come_back(kraken):
    with Cluster(kraken, nodes=3) as cluster:
        cluster.start()
        tagged = Tagged(cluster)
        for place, node in zip((3, 10, 17), cluster.nodes, strict=True):
            lose_rows(node, tagged.tags, place)
        begun = time.monotonic()
        tagged.list_all()
        print(f"  three whole lists after {time.monotonic() - begun:.1f} s", flush=True)
        for node in cluster.nodes:
            wait_for(lambda: node.metric("kr_store_mended_tables_total") >= 1, 60, f"{node.name} has its rows again")  # noqa: B023
        tagged.list_all()
        tagged.restart()  # a node with a damaged table does not start
        tagged.list_all()


def test_tags_that_a_disk_lost_are_moved_and_no_node_ends(kraken):
    """Applying a write reads the row that it replaces."""
    with Cluster(kraken, nodes=3) as cluster:
        cluster.start()
        tagged, node = Tagged(cluster), cluster.nodes[0]
        lose_rows(node, tagged.tags, 10)
        moved = tagged.move_all(b"other content")
        wait_for(lambda: node.metric("kr_raft_rows_taken_total") >= 1, 60, "it has taken the shard's rows from another node")
        wait_for(lambda: node.metric("kr_store_mended_tables_total") >= 1, 60, "and those around them")
        tagged.restart()
        tagged.list_all()
        for tag in tagged.tags:
            assert node.get_tag(f"library/x:{tag}").body.decode() == moved


def test_replicas_that_are_each_corrupt_elsewhere_recover_although_writes_arrive_first(kraken):
    # Write-back and webhook tasks read the tags, and the block cache would then hide the corruption.
    with Production(kraken, agents=0, settings={"backends": [], "notifications": {"endpoints": []}}) as cluster:
        cluster.start()
        first, _, third = cluster.nodes
        moved = first.push_taggable("library/x", b"other content")
        tagged = Tagged(cluster)
        for place, node in zip((3, 10, 17), cluster.nodes, strict=True):
            lose_rows(node, tagged.tags, place)

        def move(tag):
            wait_for(lambda: first.put_tag(f"library/x:{tag}", moved).status == 200, 60, f"{tag} is moved")

        # The first replica stops at its corrupt block. With the third paused, it is also the second one's only source of rows.
        third.pause()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(move, tagged.tags[::5]))
        third.resume()
        assert "raft.rows_lost" in first.log_text(), "no write met a corrupt row"
        for node in cluster.nodes:
            wait_for(lambda: node.metric("kr_store_mended_tables_total") >= 1 and node.metric("kr_raft_fenced") == 0, 60, f"{node.name} is repaired")  # noqa: B023
        tagged.restart()  # a node with a corrupt table does not start
        tagged.list_all()
        for tag in tagged.tags[::5]:
            assert {node.get_tag(f"library/x:{tag}").body.decode() for node in cluster.nodes} == {moved}


def test_a_disk_that_lost_what_it_had_synced_is_found_out(kraken):
    """Its log ends cleanly, only earlier: the folder is as it was some writes ago, within one start of the process."""
    with Cluster(kraken, nodes=3) as cluster:
        cluster.start()
        node, other = cluster.nodes[0], cluster.nodes[1]
        digest = other.push_taggable("library/x", b"content")
        node.pause()
        subprocess.run(["cp", "-a", node.folder + "/metadata", cluster.folder + "/earlier"], check=True)
        node.resume()
        tags = []
        for number in range(60):
            repository = f"library/x{number}"
            tags.append((f"{repository}:v1", other.push_taggable(repository, f"content {number}".encode())))
            assert other.put_tag(*tags[-1]).status == 200
        for tag, value in tags:
            assert node.get_tag(tag).body.decode() == value
        node.kill()
        subprocess.run(["rm", "-rf", node.folder + "/metadata"], check=True)
        os.rename(cluster.folder + "/earlier", node.folder + "/metadata")
        code, said = start_refused(node)
        assert code == 70 and "disk.lost_synced" in said, (code, said[-1000:])
        print("  " + said.strip().splitlines()[-1], flush=True)
        code, said = start_refused(node)
        assert code == 6 and "kraken repair --set-aside --data" in said, (code, said)
        print("  " + said.strip().splitlines()[-1], flush=True)
        assert other.put_tag("library/x:after", digest).status == 200
        assert repair(cluster, "--set-aside", "--data", node.folder + "/metadata").returncode == 0
        node.start()
        wait_for(lambda: repair(cluster, "replace", "origin0", "--host", other.host).returncode == 0, 60, "the empty folder is taken")
        cluster.wait_ready(seconds=180)
        for tag, value in tags:
            assert node.get_tag(tag).body.decode() == value


def test_two_of_three_disks_lost_for_good(kraken):
    with Cluster(kraken, nodes=3) as cluster:
        cluster.start()
        lost, survivor = cluster.nodes[:2], cluster.nodes[2]
        digest = survivor.push_taggable("library/x", b"content")
        for number in range(20):
            assert survivor.put_tag(f"library/x:t{number}", digest).status == 200
        recover = ("--offline", "recover", "--config", survivor.config, "--data", survivor.folder + "/metadata")
        running = repair(cluster, *recover)
        assert running.returncode == 1 and "in use by process" in running.stdout, running
        survivor.kill()
        there = repair(cluster, *recover, "--yes-lose-data")
        assert there.returncode == 1 and "That is a majority" in there.stdout, there
        for node in lost:
            node.kill()
        subprocess.run(["cp", "-a", lost[0].folder + "/metadata", cluster.folder + "/comes-back"], check=True)
        for node in lost:
            subprocess.run(["rm", "-rf", node.folder + "/metadata"], check=True)
        said = repair(cluster, *recover, "--dry-run")
        assert said.returncode == 0 and "missing origin0, origin1" in said.stdout and "Nothing was written" in said.stdout, said
        survivor.start()
        time.sleep(2)
        assert not survivor.is_ready(), "a dry run has written"
        survivor.kill()
        done = repair(cluster, *recover, "--yes-lose-data")
        assert done.returncode == 0 and "recovery epoch 1" in done.stdout, done
        survivor.start()
        cluster.wait_ready([survivor])
        for number in range(20):
            assert survivor.get_tag(f"library/x:t{number}").body.decode() == digest
        # It serves what it has, and says that it takes no pushes, and what to do.
        said = wait_for(lambda: request("GET", survivor.host, 14002, "/readyz").body.decode().partition("OK\n")[2], 20, "the second line of a node that is ready")
        assert "pushes are refused" in said and "origin0, origin1" in said and "kraken repair replace" in said, said
        assert survivor.status()["nodes"][2]["takes_no_pushes"] == said.strip()
        begun = survivor.registry("POST", "/v2/library/x/blobs/uploads/", body=b"")
        refused = survivor.registry("PUT", begun.headers["Location"] + "?digest=" + digest_of(b"new"), body=b"new")
        assert refused.status == 503 and b"replace them if they are permanently lost" in refused.body, refused
        # One of the lost comes back with what it had.
        os.rename(cluster.folder + "/comes-back", lost[0].folder + "/metadata")
        lost[0].start()
        wait_for(lambda: "kraken repair --set-aside" in lost[0].log_text() and "recovery epoch" in lost[0].log_text(), 30, "it is told what to do")
        assert not lost[0].is_ready()
        assert survivor.get_tag("library/x:t7").body.decode() == digest
        # It, and the other, are taken in again with empty folders.
        lost[0].kill()
        assert repair(cluster, "--set-aside", "--data", lost[0].folder + "/metadata").returncode == 0
        for node in lost:
            node.start()
            label = f"origin{node.index}"
            wait_for(lambda: repair(cluster, "replace", label, "--host", survivor.host).returncode == 0, 60, f"{label} is taken")  # noqa: B023
        cluster.wait_ready(seconds=180)
        # They belong to what came after the recovery now, also when they start again.
        lost[0].kill()
        lost[0].start()
        cluster.wait_ready([lost[0]])
        assert survivor.put_tag("library/x:after", digest).status == 200
        for node in cluster.nodes:
            for tag in ("t0", "t19", "after"):
                answer = node.get_tag(f"library/x:{tag}")
                assert answer.status == 200 and answer.body.decode() == digest, (node.name, tag, answer.status, answer.body)


def test_three_of_five_disks_lost_for_good(kraken):
    """A tenth of the shards was on the three alone. They begin anew, and what the survivors have files of gets its records back."""
    with Cluster(kraken, nodes=5, shards=128) as cluster:
        cluster.start()
        lost, left = cluster.nodes[:3], cluster.nodes[3:]
        blobs = {}
        for number in range(200):
            content = f"blob {number}".encode()
            blobs[cluster.nodes[number % 5].push_blob("library/x", content)] = content
        wait_for(lambda: all(sum(node.has_file(digest) for node in cluster.nodes) == 3 for digest in blobs), 60, "three copies of each")
        for node in cluster.nodes:
            node.kill()
        for node in lost:
            subprocess.run(["rm", "-rf", node.folder + "/metadata", node.folder + "/blobs"], check=True)
        kept = {digest: content for digest, content in blobs.items() if any(node.has_file(digest) for node in left)}
        recover = ["--offline", "recover", "--config", left[0].config]
        for node in left:
            recover += ["--data", node.folder + "/metadata"]
        done = repair(cluster, *recover, "--yes-lose-data")
        anew = re.search(r"(\d+) are lost and restart empty", done.stdout)
        assert done.returncode == 0 and int(anew.group(1)) > 0, done
        for node in left:
            node.start()
        cluster.wait_ready(left)
        for node in lost:
            node.start()
            label = f"origin{node.index}"
            wait_for(lambda: repair(cluster, "replace", label, "--host", left[0].host).returncode == 0, 60, f"{label} is taken")  # noqa: B023
        cluster.wait_ready(seconds=180)
        missing = dict(kept)

        def all_back():
            for digest in list(missing):
                answer = cluster.nodes[len(missing) % 5].registry("GET", f"/v2/library/x/blobs/{digest}")
                if answer.status != 200:
                    return False
                assert answer.body == missing.pop(digest)
            return True
        begun = time.monotonic()
        wait_for(all_back, 120, "every blob that a survivor has can be pulled")
        print(f"  {anew.group(1)} of 129 shards began anew; {len(kept)} of {len(blobs)} blobs had a copy left, all pulled after {time.monotonic() - begun:.1f} s", flush=True)
        for number in range(300):  # in every shard
            cluster.nodes[number % 5].push_blob("library/x", f"after {number}".encode())
