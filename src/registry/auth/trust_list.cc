#include "src/registry/auth/trust_list.h"

#include <nlohmann/json.hpp>

#include "src/core/digest.h"

namespace kraken::access {
namespace {

void add_bucket(net::Revocations& all, const net::Revocations& bucket) {
  all.keys.insert(bucket.keys.begin(), bucket.keys.end());
  all.names.insert(bucket.names.begin(), bucket.names.end());
}

}  // namespace

TrustList::TrustList(TrustUpdate all)
    : text_(all.encode()), version_(Digest::of(text_).hex()), nodes_(std::move(all.nodes)) {
  const auto bucket_of = [this](const std::string& name) -> auto& {
    return buckets_[Digest::of(name).prefix() % kBuckets];
  };
  for (const auto& key : all.revocations.keys) bucket_of(key).keys.insert(key);
  for (const auto& name : all.revocations.names) bucket_of(name.first).names.insert(name);
  for (const net::Revocations& bucket : buckets_)
    checksums_ += Digest::of(TrustUpdate{bucket, {}}.encode()).raw().substr(0, kChecksumBytes);
}

Result<std::string> TrustList::changes_for(std::string_view checksums, std::size_t entries_max) const {
  if (checksums.size() != checksums_.size())
    return fail(Code::kInvalidArgument, "expected {} bytes of checksums", checksums_.size());
  net::Revocations changed;
  std::vector<std::size_t> buckets;
  std::size_t i = 0;
  for (; i < kBuckets && changed.keys.size() + changed.names.size() < entries_max; ++i) {
    if (checksums.substr(i * kChecksumBytes, kChecksumBytes) == checksums_.substr(i * kChecksumBytes, kChecksumBytes))
      continue;
    buckets.push_back(i);
    add_bucket(changed, buckets_[i]);
  }
  auto body = nlohmann::json::parse(TrustUpdate{changed, nodes_}.encode());
  body.update({{"buckets", buckets}, {"more", i < kBuckets}});
  return body.dump();
}

Result<TrustList::Merged> TrustList::merge(std::string_view changes) const try {
  KR_TRY(TrustUpdate all, TrustUpdate::decode(changes));
  const auto body = nlohmann::json::parse(changes);
  const auto replaced = body.at("buckets").get<std::set<std::size_t>>();
  for (std::size_t i = 0; i < kBuckets; ++i)
    if (!replaced.contains(i)) add_bucket(all.revocations, buckets_[i]);
  return Merged{std::move(all), body.at("more").get<bool>()};
} catch (const nlohmann::json::exception&) {
  return fail(Code::kInvalidArgument, "malformed changes of the revocation list");
}

}  // namespace kraken::access
