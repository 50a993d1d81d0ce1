#pragma once
// A port on which another node writes a setting between a caller's read and its write.

#include <string>

#include "src/node/metadata/client.h"
#include "tests/unit/src/node/metadata/fake_port.h"

namespace kraken::metadata::test {

class MeddlingPort final : public Port {
 public:
  explicit MeddlingPort(state::Observer* observer = nullptr) : fake({}, observer) {}

  /// Writes the setting before each of the next `times` proposals.
  void meddle(std::string name, std::string text, int times = 1) {
    other_ = state::codec::encode_message(state::PutSetting{std::move(name), std::move(text), {}});
    times_ = times;
  }

  net::Task<std::string> propose(ShardId shard, std::string command, Duration deadline) override {
    if (times_-- > 0) KR_CO_CHECK(fake.propose_now(kSystemShard, other_));
    co_return co_await fake.propose(shard, std::move(command), deadline);
  }
  net::Task<std::string> query(ShardId shard, std::string query, Read read, Duration deadline) override {
    return fake.query(shard, std::move(query), read, deadline);
  }

  FakePort fake;

 private:
  std::string other_;
  int times_ = 0;
};

}  // namespace kraken::metadata::test
