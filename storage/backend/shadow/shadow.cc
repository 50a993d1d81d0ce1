#include "storage/backend/shadow/shadow.h"

#include <re2/re2.h>

#include "src/base/log.h"
#include "src/net/deadline.h"
#include "storage/backend/text_download.h"

namespace kraken::backend {
namespace {

constexpr Duration kShadowMax = std::chrono::milliseconds(500);  // a read waits no longer for the shadow's answer
constexpr std::size_t kValueBytesMax = 256;                      // of tags and links, which are compared whole

constexpr std::string_view kRegistry = "docker/registry/v2/";

std::unexpected<Error> no_such(const std::string& key) {
  return fail(Code::kNotFound, "{} has no equivalent in the backend's plain key layout", key);
}

}  // namespace

Shadow::Side::Side(std::unique_ptr<Backend> backend, const Layout& layout)
    : backend_(std::move(backend)), is_plain_(!layout.has_links()) {
  const Layout without_root(is_plain_ ? Layout::Names::kPlain : Layout::Names::kDocker, "");
  const Digest any = Digest::of("");
  root_ = layout.blob("", any);
  root_.resize(root_.size() - without_root.blob("", any).size());
}

std::optional<std::string> Shadow::Side::key(const std::string& common) const {
  static const re2::RE2 blob("docker/registry/v2/blobs/sha256/[0-9a-f]{2}/([0-9a-f]{64})/data");
  static const re2::RE2 tag("docker/registry/v2/repositories/(.+)/_manifests/tags/(?:([^/]+)/current/link)?");
  if (!is_plain_ || !common.starts_with(kRegistry)) return root_ + common;
  std::string name;
  std::string of_tag;
  if (re2::RE2::FullMatch(common, blob, &name)) return root_ + name;
  if (re2::RE2::FullMatch(common, tag, &name, &of_tag)) return root_ + name + ":" + of_tag;
  return std::nullopt;
}

void Shadow::differs(const std::string& key) {
  differences_.add();
  log::info("backend.shadow_differs", "key={}", key);
}

net::Task<Object> Shadow::stat(std::string key) {
  const auto here = active_.key(key);
  const auto there = shadow_.key(key);
  if (!here) co_return no_such(key);
  auto object = co_await active_->stat(*here);
  if (!there || (!object && object.error().code != Code::kNotFound)) co_return object;
  const auto other = co_await net::with_deadline(kShadowMax, shadow_->stat(*there));
  const bool is_known = other || other.error().code == Code::kNotFound;
  const bool is_same = object.has_value() == other.has_value() && (!object || object->bytes == other->bytes);
  if (is_known && !is_same) differs(key);
  if (object && !(other && is_same && other->digest == object->digest)) object->digest.reset();
  co_return object;
}

/// A value is read from both and compared, a blob is left to stat().
net::Task<std::unique_ptr<Download>> Shadow::open_range(std::string key, std::uint64_t offset, std::uint64_t length) {
  const auto here = active_.key(key);
  if (!here) co_return no_such(key);
  co_return co_await active_->open_range(*here, offset, length);
}

net::Task<std::unique_ptr<Download>> Shadow::open(std::string key, std::uint64_t offset) {
  const auto here = active_.key(key);
  const auto there = shadow_.key(key);
  if (!here) co_return no_such(key);
  auto download = co_await active_->open(*here, offset);
  const bool is_missing = !download && download.error().code == Code::kNotFound;
  const bool is_value = download && (*download)->bytes.value_or(kValueBytesMax + 1) <= kValueBytesMax;
  if (!there || offset > 0 || !(is_missing || is_value)) co_return download;

  std::string value(kValueBytesMax, '\0');
  std::size_t used = 0;
  while (is_value && used < value.size()) {
    KR_CO_TRY(const std::size_t got, co_await (*download)->read(std::span(value).subspan(used)));
    if (got == 0) break;
    used += got;
  }
  value.resize(used);
  const auto other = co_await net::with_deadline(kShadowMax, shadow_->read_small(*there, kValueBytesMax));
  const bool has_none = !other && other.error().code == Code::kNotFound;
  const bool has_other = other ? *other != value : other.error().code == Code::kTooLarge;
  if (is_missing ? other || has_other : has_none || has_other) differs(key);
  if (is_missing) co_return download;
  co_return std::make_unique<TextDownload>(std::move(value));
}

net::Task<std::vector<std::string>> Shadow::list(std::string prefix, std::size_t limit) {
  const auto here = active_.key(prefix);
  if (!here) co_return std::vector<std::string>();
  KR_CO_TRY(auto keys, co_await active_->list(*here, limit));
  for (std::string& key : keys) key = active_.common(key);
  co_return keys;
}

net::Task<std::vector<std::string>> Shadow::names(std::string prefix, std::string after, std::size_t limit) {
  const auto here = active_.key(prefix);
  if (!here) co_return std::vector<std::string>();
  co_return co_await active_->names(*here, std::move(after), limit);
}

net::Task<void> Shadow::write(std::string key, File file) {
  for (const Side* side : {&active_, &shadow_}) {
    const auto there = side->key(key);
    if (!there) co_return fail(Code::kUnsupported, "{}: the backend's plain key layout cannot store this blob", key);
    // While a bucket is moved, one side has most of it already, with a proof.
    const auto known = co_await (*side)->stat(*there);
    if (known && known->bytes == file.bytes && known->digest == file.digest) continue;
    KR_CO_CHECK(co_await (*side)->write(*there, file));
  }
  co_return Result<>();
}

net::Task<void> Shadow::put(std::string key, std::string value) {
  for (const Side* side : {&active_, &shadow_})
    if (const auto there = side->key(key)) KR_CO_CHECK(co_await (*side)->put(*there, value));
  co_return Result<>();
}

/// Also from the shadow where the active one deletes nothing.
net::Task<void> Shadow::remove(std::string key) {
  Result<> out;
  for (const Side* side : {&active_, &shadow_}) {
    const auto there = side->key(key);
    if (!there) continue;
    auto removed = co_await (*side)->remove(*there);
    if (out) out = std::move(removed);
  }
  co_return out;
}

metrics::Counter& shadow_differences() {
  return metrics::counter("kraken_backend_shadow_differences_total",
                          "Reads for which the shadow backend differed from the active backend");
}

}  // namespace kraken::backend
