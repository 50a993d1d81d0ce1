#include "src/teams/quotas.h"

#include "src/base/human.h"
#include "src/teams/stored.h"

namespace kraken::teams {
namespace {

constexpr Duration kFreshFor = std::chrono::seconds(2);
constexpr std::uint64_t kAllowanceFactor = 2;  // a failed push of the quota's size leaves room for another
constexpr std::size_t kUnreferencedMax = 200'000;

std::string size_text(std::uint64_t bytes) { return human_bytes(static_cast<double>(bytes)); }

}  // namespace

std::string default_team(std::string_view repository) {
  return std::string(repository.substr(0, repository.find('/'))) + (repository.contains('/') ? "/**" : "");
}

class Quotas::Meter final : public blobs::UploadMeter {
 public:
  Meter(Quotas& owner, UploadId upload, Usage initial)
      : id(upload), usage(std::move(initial)), owner_(owner), quotas_(owner.matching(usage.name)) {
    const std::scoped_lock lock(owner_.mutex_);
    owner_.meters_.insert(this);
  }

  ~Meter() override {
    const std::scoped_lock lock(owner_.mutex_);
    end();
  }

  net::Task<> grow(std::uint64_t bytes) override {
    if (is_cancelled) co_return fail(Code::kDenied, "an administrator has cancelled the upload");
    if (bytes <= usage.upload_bytes) co_return Result<>();
    {
      const std::scoped_lock lock(owner_.mutex_);
      for (const QuotaPtr& quota : quotas_) quota->pending += bytes - usage.upload_bytes;
      usage.upload_bytes = bytes;
    }
    for (const QuotaPtr& quota : quotas_) {
      if (owner_.check_pending(*quota, bytes)) continue;
      KR_CO_CHECK(co_await owner_.settling_.run(quota->pattern, owner_.settle(quota)));
      KR_CO_CHECK(owner_.check_pending(*quota, bytes));
    }
    co_return Result<>();
  }

  void stored(const Digest& digest) override {
    owner_.activity_.add({.name = usage.name, .subject = usage.subject, .pushed_bytes = usage.upload_bytes});
    const std::scoped_lock lock(owner_.mutex_);
    for (const QuotaPtr& quota : quotas_)
      if (quota->unreferenced.emplace(digest, usage.upload_bytes).second) quota->pending += usage.upload_bytes;
    end();
  }

  const UploadId id;
  Usage usage;
  std::atomic<bool> is_cancelled = false;

 private:
  void end() {
    if (owner_.meters_.erase(this) == 0) return;
    for (const QuotaPtr& quota : quotas_) quota->pending -= usage.upload_bytes;
  }

