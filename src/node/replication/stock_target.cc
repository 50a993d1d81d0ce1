#include "src/node/replication/stock_target.h"

#include <algorithm>

#include "src/api/uber.h"
#include "src/net/parallel.h"

namespace kraken::replication {
namespace {

constexpr std::size_t kSentBlobsAtOnce = 4;
constexpr int kAttachmentDepthMax = 4;  // signatures of signatures
constexpr std::size_t kIndexResponseBytesMax = 64 << 10;

}  // namespace

net::Task<std::optional<Digest>> StockTarget::find(Repository repository, std::string reference) {
  // Without a tag there is nothing to lack.
  if (const auto digest = Digest::parse(reference); digest) co_return *digest;
  const std::string name = fmt::format("{}:{}", repository, reference);
  auto request = to_stock(api::request_for(api::kBuildIndex.get_tag, {{"tag", name}}));
  request.headers.set(std::string(kClusterHeader),
                      content_.metadata().here().cluster);  // else it counts as a pull there
  auto answer = co_await server_.ask_well(std::move(request), "");
  if (!answer && answer.error().code == Code::kNotFound) co_return std::nullopt;
  if (!answer) co_return std::unexpected(std::move(answer).error());
  if (const std::string cluster(answer->headers.first(kClusterHeader)); is_cluster_id(cluster))
    remote_.learn_cluster(cluster);
  KR_CO_TRY(const std::string text, co_await answer->read_all(kIndexResponseBytesMax));
  co_return Digest::parse(text);
}

net::Task<std::unique_ptr<backend::Download>> StockTarget::open(Repository repository, DigestName name,
                                                                std::uint64_t offset) {
  const auto digest = name.sha256();
  if (!digest) co_return fail(Code::kNotFound, "Uber Kraken does not support SHA-512 digests");
  KR_CO_TRY(auto at, co_await origin());
  co_return co_await origins_.open(std::move(at), repository.str(), *digest, offset);
}

net::Task<net::HostPort> StockTarget::origin() {
  KR_CO_TRY(auto answer, co_await server_.ask_well(to_stock(api::Request(api::kBuildIndex.origin)), ""));
  KR_CO_TRY(const std::string text, co_await answer.read_all(kIndexResponseBytesMax));
  co_return net::parse_host_port(text);
}

net::Task<void> StockTarget::send(Value value) {
  if (!value.tag || !value.manifest) co_return Result<>();
  KR_CO_TRY(auto at, co_await origin());
  co_return co_await send_tag(std::move(value), std::move(at), 0);
}

net::Task<void> StockTarget::send_tag(Value value, net::HostPort origin, int depth) {
  if (depth > kAttachmentDepthMax) co_return Result<>();
  const std::string name = value.str();
  KR_CO_TRY(const auto there, co_await find(value.repository, value.tag->str()));
  if (there == value.manifest) co_return Result<>();
  KR_CO_TRY(const auto reached, co_await content_.reach(value.repository, *value.manifest));
  std::vector<net::Task<void>> blobs;
  for (const Digest& digest : reached) blobs.push_back(origins_.send(origin, name, digest));
  const auto sent = co_await net::parallel(std::move(blobs), kSentBlobsAtOnce);
  for (const auto& one : sent) KR_CO_CHECK(Result<>(one));

  KR_CO_TRY(const auto attached, co_await content_.attached(value.repository, *value.manifest));
  for (const Value& one : attached)
    if (one.tag && one.tag != value.tag) KR_CO_CHECK(co_await send_tag(one, origin, depth + 1));

  auto put = to_stock(api::request_for(api::kBuildIndex.put_tag,
                                       {{"tag", name}, {"digest", value.manifest->str()}, {"replicate", "true"}}));
  put.headers.set(std::string(kClusterHeader), content_.metadata().here().cluster);
  if (value.version) put.headers.set(std::string(kTagVersionHeader), value.version->str());
  KR_CO_TRY(auto answer, co_await server_.ask_well(std::move(put), ""));
  KR_CO_CHECK(co_await answer.read_all(kIndexResponseBytesMax));
  KR_CO_TRY(const auto stands, co_await find(value.repository, value.tag->str()));
  const bool may_be_later = !remote_.cluster().empty();  // it compared the versions
  if (stands == value.manifest || may_be_later) co_return Result<>();
  co_return fail(Code::kConflict, "the remote kept tag {} at {}: Uber Kraken never overwrites a tag", name,
                 stands ? stands->str() : "none");
}

net::Task<bool> StockTarget::send_blob(std::string name, Digest digest, net::HostPort asked) {
  KR_CO_TRY(const auto own, co_await origin());
  const auto is_asked = [&](const net::HostPort& one) { return one.host == asked.host && one.port == asked.port; };
  if (!is_asked(own)) {
    KR_CO_TRY(const auto all, co_await origins_.locations(own, digest));
    if (std::ranges::none_of(all, is_asked)) co_return false;
  }
  KR_CO_CHECK(co_await origins_.send(std::move(asked), std::move(name), digest));
  co_return true;
}

}  // namespace kraken::replication
