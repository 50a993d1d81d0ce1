#include "storage/backend/sql/sql.h"

#include <thread>

#include "src/net/event.h"
#include "storage/backend/sql/sql_table.h"
#include "storage/backend/text_download.h"

namespace kraken::backend {
namespace {

using namespace std::chrono_literals;

constexpr Duration kQueryTimeout = 30s;
constexpr int kTransactionTriesMax = 5;  // while other transactions are in the way
constexpr auto kPause = 20ms;

Result<sql_table::Tag> tag_of(const std::string& key) {
  const std::size_t colon = key.find(':');
  if (colon == std::string::npos) return fail(Code::kUnsupported, "{}: the sql backend stores only tags", key);
  return sql_table::Tag{.repository = key.substr(0, colon), .name = key.substr(colon + 1)};
}

/// For what has nothing to say but that it is done.
Result<std::vector<std::string>> nothing_of(Result<> done) {
  if (!done) return std::unexpected(std::move(done).error());
  return std::vector<std::string>();
}

bool is_lost(const Error& error) { return error.code == Code::kClosed || error.code == Code::kOutcomeUnknown; }

}  // namespace

/// Shared by who asks and the thread that answers, since either may leave first.
struct Sql::Job {
  explicit Job(Work to_do) : work(std::move(to_do)) {}
  const Work work;
  Answer answer;
  net::Event done;
};

net::Task<std::vector<std::string>> Sql::ask(Work work) {
  const auto job = std::make_shared<Job>(std::move(work));
  const std::uint64_t seen = job->done.version();
  const bool is_taken = threads_.post([this, job] {
    if (job.use_count() == 1) return;
    job->answer = answer(job->work);
    job->done.notify();
  });
  if (!is_taken) co_return fail(Code::kOverloaded, "too many queries are queued for the database");
  KR_CO_CHECK(co_await job->done.wait(seen, kQueryTimeout));
  co_return std::move(job->answer);
}

net::Task<void> Sql::change(Work work) {
  const auto changed = co_await ask(std::move(work));
  if (!changed) co_return std::unexpected(of_change(changed.error()));
  co_return Result<>();
}

Sql::Answer Sql::answer(const Work& work) {
  const auto patiently = [&work](SqlClient& client) {
    Answer tried = work(client);
    for (int tries = 1; tries < kTransactionTriesMax && !tried && tried.error().code == Code::kConflict; ++tries) {
      std::this_thread::sleep_for(kPause * tries);
      tried = work(client);
    }
    if (!tried && tried.error().code == Code::kConflict) tried.error().code = Code::kUnavailable;
    return tried;
  };
  KR_TRY(auto client, connection());
  Answer first = patiently(*client);
  if (!first && (is_lost(first.error()) || client->is_read_only)) {
    // The server was restarted or replaced, so the idle connections are stale too.
    client.reset();
    {
      const std::scoped_lock lock(mutex_);
      idle_.clear();
    }
    auto fresh = open_();
    Answer second = fresh ? patiently(**fresh) : std::unexpected(fresh.error());
    // Where nobody can tell any more, the first try may have been carried out.
    if (!second && first.error().code == Code::kOutcomeUnknown) return first;
    first = std::move(second);
    if (fresh && (first || !is_lost(first.error()))) client = *std::move(fresh);
  }
  if (client && !client->is_read_only) {
    const std::scoped_lock lock(mutex_);
    idle_.push_back(std::move(client));
  }
  return first;
}

Result<std::unique_ptr<SqlClient>> Sql::connection() {
  {
    const std::scoped_lock lock(mutex_);
    if (!idle_.empty()) {
      auto client = std::move(idle_.back());
      idle_.pop_back();
      return client;
    }
  }
  return open_();
}

net::Task<std::string> Sql::value(std::string key) {
  KR_CO_TRY(const sql_table::Tag tag, tag_of(key));
  Work read = [tag](SqlClient& client) -> Answer {
    KR_TRY(std::string value, sql_table::read(client, tag));
    return std::vector{std::move(value)};
  };
  KR_CO_TRY(auto found, co_await ask(std::move(read)));
  co_return std::move(found.front());
}

net::Task<Object> Sql::stat(std::string key) {
  KR_CO_TRY(const std::string found, co_await value(std::move(key)));
  co_return Object{.bytes = found.size(), .digest = std::nullopt};
}

net::Task<std::unique_ptr<Download>> Sql::open(std::string key, std::uint64_t offset) {
  KR_CO_TRY(std::string found, co_await value(std::move(key)));
  if (offset > found.size())
    co_return fail(Code::kClosed, "the value ended {} bytes before the offset", offset - found.size());
  co_return std::make_unique<TextDownload>(found.substr(offset));
}

net::Task<std::vector<std::string>> Sql::list(std::string prefix, std::size_t limit) {
  return ask([prefix, limit](SqlClient& client) { return sql_table::keys(client, prefix, limit); });
}

net::Task<std::vector<std::string>> Sql::names(std::string prefix, std::string after, std::size_t limit) {
  return ask([prefix, after, limit](SqlClient& client) {
    if (!prefix.ends_with(':')) return sql_table::repositories(client, prefix, after, limit);
    return sql_table::tags(client, prefix.substr(0, prefix.size() - 1), after, limit);
  });
}

net::Task<void> Sql::write(std::string key, File) {
  co_return fail(Code::kUnsupported, "{}: the sql backend cannot store blobs", key);
}

net::Task<void> Sql::put(std::string key, std::string value) {
  KR_CO_TRY(const sql_table::Tag tag, tag_of(key));
  Work write = [tag, value](SqlClient& client) { return nothing_of(sql_table::write(client, tag, value)); };
  co_return co_await change(std::move(write));
}

net::Task<void> Sql::remove(std::string key) {
  KR_CO_TRY(const sql_table::Tag tag, tag_of(key));
  Work remove = [tag](SqlClient& client) { return nothing_of(sql_table::remove(client, tag)); };
  co_return co_await change(std::move(remove));
}

}  // namespace kraken::backend
