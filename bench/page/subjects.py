"""The figures that the page shows, and their labels."""

FLEET_INTRODUCTION = (
    "Real agents pull a 76 MB image of 15 layers, three layers at a time, over links that the kernel limits. The three nodes have the same links. "
    "The *lower bound* is the time one link needs to carry the image. The links are slow because all hosts share the machine. "
    "A CPU load above 80% counts as a miss, because the row may then measure the machine instead of the swarm. Targets are in parentheses."
)

# By benchmark.
FLEETS = {
    "Warm: the nodes hold the image": {
        "fleet/16": "16 hosts at 30 Mbit/s",
        "fleet/64": "64 hosts at 7 Mbit/s",
        "fleet/spread": "16 hosts start over the time of one pull",
        "fleet/vanishing": "4 of 16 hosts vanish halfway",
        "fleet/secure": "8 hosts, encrypted, 20 ms round trip",
        "fleet/oversized": "8 hosts, one layer of 1.4× the cache",
        "fleet/3500kb": "100 hosts, one 3.5 MB layer",
        "fleet/900kb": "100 hosts, one 900 KB layer",
    },
    "Cold: no node holds it": {
        "fleet/cold_upstream": "16 hosts, from an upstream registry",
        "fleet/cold_bucket": "16 hosts, from a bucket (`kraken testfs`)",
        "fleet/cold_64": "64 hosts, from an upstream registry",
        "models/cold": "16 hosts, a model of four shards from a mock hub",
    },
    "Warm, in three zones": {
        "fleet/zones_12": "12 hosts",
        "fleet/zones_36": "36 hosts",
        "fleet/zones_in_turn": "12 hosts, one after another",
    },
}

# By figure.
SUBJECTS = {
    "Fleet traffic": {
        "fleet/16_requests": "Requests to nodes, 16 hosts",
        "fleet/64_ingress": "Bytes into a host with packet headers, 64 hosts",
        "fleet/cold_upstream_from_store": "Sent by a cold upstream, 16 hosts",
        "fleet/zones_36_across_zones": "Sent across zones, 36 hosts",
        "scale/failures": "Failures with 15,000 emulated agents",
        "scale/idle_requests": "Their requests when idle",
    },
    "Agents": {
        "pull_cached_512mb": "Cached pull",
        "access/tls_blob": "Download over TLS",
        "swarm/one_agent": "Uncached pull",
        "pull_cold_10kb_image": "Uncached 10 KB image",
        "fleet/lazy": "Time of a lazy client's range reads",
        "fleet/round_trips": "Round trips of a first pull",
        "fleet/agent_cpu_plain": "CPU time, plaintext",
        "fleet/agent_cpu_encrypted": "CPU time, encrypted",
        "swarm/eight_agents_cpu": "CPU time for one large blob, with the senders",
    },
    "Models and directories": {
        "models/cold_from_hub": "Sent by the hub, 16 hosts",
        "models/small_files_requests": "Requests to nodes for 2,000 small files",
        "models/small_files_node_cpu": "Node CPU time for them, 8 hosts",
        "models/large_file_push_time": "Push of a 10 GB file",
        "models/large_file_pull_time": "Its pull",
        "models/large_file_pull_memory": "CLI memory meanwhile",
        "models/large_file_agent_memory": "Agent memory meanwhile",
    },
    "Pushes and backends": {
        "push_512mb": "Push with two synced replicas",
        "swarm/push_cpu": "CPU time of a push, on all nodes",
        "swarm/push_digest_first_written": "Its disk writes, digest sent first",
        "backends/pull": "Pull-through",
        "backends/write_back": "Upload to S3",
        "backends/tasks_cpu_new_tags": "CPU time per new tag, 100,000 tasks waiting",
        "backends/tasks_cpu": "The same per rewritten tag",
    },
    "Metadata": {
        "tag_puts_500_etcd_on_6_connections": "Tag writes, 500 clients; etcd on six shared connections",
        "tag_puts_500_clients": "The same, one connection per client",
        "tag_gets_64_etcd_on_6_connections": "Linearizable reads, 64 clients; etcd on six shared connections",
        "tag_put_one_client_p50": "Write latency, p50",
        "tag_put_one_client_p99": "Write latency, p99",
        "access/manifest_cpu": "Lowest CPU time per authenticated manifest read",
    },
    "Failover and recovery": {
        "leader_killed": "Leader killed",
        "leader_paused": "Leader paused",
        "leader_cut_off": "Leader cut off",
        "restart_all_killed_ready": "Restart of all nodes",
        "replace_full_redundancy": "Replacing a node",
    },
    "Garbage collection and backup": {
        "collection/space_back": "Freeing a repository",
        "collection/space_back_under_pushes": "Freeing a repository under pushes at a quarter of capacity",
        "collection/slowdown": "That time, against an idle cluster",
        "collection/push_p90": "p90 of the pushes, against no collection",
        "backup/first": "First backup",
        "backup/unchanged": "Copied by the next one, without changes",
    },
    "Memory": {
        "node_resident_idle": "Idle node",
        "agent_resident_idle": "Idle agent",
        "scale/node_memory": "Node peak with 15,000 emulated agents",
        "collection/memory_under_pushes": "Largest growth during garbage collection",
        "backup/memory": "Largest growth during a backup",
    },
    "Against the previous release": {
        "released_tag_puts_64_clients": "Tag writes, 64 clients",
        "released_tag_gets_64_clients": "Tag reads, 64 clients",
        "released_push_256mb": "Push",
        "released_pull_cold_three_agents": "Uncached pull by three agents",
        "released_pull_cached": "Cached pull",
    },
}
