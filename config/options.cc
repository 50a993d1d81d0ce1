#include "config/options.h"

#include <algorithm>
#include <type_traits>

#include "config/as.h"
#include "config/host.h"
#include "config/issuers.h"
#include "config/text.h"
#include "config/values.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

constexpr std::uint64_t kMillisecond = 1'000'000;
constexpr std::uint64_t kSecond = 1000 * kMillisecond;
constexpr std::uint64_t kHour = 3600 * kSecond;
constexpr std::uint64_t kPieceUnit = 32 * kKiB;  // PieceSummer::kUnitBytes of src/core: sums are combined from these
constexpr std::uint64_t kPieceLengthMax = 64 * kMiB;
constexpr std::uint64_t kAny = Range::kOpen;

Binding weight_binding(std::uint32_t& weight) {
  Binding binding = as::number(weight, {1, std::numeric_limits<std::int32_t>::max()});
  binding.read = [read = binding.read](const Tree& tree, const ErrorScope& scope) -> Result<> {
    if (read(tree, scope)) return {};
    return fail(Code::kInvalidArgument, "replace weight \"{}\" with an integer from 1 to 2147483647, or remove the host if it should store nothing", tree.scalar);
  };
  return binding;
}

Fields hashstate_fields(HashstateEntry& node) {
  return {{"label", as::text(node.label), "Permanent name of the node."}, {"weight", weight_binding(node.weight), "Its share of blob storage."}};
}

Result<> check_hashstate_entry(HashstateEntry& node, const std::vector<HashstateEntry>&) {
  if (node.label.empty()) return fail(Code::kInvalidArgument, "has no label; give it one, for example origin0");
  return {};
}

Binding hashstate_binding(std::vector<HashstateEntry>& nodes) {
  static constexpr EntryType<HashstateEntry> kEntry{.name = "hashstate_entry", .declare = hashstate_fields, .check = check_hashstate_entry};
  as::NamedTrees printed;
  for (const HashstateEntry& node : nodes) printed.emplace_back(node.host, kEntry.print(node));
  const auto read = [&nodes](const std::string& host, const Tree& tree, const ErrorScope& scope) -> Result<> {
    HashstateEntry node{.host = std::string(without_brackets(host)), .label = {}};
    if (kEntry.read(node, nodes, tree, scope.entry("host " + host)))
      nodes.insert(std::ranges::upper_bound(nodes, node.host, {}, &HashstateEntry::host), node);
    return {};
  };
  return as::map(kEntry.shape(), std::move(printed), "of host to label and weight", read);
}

Binding piece_lengths_binding(std::map<std::uint64_t, std::uint64_t>& lengths) {
  static constexpr std::string_view kForm = "of blob size to piece length, for example 0: 4MB";
  as::NamedTrees printed;
  for (const auto& [from, length] : lengths) printed.emplace_back(from == 0 ? "0" : format_bytes(from), Tree::text(format_bytes(length)));
  const auto read = [&lengths](const std::string& size, const Tree& tree, const ErrorScope& scope) -> Result<> {
    KR_TRY(const std::uint64_t from, parse_bytes(size));
    std::uint64_t& length = lengths[from];
    KR_CHECK(as::bytes(length).read(tree, scope));
    if (length != 0 && length % kPieceUnit == 0 && length <= kPieceLengthMax) return {};
    return fail(Code::kInvalidArgument, "the piece length {} must be a multiple of 32KB, at most 64MB", tree.scalar);
  };
  return as::then(as::map({.kind = Kind::kTextOrNumber}, std::move(printed), kForm, read), [](const Tree& tree) -> Result<> {
    if (tree.map.empty()) return fail(Code::kInvalidArgument, "must be a map {}", kForm);
    return {};
  });
}

/// One option as it is declared: everything but the field.
struct Said {
  Kind kind;
  std::string_view meaning;
  std::string_view when = "";
  std::uint64_t least = 0;
  std::uint64_t most = kAny;
  std::vector<std::string> choices = {};
  bool reloads = false;
};

Said boolean(std::string_view meaning, std::string_view when = "") { return {Kind::kBoolean, meaning, when}; }
Said text(std::string_view meaning, std::string_view when = "") { return {Kind::kText, meaning, when}; }
Said path(std::string_view meaning, std::string_view when = "") { return {Kind::kPath, meaning, when}; }
Said files(std::string_view meaning, std::string_view when = "") { return {Kind::kPath, meaning, when}; }
Said list(std::string_view meaning, std::string_view when = "") { return {Kind::kText, meaning, when}; }
/// The member's type says how it is written.
Said nested(std::string_view meaning, std::string_view when = "") { return {Kind::kNone, meaning, when}; }
Said port(std::string_view meaning, bool may_be_off = false) {
  return {Kind::kPort, meaning, "another process uses the port", may_be_off ? 0u : 1u, 65535};
}
Said number(std::uint64_t least, std::uint64_t most, std::string_view meaning, std::string_view when = "") {
  return {Kind::kInteger, meaning, when, least, most};
}
Said time(std::uint64_t least, std::uint64_t most, std::string_view meaning, std::string_view when = "") {
  return {Kind::kDuration, meaning, when, least, most};
}
Said bytes(std::uint64_t least, std::uint64_t most, std::string_view meaning, std::string_view when = "") {
  return {Kind::kBytes, meaning, when, least, most};
}
Said bits(std::string_view meaning, std::string_view when = "") { return {Kind::kBits, meaning, when}; }
Said choice(std::vector<std::string> choices, std::string_view meaning, std::string_view when = "") {
  return {Kind::kChoice, meaning, when, 0, kAny, std::move(choices)};
}
Said peer_encryption() {
  return choice({"auto", "on", "off"}, "Mutual [TLS](../guides/tls.md#peer-to-peer-encryption) for peer-to-peer transfers. On a node, `auto` requires it if authentication is on; on an agent, it follows the nodes.",
                "the swarm includes Uber Kraken agents, or the network is trusted and CPU time is scarce; use `off` on all hosts");
}
/// Of those alone whose value src/node, src/agent and tools change in a running process.
Said reloads(Said said) {
  said.reloads = true;
  return said;
}

