#include "src/node/preheat/routes.h"

#include <algorithm>

#include "http/request_info.h"
#include "http/rules.h"
#include "src/api/binder.h"
#include "src/api/teams.h"
#include "src/api/uber.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/base/time_text.h"
#include "src/net/deadline.h"
#include "src/node/preheat/coordinator.h"
#include "src/node/preheat/wakeups.h"
#include "src/registry/oci/container_image.h"
#include "src/registry/oci/image_blobs.h"

namespace kraken::preheat {

namespace {

using http::Exchange;
using http::RequestHead;
using nlohmann::json;

constexpr JsonLimits kNotificationLimits{.bytes = 4 << 20, .values = 100'000, .depth = 32};
constexpr std::int64_t kTimeoutSecondsMax = 24 * 3600;
constexpr std::size_t kIncludeBytesMax = 2048;  // the job must fit in a setting
constexpr int kCancelAttempts = 5;              // the coordinator updates the job too

bool may_see(const RequestHead& head, std::string_view repository) {
  return may(head, http::Verb::kPull, repository) || may(head, http::Verb::kPreheat, repository);
}

bool is_word(std::string_view text, std::string_view punctuation) {
  return text.size() <= 64 && std::ranges::all_of(text, [&](char c) {
           return std::isalnum(static_cast<unsigned char>(c)) != 0 || punctuation.contains(c);
         });
}

api::PreheatJob describe(const Job& job) {
  const Summary& summary = job.summary;
  return {.id = job.id,
          .image = job.image,
          .digest = job.digest,
          .platform = api::unless_empty(job.platform),
          .include = job.include,
          .by = api::unless_empty(job.by),
          .created = format_time(from_unix_seconds(job.created_ms / 1000), TimeForm::kRfc3339),
          .state = name(summary.state),
          .done = summary.done,
          .of = job.agent_count + 1,
          .failed = summary.failed,
          .done_bytes = summary.done_bytes,
          .total_bytes = summary.total_bytes == 0 ? std::nullopt : std::optional(summary.total_bytes),
          .failures = summary.failures,
          .warning = api::unless_empty(job.warning),
          .unpack = job.unpack,
          .missing = job.missing};
}

/// A digest is not looked up here, so that a notification never waits for its sender's registry.
net::Task<Digest> resolve(const Deps& deps, Repository repository, std::string suffix, std::string& warning) {
  if (suffix.starts_with('@')) {
    KR_CO_TRY(const auto name, DigestName::parse(suffix.substr(1)));
    if (const auto digest = name.sha256()) co_return *digest;
    co_return co_await deps.images.aliases->find(name);
  }
  KR_CO_TRY(const auto tag, TagName::parse(suffix.empty() ? "latest" : suffix.substr(1)));
  if (const auto refreshed = co_await refresh_tag(deps.importer, {repository, tag}); !refreshed)
    warning = "the tag may be out of date: " + refreshed.error().detail.substr(0, kErrorBytesMax);
  KR_CO_TRY(const auto manifest, co_await deps.images.store->manifest(content::Permit::for_preheat(repository), tag));
  co_return manifest.digest;
}

Result<> check_unpack(const api::PreheatRequest& request) {
  if (!request.unpack) return {};
  if (request.agents.empty()) return fail(Code::kInvalidArgument, "--unpack needs --agents, because nodes run nothing");
  if (!request.include.empty())
    return fail(Code::kInvalidArgument, "--unpack needs the whole image, so it cannot be used with --include");
  return {};
}

/// Of a notification.
struct PushEvent {
  std::string id;  // empty: one is generated
  std::string tag;
};

net::Task<Job> start_job(Service& service, const RequestHead& head, api::PreheatRequest request,
                         std::optional<PushEvent> event = std::nullopt) {
  request.image = without_pinned_tag(request.image);
  KR_CO_TRY(const auto repository, Repository::parse(request.image.substr(0, request.image.find_first_of(":@"))));
  const std::string reference =
      request.image.size() > repository.str().size() ? request.image.substr(repository.str().size() + 1) : "latest";
  if (service.deps.check_public) KR_CO_CHECK(co_await service.deps.check_public(repository, "manifests/" + reference));
  if (!may_see(head, repository.str()))
    co_return fail(Code::kDenied, "preheat requires pull permission on {}", repository);
  // It can evict other images from the agents' caches.
  if (!request.agents.empty() && !may(head, http::Verb::kPush, repository.str()) &&
      !may(head, http::Verb::kPreheat, repository.str()))
    co_return fail(Code::kDenied, "preheating agents requires push, preheat or admin permission on {}", repository);
  if (message_text(request.include).size() > kIncludeBytesMax ||
      std::ranges::any_of(request.include, &std::string::empty))
    co_return fail(Code::kInvalidArgument, "file patterns must not be empty, or exceed {} bytes in total",
                   kIncludeBytesMax);
  KR_CO_CHECK(check_unpack(request));
  const std::string& platform = request.platform;
  if (!is_word(platform, "/._") || !(platform.empty() || platform == registry::kAllPlatforms || platform.contains('/')))
    co_return fail(Code::kInvalidArgument, "invalid platform: expected OS/ARCH[/VARIANT] or all");
  if (request.timeout_seconds < 1 || request.timeout_seconds > kTimeoutSecondsMax)
    co_return fail(Code::kInvalidArgument, "the timeout must be from 1 to {} seconds", kTimeoutSecondsMax);
  Job job;
  KR_CO_TRY(const Digest digest,
            co_await resolve(service.deps, repository, request.image.substr(repository.str().size()), job.warning));
  const auto permit = content::Permit::for_preheat(repository);
  KR_CO_CHECK(service.deps.images.store->check(permit, digest));
  if (request.unpack && !event)  // the coordinator checks a notification's image
    KR_CO_CHECK(co_await registry::check_container_image(service.deps.images, permit, digest));
  KR_CO_TRY(auto selection, co_await service.fleet->select(std::move(request.agents)));
  if (head.audit) head.audit->note("image", request.image);

  if (event) job.id = event->id;
  job.image = request.image;
  job.repository = repository.str();
  job.digest = digest.str();
  job.platform = platform;
  job.by = http::actor_of(head);
  job.include = std::move(request.include);
  if (event && TagName::parse(event->tag)) job.tag = event->tag;
  job.unpack = request.unpack;
  job.set_open_patterns(std::move(selection.open_patterns));
  job.missing = std::move(selection.missing);
  job.timeout_seconds = request.timeout_seconds;
  co_return co_await service.jobs->create(std::move(job), std::move(selection.agents));
}

net::Task<api::PreheatJob> put_job(Service& service, const RequestHead& head, api::PreheatRequest request) {
  KR_CO_TRY(const Job job, co_await start_job(service, head, std::move(request)));
  co_return describe(job);
}

net::Task<api::PreheatJobs> list_jobs(Service& service, const RequestHead& head) {
  KR_CO_TRY(const auto jobs, co_await service.jobs->read());
  api::PreheatJobs visible;
  for (const Job& job : *jobs)
    if (may_see(head, job.repository)) visible.jobs.push_back(describe(job));
  co_return visible;
}

net::Task<Job> find_job(Service& service, const RequestHead& head, std::string id) {
  KR_CO_TRY(const auto jobs, co_await service.jobs->read());
  for (const Job& job : *jobs)
    if (job.id == id && may_see(head, job.repository)) co_return job;
  co_return fail(Code::kNotFound, "preheat job not found; see `kraken preheat ls`");
}

net::Task<api::PreheatJob> get_job(Service& service, const RequestHead& head, api::Preheat::Watch request) {
  KR_CO_TRY(Job job, co_await find_job(service, head, request.id));
  if (request.wait && job.is_active()) {
    KR_CO_CHECK(co_await service.jobs->wait_for_end(job.id, api::Preheat::kWaitMax));
    KR_CO_TRY(job, co_await find_job(service, head, request.id));
  }
  co_return describe(job);
}

net::Task<api::PreheatJob> cancel_job(Service& service, const RequestHead& head, api::ById request) {
  KR_CO_TRY(const Job job, co_await find_job(service, head, request.id));
  if (job.by != http::actor_of(head) && !may(head, http::Verb::kPreheat, job.repository))
    co_return fail(Code::kDenied, "only the user who started a job, or an administrator, may cancel it");
  KR_CO_CHECK(co_await service.cancel(job.id));
  co_return co_await get_job(service, head, {.id = request.id});
}

Work hand_out_work(Service& service, const RequestHead& head, Report report) {
  const auto may_pull = [&](const std::string& repository) { return may(head, http::Verb::kPull, repository); };
  return service.fleet->exchange(*service.jobs->local(), std::move(report), may_pull);
}

/// Ignores case, as Go does: senders differ. Null if it is missing.
const json& member(const json& object, std::string_view key) {
  static const json kMissing;
  if (!object.is_object()) return kMissing;
  for (auto item = object.begin(); item != object.end(); ++item)
    if (http::equal_ignoring_case(item.key(), key)) return *item;
  return kMissing;
}

std::string member_text(const json& object, std::string_view key) {
  const json& value = member(object, key);
  return value.is_string() ? value.get<std::string>() : "";
}

/// Distribution repeats a refused notification forever, so an event that can never succeed is logged and skipped.
net::Task<> take_notification(bool unpacks, Service& service, Exchange& exchange) {
  const RequestHead& head = exchange.request();
  KR_CO_TRY(const std::string body, co_await exchange.read_all(kNotificationLimits.bytes));
  const auto parsed = parse_json(body, kNotificationLimits);
  if (!parsed && parsed.error().code == Code::kTooLarge) co_return std::unexpected(parsed.error());
  if (!parsed) co_return fail(Code::kInvalidArgument, "decode body: {}", parsed.error().detail);
  const json& envelope = *parsed;
  if (!envelope.is_object()) co_return fail(Code::kInvalidArgument, "decode body: not a JSON object");
  std::vector<std::string> agents;
  if (!head.params.empty())
    for (const std::string_view selector : split(head.params.front(), ',')) agents.emplace_back(selector);
  if (!agents.empty() && agents.back().empty()) agents.pop_back();  // after a trailing comma
  KR_CO_CHECK(co_await service.fleet->select(agents));              // a wrong endpoint is the sender's to fix

  for (const json& event : member(envelope, "events")) {
    const json& target = member(event, "target");
    if (member_text(event, "action") != "push" || !Manifest::known(member_text(target, "mediaType"))) continue;
    const std::string id = member_text(event, "id");
    const api::PreheatRequest request{.image = member_text(target, "repository") + "@" + member_text(target, "digest"),
                                      .agents = agents,
                                      .unpack = unpacks};
    const PushEvent push{is_word(id, "-_") ? id : "", member_text(target, "tag")};
    const auto job = co_await start_job(service, head, request, push);
    if (job) continue;
    if (job.error().code != Code::kInvalidArgument && job.error().refused != Refused::kObject &&
        !job.error().is_withheld())
      co_return std::unexpected(job.error());
    log::warn("preheat.event_skipped", "error=\"{}\"", job.error().detail);
  }
  co_return co_await exchange.reply(200);
}

}  // namespace

Service::Service(Deps dependencies)
    : deps(std::move(dependencies)),
      jobs(std::make_unique<Jobs>(deps.metadata, deps.settings)),
      fleet(std::make_unique<Fleet>(*jobs, deps.agents, deps.nodes, deps.silence)),
      coordinator(std::make_unique<Coordinator>(*jobs, *fleet, deps)),
      wakeups(std::make_unique<Wakeups>(*jobs, *fleet, deps)) {}

Service::~Service() = default;
bool Service::has_work() const { return fleet->has_work(); }

net::Task<std::vector<jobs::Record>> Service::records() {
  const auto current = co_await net::with_deadline(std::chrono::seconds(2), jobs->read());
  const Jobs::List all = current.value_or(jobs->local());
  std::vector<jobs::Record> records;
  for (const Job& job : *all) {
    const Summary& summary = job.summary;
    const auto failure = summary.failures.begin();
    records.push_back({.id = job.id,
                       .kind = "preheat",
                       .subject = job.image,
                       .by = job.by,
                       .state = summary.state,
                       .started_ms = job.created_ms,
                       .phase = "targets",
                       .done = summary.done,
                       .total = job.agent_count + 1,
                       .counts = {{"bytes", summary.done_bytes}, {"failed", summary.failed}},
                       .error = summary.failures.empty() ? "" : failure->first + ": " + failure->second});
  }
  co_return records;
}

net::Task<> Service::cancel(std::string id) {
  for (int attempt = 1;; ++attempt) {
    KR_CO_TRY(const auto all, co_await jobs->read());
    const auto found = std::ranges::find(*all, id, &Job::id);
    if (found == all->end() || !found->is_active()) co_return Result<>();
    Job job = *found;
    job.summary.state = State::kCancelled;
    const auto updated = co_await jobs->update(std::move(job));
    if (updated || updated.error().code != Code::kConflict || attempt == kCancelAttempts) co_return updated;
  }
}

void add_routes(http::Router& router, Service& service) {
  const api::Binder serve(router, std::ref(service));
  serve(api::kPreheat.list, list_jobs);
  serve(api::kPreheat.start, put_job);
  serve(api::kPreheat.get, get_job);
  serve(api::kPreheat.cancel, cancel_job);
  serve(api::kPreheat.notify, std::bind_front(take_notification, false));
  serve(api::kPreheat.notify_agents, std::bind_front(take_notification, false));
  serve(api::kPreheat.notify_unpack, std::bind_front(take_notification, true));
  for (const api::Route& route : {api::kPreheat.health, api::kPreheat.unpack_health})
    serve(route, [](Service&, Exchange& exchange) { return exchange.reply(200); });
  serve(api::kPreheat.node_agents, [](Service& own) { return own.fleet->local_agents(); });
  serve(api::kPreheat.node_progress,
        [](Service& own, const api::ById& job) { return own.fleet->local_progress(job.id); });
  serve(api::kPreheat.node_news, [](Service& own, const api::ById& job) {
    own.fleet->add_news(job.id);
    return Result<>();
  });
  serve(api::kTracker.preheat_work, hand_out_work);
}

}  // namespace kraken::preheat