  Quotas& owner_;
  const std::vector<QuotaPtr> quotas_;
};

void Quotas::set(const Limits& limits) {
  const std::scoped_lock lock(mutex_);
  std::map<std::string, QuotaPtr> known;
  for (const auto& [id, quota] : std::exchange(quotas_, {})) known[quota->pattern] = quota;
  patterns_ = {};
  for (const auto& [pattern, limit] : limits) {
    QuotaPtr& quota = quotas_[patterns_.add(pattern)];
    quota = known.contains(pattern) ? known[pattern] : std::make_shared<Quota>(pattern);
    quota->limit = limit;
  }
}

Quotas::Limits Quotas::limits() const {
  const std::scoped_lock lock(mutex_);
  Limits all;
  for (const auto& [id, quota] : quotas_) all[quota->pattern] = quota->limit;
  return all;
}

std::vector<Quotas::QuotaPtr> Quotas::matching(std::string_view repository) const {
  const std::scoped_lock lock(mutex_);
  std::vector<QuotaPtr> found;
  for (const auto id : patterns_.matches(repository)) found.push_back(quotas_.at(id));
  return found;
}

std::set<std::string> Quotas::teams_of(std::string_view repository) const {
  std::set<std::string> teams{default_team(repository)};
  for (const QuotaPtr& quota : matching(repository)) teams.insert(quota->pattern);
  return teams;
}

Result<> Quotas::check_stored(const Quota& quota) const {
  const std::scoped_lock lock(mutex_);
  if (quota.stored < quota.limit) return {};
  return fail(Code::kDenied,
              "quota exceeded: {} stores {}, and its limit is {}; delete images, or have the quota raised",
              quota.pattern, size_text(quota.stored), size_text(quota.limit));
}

Result<> Quotas::check_pending(const Quota& quota, std::uint64_t blob_bytes) const {
  const std::scoped_lock lock(mutex_);
  if (blob_bytes > quota.limit)
    return fail(Code::kDenied, "quota exceeded: the blob has at least {}; {} stores {}, and its limit is {}",
                size_text(blob_bytes), quota.pattern, size_text(quota.stored), size_text(quota.limit));
  if (quota.pending / kAllowanceFactor <= quota.limit && quota.unreferenced.size() < kUnreferencedMax) return {};
  return fail(Code::kDenied,
              "quota exceeded: unfinished pushes to {} hold {} with {} stored blobs (limits: {} and {}); finish them, "
              "or have an administrator run `kraken gc free`",
              quota.pattern, size_text(quota.pending), quota.unreferenced.size(),
              size_text(kAllowanceFactor * quota.limit), kUnreferencedMax);
}

net::Task<> Quotas::admit(std::string repository) {
  const std::vector<QuotaPtr> quotas = matching(repository);
  for (const QuotaPtr& quota : quotas) {
    // If another shard is unavailable, the last sum stands.
    std::ignore = co_await measuring_.run(quota->pattern, measure(quota, metadata::Read::kLocal));
    if (check_stored(*quota)) continue;
    std::ignore = co_await measuring_.run(quota->pattern,
                                          measure(quota, metadata::Read::kLinearizable));  // a delete counts at once
    KR_CO_CHECK(check_stored(*quota));
  }
  co_return Result<>();
}

net::Task<> Quotas::measure(QuotaPtr quota, metadata::Read read) {
  {
    const std::scoped_lock lock(mutex_);
    if (read == metadata::Read::kLocal && system_clock().monotonic() < quota->fresh_until) co_return Result<>();
  }
  const auto repositories = co_await stored_in(metadata_, quota->pattern, read);
  const std::scoped_lock lock(mutex_);
  if (repositories || repositories.error().code != Code::kCancelled)
    quota->fresh_until = system_clock().monotonic() + kFreshFor;
  KR_CO_CHECK(repositories);
  quota->stored = 0;
  for (const Usage& one : *repositories) quota->stored += one.stored_bytes;
  co_return Result<>();
}

void Quotas::note_referenced(const Repository& repository, const std::vector<Digest>& blobs) {
  for (const QuotaPtr& quota : matching(repository.str())) {
    const std::scoped_lock lock(mutex_);
    for (const Digest& blob : blobs)
      if (const auto upload = quota->unreferenced.extract(blob)) quota->pending -= upload.mapped();
  }
}

net::Task<> Quotas::settle(QuotaPtr quota) {
  std::map<Digest, std::uint64_t> blobs;
  {
    const std::scoped_lock lock(mutex_);
    blobs = quota->unreferenced;
  }
  for (const auto& [digest, bytes] : blobs) {
    KR_CO_TRY(const auto needs, co_await metadata_.get_needs(digest));
    const std::scoped_lock lock(mutex_);
    const bool is_unreferenced = needs.refs.empty() && needs.row && needs.row->readable();
    if (!is_unreferenced && quota->unreferenced.erase(digest) > 0) quota->pending -= bytes;
  }
  co_return Result<>();
}

net::Task<> Quotas::settle_all() {
  std::vector<QuotaPtr> all;
  {
    const std::scoped_lock lock(mutex_);
    for (const auto& [id, quota] : quotas_) all.push_back(quota);
  }
  for (const QuotaPtr& quota : all) KR_CO_CHECK(co_await settle(quota));
  co_return Result<>();
}

std::shared_ptr<blobs::UploadMeter> Quotas::meter(UploadId id, const Repository& repository, std::string subject) {
  return std::make_shared<Meter>(*this, id,
                                 Usage{.name = repository.str(), .subject = std::move(subject), .uploads = 1});
}

std::vector<Usage> Quotas::open_uploads() const {
  const std::scoped_lock lock(mutex_);
  std::vector<Usage> all;
  for (const Meter* meter : meters_) all.push_back(meter->usage);
  return all;
}

std::vector<UploadId> Quotas::cancel(const std::string& subject) {
  const std::scoped_lock lock(mutex_);
  std::vector<UploadId> ids;
  for (Meter* meter : meters_) {
    if (meter->usage.subject != subject) continue;
    meter->is_cancelled = true;
    ids.push_back(meter->id);
  }
  return ids;
}

}  // namespace kraken::teams