Binding text_binding(const Said& said, std::string& member) {
  const auto take = [&member, choices = said.choices](const std::string& value) -> Result<> {
    member = choices.empty() ? value : lower_case(value);
    if (!choices.empty() && std::ranges::count(choices, member) == 0)
      return fail(Code::kInvalidArgument, "is \"{}\"; it must be one of {}", value, fmt::join(choices, ", "));
    if (value.contains('\0')) return fail(Code::kInvalidArgument, "must not contain a NUL byte");
    return {};
  };
  return as::scalar({.kind = said.kind, .choices = said.choices}, said.kind == Kind::kSecret && !member.empty() ? "***" : member, take);
}

Binding texts_binding(const Said& said, std::vector<std::string>& member) {
  if (said.kind == Kind::kPath) return as::separated(as::files(Tree::texts(member).list, [&member](const std::string& file) { member.push_back(file); }));
  Binding binding = as::separated(as::list(member));
  binding.shape.kind = said.kind;
  binding.shape.item = std::make_shared<const Shape>(Shape{.kind = said.kind});
  return binding;
}

Binding disk_amount_binding(DiskAmount& member) {
  return as::scalar({.kind = Kind::kBytes}, format_disk_amount(member), [&member](const std::string& value) -> Result<> {
    KR_TRY(member, parse_disk_amount(value));
    return {};
  });
}

template <class T>
Binding option_binding(const Said& said, T& member) {
  if constexpr (std::is_same_v<T, bool>) {
    return as::flag(member);
  } else if constexpr (std::is_integral_v<T>) {
    return as::number(member, {said.least, std::min<std::uint64_t>(said.most, std::numeric_limits<T>::max())}, said.kind);
  } else if constexpr (std::is_same_v<T, Duration>) {
    return as::duration(member, Duration(static_cast<std::int64_t>(said.least)), said.most == kAny ? Duration::max() : Duration(static_cast<std::int64_t>(said.most)));
  } else if constexpr (std::is_same_v<T, DiskAmount>) {
    return disk_amount_binding(member);
  } else if constexpr (std::is_same_v<T, std::string>) {
    return text_binding(said, member);
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    return texts_binding(said, member);
  } else if constexpr (std::is_same_v<T, std::vector<HashstateEntry>>) {
    return hashstate_binding(member);
  } else if constexpr (std::is_same_v<T, std::map<std::uint64_t, std::uint64_t>>) {
    return piece_lengths_binding(member);
  } else {
    return binding_of(member);
  }
}

template <class C>
class Table {
 public:
  /// `field` gives a reference to the member, from a C& or a const C&. It has no captures.
  template <class F>
  void add(std::string name, F field, Said said) {
    add_member<std::remove_reference_t<decltype(field(std::declval<C&>()))>>(std::move(name), field, field, std::move(said));
  }
  /// Compiled once for each type, not for each option.
  template <class T>
  void add_member(std::string name, T& (*field)(C&), const T& (*value)(const C&), Said said) {
    Option<C> option;
    option.path = std::move(name);
    option.meaning = said.meaning;
    option.when = said.when;
    option.reloads = said.reloads;
    option.set = [field, said](C& config, const Tree& tree) -> Result<> {
      T member{};
      KR_CHECK(read_setting(option_binding(said, member), tree));
      field(config) = std::move(member);
      return {};
    };
    option.get = [value, said](const C& config) {
      T member = value(config);
      return option_binding(said, member).printed;
    };
    option.shape = [said] {
      T member{};
      return option_binding(said, member).shape;
    };
    option.same = [value](const C& one, const C& other) { return value(one) == value(other); };
    option.copy = [field, value](C& to, const C& from) { field(to) = value(from); };
    options_.push_back(std::move(option));
  }
  std::vector<Option<C>> take() { return std::move(options_); }

 private:
  std::vector<Option<C>> options_;
};

