#include "src/admin/retention.h"

#include <nlohmann/json.hpp>

namespace kraken::admin {
namespace {

using json = nlohmann::ordered_json;
using metadata::state::NamedTag;

std::string line(const json& said) { return said.dump(-1, ' ', false, json::error_handler_t::replace) + "\n"; }

struct Sum {
  std::uint64_t tags = 0;
  std::uint64_t manifests = 0;
  bool more = false;
};

/// One line each: the tag or the manifest, and the tags of its signatures.
std::string lines_of(const tasks::Going& going, Sum& sum) {
  const double pushed = std::chrono::duration<double>(going.age).count();
  const auto said = [&](const NamedTag* tag, const Digest& manifest) {
    json one{{"repository", going.repository.str()}};
    if (tag != nullptr) one["tag"] = tag->tag.str();
    one["manifest"] = manifest.str();
    one["pushed_s"] = pushed;
    if (going.pulled) one["pulled_s"] = std::chrono::duration<double>(*going.pulled).count();
    ++(tag != nullptr ? sum.tags : sum.manifests);
    return line(one);
  };
  std::string lines = said(going.tag ? &*going.tag : nullptr, going.manifest);
  for (const NamedTag& signature : going.signatures) lines += said(&signature, signature.row.digest);
  return lines;
}

net::Task<void> run_shard(http::Exchange& exchange, const tasks::Retention& retention, metadata::ShardId shard,
                          bool dry_run, Sum& sum) {
  KR_CO_TRY(const auto plan, co_await retention.plan(shard));
  sum.more = sum.more || plan.more;
  for (const tasks::Going& going : plan.going) {
    if (!dry_run) {
      KR_CO_TRY(const bool has_gone, co_await retention.remove(going));
      if (!has_gone) continue;
    }
    KR_CO_CHECK(co_await exchange.write(lines_of(going, sum)));
  }
  co_return Result<>{};
}

net::Task<void> run(http::Exchange& exchange, metadata::Client& metadata, const tasks::Retention& retention) {
  const std::string dry_run = exchange.request().query("dry_run").value_or("");
  if (dry_run != "true" && dry_run != "false")
    co_return fail(Code::kInvalidArgument, "dry_run must be true or false, not \"{:.20}\"", dry_run);
  if (const std::string off = retention.why_off(); !off.empty()) co_return fail(Code::kUnsupported, "{}", off);
  KR_CO_CHECK(co_await exchange.start(200, {{"Content-Type", "application/x-ndjson"}}, std::nullopt));
  Sum sum;
  for (std::uint32_t i = 0; i < metadata.shards().count(); ++i) {
    const auto done = co_await run_shard(exchange, retention, metadata.shards().at(i), dry_run == "true", sum);
    if (done) continue;
    KR_CO_CHECK(co_await exchange.write(line({{"error", done.error().detail}})));
    co_return co_await exchange.finish();
  }
  KR_CO_CHECK(co_await exchange.write(line({{"tags", sum.tags}, {"manifests", sum.manifests}, {"more", sum.more}})));
  co_return co_await exchange.finish();
}

}  // namespace

void add_retention_routes(http::Router& router, metadata::Client& metadata, tasks::Retention& retention) {
  router.add(http::Method::kPost, "/retention", http::Need::a_node(),
             [&](http::Exchange& exchange) { return run(exchange, metadata, retention); });
}

}  // namespace kraken::admin
