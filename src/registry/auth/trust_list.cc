#include "src/registry/auth/trust_list.h"

#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/core/digest.h"

namespace kraken {

KR_MESSAGES(access::TrustUpdate)

}  // namespace kraken

namespace kraken::access {
namespace {

static_assert(api::kTracker.trust_changes.limits.body_bytes == TrustList::kBuckets * TrustList::kChecksumBytes);

struct TrustChanges {
  TrustUpdate update{};  // the whole content of those buckets
  std::set<std::size_t> buckets{};
  bool more = false;
  void fields(this auto& s, auto each) {
    s.update.fields(each);
    KR_REQUIRED(buckets, more)
  }
};

void add_bucket(net::Revocations& all, const net::Revocations& bucket) {
  all.keys.insert(bucket.keys.begin(), bucket.keys.end());
  all.names.insert(bucket.names.begin(), bucket.names.end());
}

}  // namespace

TrustList::TrustList(TrustUpdate all)
    : text_(message_text(all)), version_(Digest::of(text_).hex()), nodes_(std::move(all.nodes)) {
  const auto bucket_of = [this](const std::string& name) -> auto& {
    return buckets_[Digest::of(name).prefix() % kBuckets];
  };
  for (const auto& key : all.revocations.keys) bucket_of(key).keys.insert(key);
  for (const auto& name : all.revocations.names) bucket_of(name.first).names.insert(name);
  for (const net::Revocations& bucket : buckets_)
    checksums_ += Digest::of(message_text(TrustUpdate{bucket, {}})).raw().substr(0, kChecksumBytes);
}

Result<std::string> TrustList::changes_for(std::string_view checksums, std::size_t entries_max) const {
  if (checksums.size() != checksums_.size())
    return fail(Code::kInvalidArgument, "expected {} bytes of checksums", checksums_.size());
  TrustChanges changes{.update = {{}, nodes_}};
  net::Revocations& changed = changes.update.revocations;
  std::size_t i = 0;
  for (; i < kBuckets && changed.keys.size() + changed.names.size() < entries_max; ++i) {
    if (checksums.substr(i * kChecksumBytes, kChecksumBytes) == checksums_.substr(i * kChecksumBytes, kChecksumBytes))
      continue;
    changes.buckets.insert(i);
    add_bucket(changed, buckets_[i]);
  }
  changes.more = i < kBuckets;
  return message_text(changes);
}

Result<TrustList::Merged> TrustList::merge(std::string_view text) const {
  KR_TRY(TrustChanges changes, parse_message<TrustChanges>(text));
  for (std::size_t i = 0; i < kBuckets; ++i)
    if (!changes.buckets.contains(i)) add_bucket(changes.update.revocations, buckets_[i]);
  return Merged{std::move(changes.update), changes.more};
}

}  // namespace kraken::access