// KR_OPTION names a member once: the YAML path and the field cannot differ.
#define KR_OPTION(member, ...) table.add(#member, [](auto& c) -> auto& { return c.member; }, __VA_ARGS__)
// The same below another field, whose path is `prefix`.
#define KR_UNDER(member, ...) \
  table.add(prefix + #member, [](auto& c) -> auto& { return decltype(at)()(c).member; }, __VA_ARGS__)

/// What both the agent's and the origin's scheduler have.
template <class C, class F>
void add_scheduler(Table<C>& table, const std::string& prefix, F at) {
  KR_UNDER(seeder_tti, reloads(time(kSecond, kAny, "Idle time after which a complete torrent is unloaded from memory. The blob stays on disk.")));
  KR_UNDER(connstate.max_open_conn,
           reloads(number(1, 1000, "Maximum peer connections per torrent.", "blobs should spread faster, at the cost of memory (Uber Kraken uses 10)")));
  KR_UNDER(conn.handshake_timeout, reloads(time(kMillisecond, kAny, "Timeout for the peer handshake.")));
  KR_UNDER(conn.bandwidth.enable, reloads(boolean("Enable the peer-to-peer bandwidth limits.")));
  KR_UNDER(conn.bandwidth.egress_bits_per_sec, reloads(bits("Upload limit across all peer connections; 0 is unlimited.", "the network is shared with the application")));
  KR_UNDER(conn.bandwidth.ingress_bits_per_sec, reloads(bits("Download limit across all peer connections; 0 is unlimited.")));
  KR_UNDER(conn.bandwidth.torrent_egress_bits_per_sec, reloads(bits("Upload limit per blob; 0 is unlimited.", "one large image must not starve the others")));
  KR_UNDER(conn.bandwidth.torrent_ingress_bits_per_sec, reloads(bits("Download limit per blob; 0 is unlimited.")));
}

/// What only those have who download.
template <class C, class F>
void add_leecher(Table<C>& table, const std::string& prefix, F at) {
  KR_UNDER(leecher_tti, reloads(time(kSecond, kAny, "Time without progress after which a download fails.")));
  KR_UNDER(probe_timeout, time(kMillisecond, kAny, "Timeout for the event loop's health probe."));
  KR_UNDER(connstate.disable_blacklist, reloads(boolean("Disable the blacklist of failed peers.", "testing")));
  KR_UNDER(connstate.blacklist_duration, reloads(time(0, kAny, "How long a peer stays blacklisted after a failed connection or a protocol violation.")));
}

template <class C>
void add_process(Table<C>& table) {
  KR_OPTION(tls.dir, path("Directory with this process's certificate and key and the CA certificate. Shorthand for the other `tls` file settings; see [TLS](../guides/tls.md)."));
  KR_OPTION(tls.name, text("Name required in the certificate of every server this process connects to. If empty, the dialed host name or, with `tls.dir`, the name shared by all nodes."));
  KR_OPTION(tls.cas, files("PEM files of the certificate authorities (CAs) trusted for client and server certificates."));
  KR_OPTION(tls.server.disabled, boolean("Accept plain HTTP from other hosts, even if a certificate is configured.", "the network is trusted not to read or modify traffic"));
  KR_OPTION(tls.server.cert.path, path("PEM file with the server certificate and its chain. Enables TLS on every HTTP port. On a node that also has `tls.dir`, it is presented to clients only."));
  KR_OPTION(tls.server.key.path, path("PEM file with the server certificate's private key."));
  KR_OPTION(tls.server.passphrase.path, path("File with the passphrase of an encrypted server key."));
  KR_OPTION(tls.client.disabled, boolean("Connect to the cluster without TLS, even if certificates are configured."));
  KR_OPTION(tls.client.cert.path, path("PEM file with the client certificate. If empty, the `tls.server` certificate is used."));
  KR_OPTION(tls.client.key.path, path("PEM file with the client certificate's private key."));
  KR_OPTION(tls.client.passphrase.path, path("File with the passphrase of an encrypted client key."));
  KR_OPTION(log.level, reloads(choice({"debug", "info", "warn", "error"}, "Minimum severity to log.", "troubleshooting; `debug` logs every request")));
  KR_OPTION(log.format, reloads(choice({"console", "json"}, "Log line format.")));
  KR_OPTION(log.file, path("File that receives a copy of the log. At 16 MB it is renamed to `FILE.1`. The systemd services default to `node.log` and `agent.log` in `/var/log/kraken`; `/dev/null` disables that."));
  KR_OPTION(threads.loops, number(0, 256, "Number of event loop threads; 0 starts one per core that the affinity mask and the cgroup allow.", "the host is shared"));
  KR_OPTION(threads.files, number(0, 64, "Threads for file reads, writes and hashing; a node has as many again for incoming blobs. 0 starts one per allowed core, from 4 to 32.", "the host has many disks, disks with deep queues, or more than 32 cores"));
  KR_OPTION(threads.files_queue, number(1, 1'000'000, "Maximum queued file operations. Further requests get 503."));
  KR_OPTION(http.connections_max, number(1, 1'000'000, "Maximum connections per port. A further connection replaces an idle one, or gets 503 if all are in use. All ports together use at most half of the open files limit."));
  KR_OPTION(http.header_bytes, bytes(1 * kKiB, 1 * kMiB, "Maximum size of the request line and headers. Larger requests get 431."));
  KR_OPTION(http.header_timeout, time(kMillisecond, kHour, "Timeout for receiving request headers."));
  KR_OPTION(http.idle_timeout, time(kMillisecond, 24 * kHour, "Time after which an idle connection is closed."));
  KR_OPTION(http.buffered_bytes, bytes(8 * kMiB, 64 * kGiB, "Total size of the request bodies, such as manifests, held in memory at one time; one user gets at most half. Further requests get 429. Blobs are streamed, and bodies up to 16 KB do not count."));
  KR_OPTION(http.trusted_proxies, list("Addresses or CIDR networks of reverse proxies. On their requests, `X-Forwarded-Proto` and `X-Forwarded-Host` give the URL for logins, and `X-Forwarded-For` gives the client address for login throttling, the audit log and `agent.trusted_networks`."));
  KR_OPTION(http.drain, time(0, kHour, "Time that in-flight requests get to finish at shutdown."));
}

std::vector<Option<NodeConfig>> make_node_options() {
  Table<NodeConfig> table;
  KR_OPTION(node.host, text("Address or host name that the node's ports bind, in addition to loopback. With 127.0.0.1, or a name that resolves only to loopback, the node also binds the local address that routes to the other nodes.", "the host has several networks; 0.0.0.0 binds every interface"));
  KR_OPTION(node.label, text("This node's label in `hashstate`. If empty, the entry that matches `node.host`, the host name or a local address."));
  KR_OPTION(node.zone, text("Name of this node's network [zone](../guides/agents.md#zones). Agents in the same zone prefer this node.", "the nodes run in several availability zones"));
  KR_OPTION(node.tags, choice({"strict", "stale_without_quorum"}, "How tag pulls, tag lists and the catalog behave without a quorum. `strict` returns 503. `stale_without_quorum` waits out an election, then responds from the local replica, with its age in a Warning header.", "availability matters more than the newest tag"));
  KR_OPTION(hashstate, reloads(nested("Cluster membership, as a map of host to `{label, weight}`. The label is the node's permanent name; "
                                          "the weight sets its share of blob storage. Must match on all nodes.", "a node is added, replaced or gets another disk")));
  KR_OPTION(cluster.hosts, list("Nodes through which clients find the cluster. Not needed on a node that has `hashstate`."));
  KR_OPTION(cluster.dns, text("DNS name that resolves to the nodes. Alternative to `cluster.hosts`."));
  table.add("cluster.static", [](auto& c) -> auto& { return c.cluster.members; },
            list("Cluster membership in Uber Kraken's format, used if `hashstate` is empty: each origin's host:port, which becomes its label, with weight 100."));
  KR_OPTION(cluster.token, {Kind::kSecret, "Secret of at least 16 characters, the same on all nodes, that founds a secured cluster. Without `tls.dir`, nodes prove it to each other to get the cluster's generated CA and its key, so never give it to agents. Otherwise it only keeps two clusters from merging."});
  KR_OPTION(hashring.max_replica, number(1, 16, "Number of replicas of each blob, capped at the number of nodes.", "disk space is scarce; 2 uses a third less than 3 and survives the loss of one disk"));
  KR_OPTION(hashring.hash, choice({"murmur3", "sha256", "md5"}, "Hash function for weighted rendezvous hashing. Must match on all nodes and never change."));
  KR_OPTION(metainfogen.piece_lengths, nested("Piece length by minimum blob size. Must match on all nodes, or swarms split. Existing blobs keep their piece length.", "Uber Kraken agents in the swarm use a different table"));
  KR_OPTION(raft.port, port("Port for Raft messages and snapshots between nodes."));
  KR_OPTION(raft.shards, number(1, 4096, "Number of Raft groups that hold the metadata. Must be a power of two; fixed when the cluster is created.", "the cluster will have more than 12 nodes; use 512"));
  KR_OPTION(raft.beat, time(kMillisecond, 10 * kSecond, "Raft heartbeat interval."));
  KR_OPTION(raft.election_min, time(10 * kMillisecond, 60 * kSecond, "Lower bound of the randomized Raft election timeout.", "nodes are far apart, or machines stall for longer"));
  KR_OPTION(raft.election_max, time(10 * kMillisecond, 120 * kSecond, "Upper bound of the randomized Raft election timeout."));
  KR_OPTION(raft.adopt_after, time(100 * kMillisecond, 3600 * kSecond, "How long all running nodes must agree on a new `hashstate` before it becomes the ring."));
  KR_OPTION(raft.replace, boolean("Replace this label's permanently lost metadata with an empty directory. Rejected while the old node is reachable.", "replacing a node, and only by passing `kraken node --replace`"));
  KR_OPTION(raft.log_keep_bytes, bytes(64 * kKiB, kAny, "Raft log kept per shard after compaction, so that a node can catch up from a short outage without a snapshot.", "long outages are common and disks are large"));
  KR_OPTION(raft.log_max_bytes, bytes(64 * kKiB, kAny, "Maximum Raft log kept per shard for an unreachable node. Beyond it, the node catches up from a snapshot."));
  KR_OPTION(raft.log_max_node_bytes, bytes(1 * kMiB, kAny, "Maximum Raft log kept for unreachable nodes, summed over this node's shards.", "the metadata disk is small"));
  KR_OPTION(raft.snapshot_rate, bytes(0, kAny, "Limit on snapshot bytes that this node sends per second; 0 is unlimited.", "a returning node saturates the network or disk, or catches up too slowly"));
  KR_OPTION(raft.disk_stall, time(10 * kMillisecond, 60 * kSecond, "Raft log write latency above which the node transfers leadership until the write completes.", "the disk is slow; use at least three times its worst normal fsync latency"));
  KR_OPTION(raft.disk_dead, time(100 * kMillisecond, kHour, "Raft log write latency above which the process exits, so that a supervisor can restart it."));
  KR_OPTION(raft.digests, time(kSecond, 24 * kHour, "How often replicas of a shard compare their state digests."));
  KR_OPTION(metadata.path, path("Directory of the RocksDB database that holds the metadata and the Raft log.", "a dedicated disk with fast fsync is available; it speeds up tag writes"));
  KR_OPTION(metadata.reserve, bytes(0, kAny, "Minimum free space on the metadata disk. Below it, the node rejects proposals and transfers leadership."));
  KR_OPTION(metadata.ballast, bytes(0, kAny, "Size of a ballast file, deleted when free space drops below half of `metadata.reserve` so that in-flight writes can finish. Capped at 2% of the disk."));
  KR_OPTION(metadata.check_tables, boolean("Verify RocksDB's tables in the background, one every two minutes, and at startup if they total at most 64 MB. Otherwise corruption is detected on read."));
  KR_OPTION(metadata.block_cache, bytes(0, kAny, "Memory for RocksDB's block cache. 0 is an eighth of the memory limit, from 32 MB to 1 GB.", "the node shares its host and has no memory limit"));
  KR_OPTION(metadata.write_buffers, bytes(8 * kMiB, 4 * kGiB, "Memory for RocksDB's write buffers, across all column families."));
  KR_OPTION(blobs.path, path("Directory of the blob store."));
  KR_OPTION(blobs.uploads_path, path("Directory of uploads in progress, on the same file system as `blobs.path`. If empty, `uploads` next to `blobs.path`."));
  KR_OPTION(blobs.reserve, bytes(0, kAny, "Minimum free space on the blob disk. Below it, uploads get 507; reads continue, and fetches from backends may use half of it."));
  KR_OPTION(blobs.sync, boolean("Fsync each blob and its directory before acknowledging the upload.", "testing; with `false`, a power failure can lose acknowledged blobs"));
  KR_OPTION(blobs.uploads_max, number(1, 100'000, "Maximum uploads with data on this node; one user gets at most half. At the limit the longest-idle upload is dropped; if all were active in the last minute, new uploads get 429."));
  KR_OPTION(blobs.upload_ttl, time(kSecond, kAny, "Idle time after which an unfinished upload is deleted."));
  KR_OPTION(blobs.eviction.disabled, boolean("Disable eviction of blobs that are stored in a durable backend."));
  KR_OPTION(blobs.eviction.above, number(0, 100, "Disk usage, in percent, above which blobs stored in a durable backend are evicted, least recently read first. A pull fetches them again. 0 disables eviction by usage.", "other programs write to the same disk"));
  KR_OPTION(blobs.eviction.down_to, number(0, 100, "Disk usage, in percent, at which eviction stops."));
  KR_OPTION(blobs.eviction.idle, time(0 * kSecond, kAny, "Evict blobs stored in a durable backend after this long without a read. 0 disables eviction by idle time."));
  KR_OPTION(blobs.eviction.interval, time(kSecond, kAny, "Interval between eviction checks."));
  KR_OPTION(blobs.scrub_interval, time(kSecond, kAny, "Interval between scrubs, which compare blob files with the metadata, delete unreferenced files and fetch missing ones."));
  KR_OPTION(blobs.scrub_period, time(kSecond, kAny, "Time within which a node hashes each of its blob files, and replaces the corrupt ones. It sets the pace of the reads."));
  KR_OPTION(blobs.scrub_records_per_second, number(1, 10'000'000, "Limit on metadata records that a scrub reads per second.", "scrubs increase request latency"));
  KR_OPTION(gc.disabled, boolean("Pause [garbage collection](../guides/images.md#from-a-delete-to-free-space). Unreferenced and deleted blobs stay on disk until it is enabled again.", "data must be preserved, as during an investigation"));
  KR_OPTION(gc.cache_expiry, time(0, 3650 * 24 * kHour, "Forget a [cached image](../guides/pull-through-cache.md#expiry) that nobody has pulled for this long. 0 is the cluster's stored default of 30 days, or never if it has none; `kraken cache status` shows which."));
  KR_OPTION(gc.cache_expiry_disabled, boolean("Keep the metadata of all cached images, also once their layers are evicted."));
  KR_OPTION(gc.scanners, list("Users, robots (`robot:NAME`) or User-Agent products (`trivy`) whose reads from a node do not [count as pulls](../design/content-model.md#pull-tracking)."));
  KR_OPTION(gc.history, time(kSecond, 3650 * 24 * kHour, "How long a tag's earlier values are kept. Below 30 days it also limits how long deletes are remembered, so it must exceed a replica's longest outage."));
  KR_OPTION(gc.hold, time(kSecond, 365 * 24 * kHour, "How long a blob may be unreferenced before garbage collection marks it for deletion. Must match on all nodes.", "layers are pushed long before their manifest"));
  KR_OPTION(gc.grace, time(kSecond, 365 * 24 * kHour, "Time between marking a blob and deleting it. A push that checks or references the blob "
                                                      "cancels the deletion. Must exceed the longest push, which would otherwise have to restart.", "disks are small; keep it at one hour or more"));
  KR_OPTION(retention, reloads(nested("[Retention](../guides/images.md#retention) rules that delete tags and manifests automatically, as "
                                      "`{repositories, tags: [{match, keep: {newest, pushed_within, pulled_within}}], untagged: {keep: "
                                      "{pushed_within}}}`. Content that matches no rule is kept. Must match on all nodes.", "builds push short-lived tags")));
  KR_OPTION(notifications.endpoints, reloads(nested("[Webhook](../guides/webhooks.md) endpoints for push, delete and pull events, as `{name, url, ...}`. Must match on all nodes.")));
  KR_OPTION(protect, reloads(nested("Rules for protected (immutable) tags, as `{repositories, tags, from: [overwrite, delete]}`; see "
                                    "[retention](../guides/images.md#protected-tags). Must match on all nodes.", "published releases must not change")));
  KR_OPTION(backup.to, nested("Where [backups](../operations/backup.md) are stored: a directory that all nodes mount, or `{backend: {s3: ...}}` as in `backends`. Must match on all nodes."));
  KR_OPTION(backup.schedule, text("When the cluster takes a backup, as five cron fields in UTC; empty is never. Must match on all nodes."));
  KR_OPTION(backup.keep_last, number(1, 100'000, "Number of newest backups that pruning keeps, whatever their age."));
  KR_OPTION(backup.keep_days, number(0, 36'500, "Age in days up to which pruning keeps every backup."));
  KR_OPTION(backup.bytes_per_second, bytes(0, kAny, "Limit on bytes per second for creating and verifying backups; 0 is unlimited.", "backups slow down pulls"));
  KR_OPTION(backup.with_cached, boolean("Also back up images that are cached from an upstream registry.", "an upstream deletes tags"));
  KR_OPTION(backup.without_backends, boolean("Leave out images and layers that came with a backend and were never pulled. A restore then needs that backend.", "the backend has backups of its own"));
  KR_OPTION(backup.registry_links, boolean("Write a link file for each tag, manifest and layer, so that a Docker registry can serve the newest backup."));
  KR_OPTION(backup.timeout, time(kSecond, kHour, "Time after which an operation on a backup directory counts as hung."));
  KR_OPTION(repair.copies_max, number(1, 1000, "Maximum concurrent blob copies for the shards that this node leads. A batch of up to 32 small blobs counts as one."));
  KR_OPTION(repair.bytes_per_second, bytes(0, kAny, "Limit on bytes per second for the repair copies that this node starts; 0 is unlimited.", "rebalancing slows down pulls"));
  KR_OPTION(repair.records_per_second, number(1, 10'000'000, "Limit on blob records that repair scans per second."));
  KR_OPTION(repair.interval, time(kSecond, kAny, "Interval between periodic repair scans; at least 100 times as long as a scan takes, while all is well. A ring change, a lost disk or `kraken repair` starts a scan immediately."));
  add_process(table);
  KR_OPTION(access.open, boolean("Let every host that reaches the node read, write and administer without a login. `KRAKEN_OPEN=true` in the environment does the same. Must match on all nodes.", "the [network is trusted](../start/cluster.md#without-tls), or the swarm includes Uber Kraken agents"));
  KR_OPTION(access.enabled, boolean("Require [authentication](../guides/access.md), also on loopback. Implied by any other key of `access` except `open`, and by an address that other hosts can reach."));
  KR_OPTION(access.htpasswd, reloads(path("File of users and bcrypt password hashes, as written by `htpasswd -B`. Enables [authentication](../guides/access.md). Must match on all nodes.")));
  KR_OPTION(access.rules, reloads(nested("[Authorization](../guides/access.md) rules, as `{repositories: [team-a/**], "
                                                       "to: [user:alice], may: [pull, push]}`. Rules are additive, and nobody "
                                                       "has a permission that no rule or grant gives. Must match on all nodes.")));
  KR_OPTION(access.issuers, reloads(nested("Trusted JWT issuers, as `{issuer, audience, claims}`; see [authentication](../guides/access.md). Must match on all nodes.")));
  KR_OPTION(access.audit.file, reloads(path("Audit log file. Every write, denied request and failed login is logged as a JSON line before the "
                                            "response is sent. If empty, there is no audit log.")));
  KR_OPTION(access.audit.required, reloads(boolean("Also log each write before it is carried out, and reject it with 503 if that fails.")));
  KR_OPTION(access.audit.pulls, reloads(boolean("Also log each pull of a manifest, from a node or through an agent, about a second later.")));
  KR_OPTION(access.realm, text("URL where clients fetch bearer tokens. If empty, `/token` on the requested host.", "a proxy in front of the nodes terminates TLS; for example `https://registry.example.com/token`"));
  KR_OPTION(p2p.encryption, peer_encryption());
  KR_OPTION(p2p.access, reloads(choice({"on", "off"}, "With authentication enabled, serve pieces only to peers that present a capability for the blob; see [authorization](../design/access.md#peer-authorization). With `off`, any peer can download private images. Agents apply a change within 30 seconds. Must match on all nodes.", "the swarm includes Uber Kraken agents")));
  KR_OPTION(install.package, reloads(text("Digest of the Debian package in the repository `kraken/dist` that `GET /install` installs, and serves without authentication. The [deployment scripts](../start/ssh.md) set it. If empty, `/install` returns 404.")));
  KR_OPTION(install.defaults, reloads(list("Defaults for the variables of the `/install` script, as `NAME=value`. They are public. The deployment scripts set them.")));
  KR_OPTION(enrollment.certificate_lifetime_max, time(0, 36500 * 24 * kHour, "The longest lifetime of any agent certificate that you have issued. If set, a revocation of an agent's name lasts exactly this long, and at least seven days.", "you issue agent certificates by hand, or have many revocations that never expire"));
  KR_OPTION(enrollment.grace, time(0, 365 * 24 * kHour, "How long after its certificate has expired an agent may still [renew it](../guides/tls.md#enroll-agents-with-a-join-token). An expired certificate is accepted for nothing else."));
  KR_OPTION(admin.port, port("Port for health checks, metrics, status and the admin API."));
  KR_OPTION(backends, nested("[Storage backends](../guides/backends.md) that receive pushed content and supply content the cluster lacks. The first entry whose `namespace` matches the repository applies. Must match on all nodes.", "images must outlive the cluster, or you need a pull-through cache"));
  KR_OPTION(remotes, reloads(nested("[Replication](../guides/replication.md) targets, as `name: {address, type, match, deletes, security}` or, in Uber Kraken's format, `host:port: [expression]`. Must match on all nodes.", "another site needs the same images")));
  KR_OPTION(origin.backends, nested("Storage backends for blobs only, as in Uber Kraken's origin. Same format as `backends`, and matched first."));
  KR_OPTION(origin.port, port("Port for the blob API, also used between nodes."));
  KR_OPTION(origin.peer_port, port("Port for the peer-to-peer protocol."));
  add_scheduler(table, "origin.scheduler.", [](auto& c) -> auto& { return c.origin.scheduler; });
  KR_OPTION(tracker.port, port("Port for tracker announces and metainfo."));
  KR_OPTION(tracker.balanced_port, port("Port for the cluster-wide tracker, which replaces a load balancer; 0 disables it.", true));
  KR_OPTION(tracker.trackerserver.announce_limit, number(1, 1000, "Maximum peers in an announce response, excluding origins."));
  KR_OPTION(tracker.trackerserver.announce_interval, time(10 * kMillisecond, kHour, "Interval at which agents announce their downloads.", "there are tens of thousands of agents; a longer interval reduces tracker load"));
  KR_OPTION(tracker.peerhandoutpolicy.priority, choice({"default", "completeness"}, "Order of peers in an announce response. `default` is unsorted; `completeness` lists agents with the whole blob, then origins, then the rest."));
  KR_OPTION(tracker.peerstore.local.ttl, time(kSecond, kAny, "Time after its last announce at which the tracker drops a peer."));
  KR_OPTION(build_index.backends, nested("Storage backends for tags only, as in Uber Kraken's build-index. Same format as `backends`."));
  KR_OPTION(build_index.remotes, reloads(nested("Additional replication targets, in the format of `remotes`.")));
  KR_OPTION(build_index.port, port("Port for the tag API."));
  KR_OPTION(build_index.write_through, boolean("Acknowledge a tag push only after the backend has stored it, or after 30 seconds with a Warning header.", "another system reads the backend right after each push"));
  KR_OPTION(build_index.upstream_tag_ttl, time(0, 720 * kHour, "Time for which a node serves a cached tag without asking the upstream registry. With 0, it asks at each pull, and at most once a second for a tag. Preheat always asks.", "the upstream limits requests, and a moved tag may be seen late"));
  KR_OPTION(proxy.port, port("Port for the registry API (push and pull)."));
  KR_OPTION(proxy.balanced_port, port("Port for the cluster-wide registry, tag and blob APIs, which replaces a load balancer; 0 disables it.", true));
  KR_OPTION(proxy.server.prefetch_min_blob_size, bytes(0, kAny, "Minimum size of a blob to prefetch."));
  KR_OPTION(proxy.server.prefetch_max_blob_size, bytes(0, kAny, "Maximum size of a blob to prefetch."));
  KR_OPTION(registry.sparse_indexes, list("Repository patterns, such as `mirror/**`, in which an image index may reference platforms that "
                                          "were never pushed. Those platforms return 404; other repositories reject such an index. `*` "
                                          "matches within one path component, `**` across several. Must match on all nodes.", "a mirror copies only some platforms of an image"));
  KR_OPTION(registry.names, reloads(list("Names of this cluster in image references, as `HOST[:PORT]`. [Runtimes](../start/runtimes.md) pull them through their agent. Without a login, `Host` must be one of these, an address or a name of the host. Must match on all nodes.")));
  KR_OPTION(registry.mirrors, reloads(nested("Registries to [cache](../guides/pull-through-cache.md) and to pull through the agents, each as `[http://]HOST[:PORT]` or as a map with its settings. With `*`, runtimes try the agent for all registries, and get 404 for those that are no upstream. Must match on all nodes.")));
  KR_OPTION(registry.passthrough, reloads(boolean("Serve the private images of `registry.mirrors` to clients whose [pull secret](../guides/pull-through-cache.md#pass-pull-secrets-through) the registry accepts. Requires authentication. Must match on all nodes.")));
  return table.take();
}

std::vector<Option<AgentConfig>> make_agent_options() {
  Table<AgentConfig> table;
  KR_OPTION(agent.host, text("Address or host name that the agent's ports bind, in addition to loopback. With 127.0.0.1, or a name that resolves only to loopback, the agent also binds the local address that routes to the cluster, if the TLS settings allow it.", "the host has several networks, or several agents"));
  KR_OPTION(agent.zone, text("Name of this host's network zone. The agent prefers peers in the same zone; see [swarm](../design/swarm.md).", "links between data centers or availability zones are slow or metered"));
  KR_OPTION(agent.label, text("Name of this agent in `kraken status`. If empty, the host name.", "several agents run on one host"));
  KR_OPTION(agent.peer_host, text("Address advertised to peers for `agent.peer_port`. If empty, `agent.host` or the local address that routes to the cluster.", "the agent runs in a container or behind NAT; use the external address"));
  KR_OPTION(agent.drain, time(0, kHour, "How long a stopping agent keeps serving while pulls are running. `http.drain` follows.", "pulls take longer"));
  KR_OPTION(agent.registry_port, port("Port for the registry API (pull only)."));
  KR_OPTION(agent.peer_port, port("Port for the peer-to-peer protocol."));
  KR_OPTION(agent.server_port, port("Port for the agent API, health checks and metrics."));
  KR_OPTION(agent.tags, choice({"strict", "stale_without_quorum"}, "How tag pulls behave when the cluster cannot serve a linearizable read. "
                                                                   "`strict` returns 503, except for protected tags. `stale_without_quorum` waits out an election, then responds "
                                                                   "from a node's replica or the agent's cache, with the age in a Warning header.", "availability matters more than the newest tag"));
  KR_OPTION(agent.access, choice({"host", "repository", "user"}, "[Access control](../guides/access.md#agents) for root, `agent.local_users` and clients in `agent.trusted_networks`. With `host`, they pull with the agent's permissions. `repository` also never serves a blob under a repository name that no node has confirmed. With `user`, they need credentials like all other clients.", "tenants share the host"));
  KR_OPTION(agent.trusted_networks, list("Addresses or CIDR networks whose clients act as the agent, without TLS or credentials. Accounts of this host count only if an entry is their address or a loopback network.", "the agent runs in a container with published ports"));
  KR_OPTION(agent.local_users, {Kind::kTextOrNumber, "Accounts of this host, by name or numeric ID, that act as the agent, as root and its own user do.", "rootless Podman or a model client runs without a login"});
  KR_OPTION(agent.background_fill, boolean("Download the rest of a layer of which clients have read only ranges, while nothing else is being downloaded.", "lazy clients should cause no traffic beyond their reads"));
  KR_OPTION(agent.direct_max, bytes(0, 1 * kGiB, "Maximum size of a blob that is fetched directly from a node over HTTP, bypassing the swarm."));
  KR_OPTION(p2p.encryption, peer_encryption());
  KR_OPTION(p2p.grace, time(0, 365 * 24 * kHour, "How long this agent accepts an expired peer capability while no node is reachable. Capabilities expire one hour after they are issued."));
  KR_OPTION(cluster.hosts, list("One or more nodes of the cluster, contacted on `node_ports`."));
  KR_OPTION(cluster.dns, text("DNS name that resolves to the nodes. Alternative to `cluster.hosts`."));
  table.add("cluster.static", [](auto& c) -> auto& { return c.cluster.members; }, list("Uber Kraken's name for `cluster.hosts`. Ports are ignored."));
  KR_OPTION(cluster.token, {Kind::kSecret, "Not used by agents; accepted so that files can be shared."});
  KR_OPTION(tracker.hosts, list("Tracker addresses (host:port) to use instead of the cluster's."));
  KR_OPTION(tracker.resolve, boolean("Treat each address of the single name in `tracker.hosts` as a tracker. Uber Kraken's `hosts: {dns: ..}` sets this."));
  KR_OPTION(build_index.hosts, list("Build-index addresses (host:port) to use instead of the cluster's."));
  KR_OPTION(node_ports.proxy, number(1, 65535, "The nodes' `proxy.port`."));
  KR_OPTION(node_ports.origin, number(1, 65535, "The nodes' `origin.port`."));
  KR_OPTION(node_ports.tracker, number(1, 65535, "The nodes' `tracker.port`."));
  KR_OPTION(node_ports.build_index, number(1, 65535, "The nodes' `build_index.port`."));
  KR_OPTION(store.path, path("Data directory of the agent."));
  KR_OPTION(store.download_dir, path("Directory of downloads in progress. If empty, `download` in `store.path`."));
  KR_OPTION(store.cache_dir, path("Directory of cached blobs, on the same file system as `store.download_dir`. If empty, `cache` in `store.path`."));
  KR_OPTION(store.reserve, bytes(0, kAny, "Free space to leave on the cache disk, as a size or a percentage such as `20%`. Checked every two seconds. The least recently used blobs are evicted first; a blob that still does not fit is shared without being cached."));
  KR_OPTION(store.size, bytes(0, kAny, "Maximum total size of the agent's blobs, enforced by evicting the least recently used. With 0, only "
                                       "`store.reserve` applies.", "other programs write to the same disk"));
  KR_OPTION(store.download_cleanup.ttl, time(kSecond, kAny, "Idle time after which an unfinished download is deleted."));
  KR_OPTION(store.download_cleanup.interval, time(kSecond, kAny, "Interval between checks for idle downloads."));
  KR_OPTION(store.cache_cleanup.ttl, time(kSecond, kAny, "Time without a read after which a cached blob is evicted.", "the disk is small, or images are pulled again after weeks"));
  KR_OPTION(store.cache_cleanup.interval, time(kSecond, kAny, "Interval between checks for expired cached blobs."));
  KR_OPTION(peer_id_factory, choice({"addr_hash", "random"}, "Source of the peer ID: a hash of host and port, or a random value at each start."));
  const auto scheduler = [](auto& c) -> auto& { return c.scheduler; };
  add_scheduler(table, "scheduler.", scheduler);
  add_leecher(table, "scheduler.", scheduler);
  KR_OPTION(container_runtime.docker.docker_host, text("Docker's socket, for preloading."));
  KR_OPTION(container_runtime.docker.docker_version, text("Docker's API version, for preloading."));
  add_process(table);
  return table.take();
}

}  // namespace

const std::vector<Option<NodeConfig>>& node_options() {
  static const std::vector<Option<NodeConfig>> table = make_node_options();
  return table;
}

const std::vector<Option<AgentConfig>>& agent_options() {
  static const std::vector<Option<AgentConfig>> table = make_agent_options();
  return table;
}

}  // namespace kraken::config
