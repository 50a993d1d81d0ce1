#include "src/node/teams/quotas.h"

#include "src/core/repository_pattern.h"
#include "src/node/metadata/client_ask.h"
#include "src/node/teams/stored.h"

namespace kraken::teams {
namespace {

constexpr Duration kFreshFor = std::chrono::seconds(2);
/// The other nodes are asked for their open uploads once this node's hold this part of the quota.
constexpr std::uint64_t kOpenFraction = 16;

}  // namespace

std::string default_team(std::string_view repository) {
  return std::string(repository.substr(0, repository.find('/'))) + (repository.contains('/') ? "/**" : "");
}

class Quotas::Meter final : public blobs::UploadMeter {
 public:
  Meter(Quotas& owner, UploadId upload, Repository repository, std::string subject)
      : id(upload),
        usage{.name = repository.str(), .subject = std::move(subject), .uploads = 1},
        owner_(owner),
        repository_(std::move(repository)),
        quotas_(owner.matching(usage.name)) {
    const std::scoped_lock lock(owner_.mutex_);
    owner_.meters_.insert(this);
  }

  ~Meter() override {
    const std::scoped_lock lock(owner_.mutex_);
    end();
  }

  net::Task<> grow(std::uint64_t bytes, std::string_view last) override {
    if (is_cancelled) co_return fail(Code::kDenied, "an administrator has cancelled the upload");
    if (!starts_document_ && !last.empty()) starts_document_ = starts_document(last);
    if (bytes > usage.upload_bytes) {
      const std::scoped_lock lock(owner_.mutex_);
      for (const QuotaPtr& quota : quotas_) quota->bytes.open_here += bytes - usage.upload_bytes;
      usage.upload_bytes = bytes;
    }
    if (quotas_.empty() || bytes == 0) co_return Result<>();
    const bool is_document = starts_document_.value_or(true) && usage.upload_bytes <= kDocumentBytesMax;
    if (!is_document && !is_admitted_) KR_CO_CHECK(co_await owner_.check_room(quotas_, repository_));
    is_admitted_ = !is_document;
    co_return co_await owner_.check(
        quotas_, [=](const TeamBytes& team) { return check_unreferenced(team, bytes, is_document); });
  }

  void stored() override {
    owner_.activity_.add({.name = usage.name, .subject = usage.subject, .pushed_bytes = usage.upload_bytes});
    const std::scoped_lock lock(owner_.mutex_);
    for (const QuotaPtr& quota : quotas_) {
      quota->bytes.unreferenced += usage.upload_bytes;
      quota->uploaded += usage.upload_bytes;
    }
    end();
  }

  const UploadId id;
  Usage usage;
  std::atomic<bool> is_cancelled = false;

 private:
  void end() {
    if (owner_.meters_.erase(this) == 0) return;
    for (const QuotaPtr& quota : quotas_) quota->bytes.open_here -= usage.upload_bytes;
  }

