#include "consensus/group/wire/log_ends.h"

#include "src/base/codec.h"

namespace kraken::group {

// What was acknowledged in a term was durable, and equal to the log of that term's leader, who never cuts it. Only the leader of a later term
// may, and the log knows that term then.
bool has_forgotten(const LogEnd& log, const LogEnd& acknowledged) {
  return log.shard == acknowledged.shard && log.replica == acknowledged.replica && log.term <= acknowledged.term && log.last < acknowledged.last;
}

std::string encode(const std::vector<LogEnd>& ends) {
  Writer out;
  for (const LogEnd& end : ends) out.u16(end.shard.value()).u64(raft::raw(end.replica)).u64(raft::raw(end.term)).u64(raft::raw(end.last));
  return std::move(out).take();
}

Result<std::vector<LogEnd>> decode_log_ends(std::string_view payload) {
  constexpr std::size_t kBytes = 2 + 3 * 8;
  if (payload.size() % kBytes != 0) return fail(Code::kProtocol, "log ends: invalid length of {} bytes", payload.size());
  std::vector<LogEnd> ends;
  ends.reserve(payload.size() / kBytes);
  for (Reader in(payload); !in.empty();) {
    LogEnd& end = ends.emplace_back();
    end.shard = ShardId{in.u16()};
    end.replica = raft::ReplicaId{in.u64()};
    end.term = raft::Term{in.u64()};
    end.last = raft::Index{in.u64()};
  }
  return ends;
}

}  // namespace kraken::group
