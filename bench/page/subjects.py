"""The figures that the page shows, and their labels."""

FLEET_INTRODUCTION = (
    "Real agents pull a 76 MB image of 15 layers, three layers at a time, over links that the kernel limits. The three nodes have the same links. "
    "The *lower bound* is the time one link needs to carry the image. The links are slow because all hosts share the machine. "
    "A CPU load above 80% counts as a miss, because the row may then measure the machine instead of the swarm. Targets are in parentheses."
)

# By benchmark.
FLEETS = {
    "With TLS, permissions and encrypted pieces": {
        "fleet/16_tls": "Warm: the nodes hold the image; 16 hosts at 15 Mbit/s",
        "fleet/cold_tls": "Cold: the same from an upstream registry",
        "fleet/secure": "Warm, 8 hosts at 32 Mbit/s, 20 ms round trip",
    },
    "Warm, in plaintext": {
        "fleet/16": "16 hosts at 30 Mbit/s",
        "fleet/64": "64 hosts at 7 Mbit/s",
        "fleet/spread": "16 hosts start over the time of one pull",
        "fleet/vanishing": "4 of 16 hosts vanish halfway",
        "fleet/oversized": "8 hosts, one layer of 1.4× the cache",
        "fleet/3500kb": "100 hosts, one 3.5 MB layer",
        "fleet/900kb": "100 hosts, one 900 KB layer",
    },
    "Cold, in plaintext": {
        "fleet/cold_upstream": "16 hosts, from an upstream registry",
        "fleet/cold_bucket": "16 hosts, from a bucket (`kraken testfs`)",
        "fleet/cold_64": "64 hosts, from an upstream registry",
        "models/cold": "16 hosts, a model of four shards from a mock hub",
    },
    "Warm, in plaintext and three zones": {
        "fleet/zones_12": "12 hosts",
        "fleet/zones_36": "36 hosts",
        "fleet/zones_in_turn": "12 hosts, one after another",
    },
}

# By figure.
SUBJECTS = {
    "When the link is not the limit": {
        "fast/capped_source_last_tls": "A cold layer whose source caps each connection at a fifth of the link, with TLS",
        "fast/slow_nodes_last_tls": "A lone host, whose nodes each have a third of its rate, with TLS",
        "fast/first_layer_first_layer_tls": "Completion of a first layer that is 41% of the image, with TLS",
        "fast/unpack_tls": "containerd pulls and unpacks at 150 Mbit/s, with TLS",
        "fleet/lazy": "Time of a lazy client's range reads",
        "fleet/round_trips": "Round trips of a first pull",
        "pull_cached_512mb": "Pull from the agent's cache",
        "swarm/one_agent": "Uncached pull",
    },
    "Container starts": {
        "start/plain": "From the pull until Python has imported pandas, through the agent",
        "start/preheated": "The same after `preheat`",
        "start/unpacked": "The same after `preheat --unpack`",
        "start/unpacked_link": "Received by the host meanwhile",
        "start/igzip": "Without preheating, with containerd 2.4 and igzip",
    },
    "Traffic": {
        "fleet/16_requests": "Requests to nodes, 16 hosts",
        "fleet/cold_upstream_from_store": "Sent by a cold upstream, 16 hosts",
        "models/cold_from_hub": "Sent by a model hub, 16 hosts",
        "fleet/zones_36_across_zones": "Sent across zones, 36 hosts",
        "scale/failures": "Failures with 15,000 emulated agents",
        "scale/idle_requests": "Their requests when idle",
    },
    "Overload": {
        "warm pulls offered at 10 x capacity": "Warm pulls completed, at ten times the nodes' capacity",
        "warm pulls that failed": "Warm pulls that failed",
        "cold pulls offered at 10 x capacity": "Cold pulls completed, likewise",
        "cold pulls that failed": "Cold pulls that failed",
        "small pull beside a flood of pulls": "A small pull while another team floods the nodes with pulls",
        "small pull beside a flood of pushes": "The same with pushes",
    },
    "A million images": {
        "aged/push_cpu": "A push",
        "aged/push_read": "Metadata that it reads",
        "aged/cold_pull_cpu": "A cold pull",
        "aged/cold_pull_read": "Metadata that it reads",
        "aged/start_read": "Read at startup",
        "aged/tables": "Metadata on disk",
        "aged/memory": "Node memory, without a limit",
        "aged/replace_rows": "Copying the metadata to a new node, during pushes",
        "aged/replace_rows_memory": "Peak memory meanwhile",
    },
    "Pushes, backends and backups": {
        "push_512mb": "Push with two synced replicas",
        "backends/pull": "Pull-through",
        "backends/write_back": "Upload to S3",
        "collection/push_p90": "p90 of pushes during mass deletion, against none",
        "backup/first": "First backup",
        "aged/backup_requests": "Requests of the next one, without changes",
    },
    "Metadata and failover": {
        "tag_puts_500_etcd_on_6_connections": "Tag writes, 500 clients; etcd on six shared connections",
        "tag_gets_64_etcd_on_6_connections": "Linearizable reads, 64 clients; etcd likewise",
        "tag_put_one_client_p99": "Write latency, p99",
        "leader_killed": "Leader killed",
        "leader_paused": "Leader paused",
        "leader_cut_off": "Leader cut off",
    },
    "CPU and memory": {
        "fleet/agent_cpu_encrypted": "Agent CPU time, encrypted",
        "fleet/agent_cpu_plain": "Agent CPU time, plaintext",
        "swarm/push_cpu": "CPU time of a push, on all nodes",
        "node_resident_idle": "Idle node",
        "agent_resident_idle": "Idle agent",
        "scale/node_memory": "Node peak with 15,000 emulated agents",
    },
}

# By figure; shown only for a miss. A miss without a label appears under its name.
OTHER_LABELS = {
    "collection/memory_under_pushes": "Growth of node memory during mass deletion and pushes",
    "collection/slowdown": "Time of a mass deletion during pushes, against an idle cluster",
    "tag_puts_500_clients": "Tag writes, 500 clients; etcd with a connection per client",
    "tag_puts_500_moving": "Tag writes that change the digest, 500 clients; etcd with a connection per client",
    "leader_paused_every_shard": "Leader paused, until every shard accepts writes",
    "released_tag_puts_64_clients": "Tag writes, 64 clients",
    "cold pulls offered at 3 x capacity": "Cold pulls completed, at three times the nodes' capacity",
    "fast/first_layer_first_layer": "Completion of a first layer that is 41% of the image, in plaintext",
}