  Quotas& owner_;
  const Repository repository_;
  const std::vector<QuotaPtr> quotas_;
  std::optional<bool> starts_document_;
  bool is_admitted_ = false;  // as a layer
};

void Quotas::set(const Limits& limits) {
  const std::scoped_lock lock(mutex_);
  std::map<std::string, QuotaPtr> known;
  for (const auto& [id, quota] : std::exchange(quotas_, {})) known[quota->bytes.pattern] = quota;
  patterns_ = {};
  for (const auto& [pattern, limit] : limits) {
    QuotaPtr& quota = quotas_[patterns_.add(pattern)];
    quota = known.contains(pattern) ? known[pattern] : std::make_shared<Quota>(TeamBytes{pattern});
    quota->bytes.limit = limit;
  }
}

Quotas::Limits Quotas::limits() const {
  const std::scoped_lock lock(mutex_);
  Limits all;
  for (const auto& [id, quota] : quotas_) all[quota->bytes.pattern] = quota->bytes.limit;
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
  for (const QuotaPtr& quota : matching(repository)) teams.insert(quota->bytes.pattern);
  return teams;
}

Result<> Quotas::check_now(const std::vector<QuotaPtr>& quotas, const Check& check) const {
  const std::scoped_lock lock(mutex_);
  for (const QuotaPtr& quota : quotas) KR_CHECK(check(quota->bytes));
  return {};
}

net::Task<> Quotas::check(std::vector<QuotaPtr> quotas, Check check) {
  Result<> checked;
  for (const auto read : {metadata::Read::kLocal, metadata::Read::kLinearizable}) {
    for (const QuotaPtr& quota : quotas) {
      std::unique_lock lock(mutex_);
      if (read == metadata::Read::kLocal ? system_clock().monotonic() < quota->fresh_until
                                         : check(quota->bytes).has_value())
        continue;
      lock.unlock();
      // If a shard is unavailable, the last sums stand.
      std::ignore = co_await measuring_.run({quota->bytes.pattern, read}, measure(quota, read));
    }
    checked = check_now(quotas, check);
    if (checked) break;
  }
  co_return checked;
}

net::Task<> Quotas::measure(QuotaPtr quota, metadata::Read read) {
  std::unique_lock lock(mutex_);
  const Quota before = *quota;
  lock.unlock();
  const std::string& pattern = before.bytes.pattern;
  // In this order, a manifest that commits in between is counted twice rather than not at all.
  const auto garbage = co_await garbage_in(metadata_, pattern, read);
  const auto repositories = co_await stored_in(metadata_, pattern, read);
  Result<std::vector<Usage>> uploads;
  if (uploads_elsewhere_ && before.bytes.open_here > before.bytes.limit / kOpenFraction)
    uploads = co_await uploads_elsewhere_();
  KR_CO_TRY(const auto parsed, RepositoryPattern::parse(pattern));

  lock.lock();
  TeamBytes& team = quota->bytes;
  if (repositories || repositories.error().code != Code::kCancelled)
    quota->fresh_until = system_clock().monotonic() + kFreshFor;
  team.open_elsewhere = 0;
  for (const Usage& one : uploads.value_or(std::vector<Usage>()))
    if (parsed.matches(std::string_view(one.name))) team.open_elsewhere += one.upload_bytes;
  if (garbage) {
    team.unreferenced = quota->uploaded - before.uploaded;
    team.unreferenced_blobs = garbage->blobs;
    for (const auto& [repository, bytes] : garbage->bytes) team.unreferenced += bytes;
  }
  KR_CO_CHECK(repositories);
  team.stored = quota->committed - before.committed;
  for (const Usage& one : *repositories) team.stored += one.stored_bytes;
  co_return Result<>();
}

net::Task<metadata::state::SharesAnswer> Quotas::allowance_of(Repository repository) {
  const metadata::ShardId shard = metadata_.shards().of(repository);
  co_return co_await ask(metadata_, shard, metadata::state::GetShares{std::move(repository)},
                         metadata::Read::kLinearizable);
}

net::Task<> Quotas::check_room(std::vector<QuotaPtr> quotas, Repository repository) {
  const Result<> within = co_await check(quotas, [](const TeamBytes& team) { return check_stored(team); });
  if (within) co_return within;
  KR_CO_TRY(const auto allowance, co_await allowance_of(std::move(repository)));
  co_return check_now(quotas, [&](const TeamBytes& team) { return check_stored(team, allowance.open_bytes); });
}

net::Task<> Quotas::admit_upload(Repository repository) {
  const std::vector<QuotaPtr> quotas = matching(repository.str());
  if (quotas.empty()) co_return Result<>();
  KR_CO_CHECK(co_await check_room(quotas, std::move(repository)));
  co_return co_await check(quotas, [](const TeamBytes& team) { return check_unreferenced(team, 0, false); });
}

net::Task<> Quotas::admit_body(Repository repository, std::uint64_t bytes) {
  const std::vector<QuotaPtr> quotas = matching(repository.str());
  const bool is_document = bytes <= kDocumentBytesMax;
  if (!is_document) KR_CO_CHECK(co_await check_room(quotas, std::move(repository)));
  co_return co_await check(quotas, [=](const TeamBytes& team) { return check_unreferenced(team, bytes, is_document); });
}

std::shared_ptr<void> Quotas::reserve(std::vector<QuotaPtr> quotas, std::uint64_t bytes, const Check& check) {
  const std::scoped_lock lock(mutex_);
  if (!std::ranges::all_of(quotas, [&](const QuotaPtr& quota) { return check(quota->bytes).has_value(); }))
    return nullptr;
  for (const QuotaPtr& quota : quotas) quota->bytes.committing += bytes;
  return {this, [quotas = std::move(quotas), bytes](Quotas* self) {
            const std::scoped_lock ending(self->mutex_);
            for (const QuotaPtr& quota : quotas) {
              quota->bytes.committing -= bytes;
              quota->bytes.stored += bytes;  // if the commit has failed, the next measurement corrects it
              quota->committed += bytes;
            }
          }};
}

net::Task<Quotas::Admitted> Quotas::admit(catalog::Addition addition) {
  using enum metadata::state::Admission;
  if (addition.bytes == 0) co_return Admitted();
  const std::vector<QuotaPtr> quotas = matching(addition.repository.str());
  const Check is_within = [](const TeamBytes& team) { return check_stored(team); };
  std::ignore = co_await check(quotas, is_within);
  if (auto reservation = reserve(quotas, addition.bytes, is_within))
    co_return Admitted{addition.is_part ? kPart : kWithin, std::move(reservation)};

  KR_CO_TRY(const auto allowance, co_await allowance_of(addition.repository));
  const Check completes = [&](const TeamBytes& team) { return check_stored(team, allowance.open_bytes); };
  if (auto reservation = reserve(quotas, addition.bytes, completes))
    co_return Admitted{addition.is_part ? kPart : kUnrecorded, std::move(reservation)};

  const bool is_exempt = (addition.is_attachment || (addition.is_index && allowance.open_bytes > 0)) &&
                         allowance.excess_bytes + addition.bytes <= kExcessBytesMax;
  if (!is_exempt) KR_CO_CHECK(check_now(quotas, completes));
  co_return Admitted{kExcess, reserve(quotas, addition.bytes, [](const TeamBytes&) { return Result<>(); })};
}

std::shared_ptr<blobs::UploadMeter> Quotas::meter(UploadId id, const Repository& repository, std::string subject) {
  return std::make_shared<Meter>(*this, id, repository, std::move(subject));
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
