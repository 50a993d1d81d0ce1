#include "src/node/jobs/routes.h"

#include <algorithm>

#include "http/request_info.h"
#include "src/api/admin.h"
#include "src/api/binder.h"
#include "src/net/deadline.h"

namespace kraken::jobs {
namespace {

using http::Exchange;

/// A client that can resume gets an empty line at once, and then whenever there is no output.
net::Task<> stream(Exchange& exchange, Runner& runner, Run& run, std::uint64_t from, bool can_resume) {
  KR_CO_CHECK(co_await exchange.start(200, {{"Content-Type", "application/x-ndjson"}}, std::nullopt));
  for (Output output{.lines = {}, .next = from};;) {
    if (output.skipped > 0 && !can_resume) co_return fail(Code::kDeadlineExceeded, "the client reads too slowly");
    if (output.skipped > 0) output.lines.insert(0, fmt::format("{{\"skipped_lines\":{}}}\n", output.skipped));
    if (output.lines.empty() && can_resume) output.lines = "\n";
    if (!output.lines.empty()) KR_CO_CHECK(co_await exchange.write(output.lines));
    if (output.is_last) co_return co_await exchange.finish();
    KR_CO_TRY(output, co_await net::on(runner.executor(), run.read(output.next)));
  }
}

Result<> check_access(const http::RequestHead& head, const Record& record) {
  const auto administers = std::bind_front(http::may, std::cref(head), http::Verb::kAdmin);
  const bool has_repositories = !record.subject.empty() && (record.kind == kRepositoryRemoval ||
                                                            record.kind == kFreeing || record.kind == kRetention);
  if (has_repositories ? administers(record.subject) : head.route.ports.has(api::kAdminPort) && administers("**"))
    return {};
  return fail(Code::kDenied, "this job requires admin permission on the cluster, and the admin port");
}

net::Task<> get_output(Deps deps, Exchange& exchange, api::Jobs::Resume request) {
  Runner& runner = deps.runner;
  KR_CO_TRY(const auto run, co_await net::on(runner.executor(), runner.find(request.id)));
  KR_CO_CHECK(check_access(exchange.request(), run->record));
  co_return co_await stream(exchange, runner, *run, request.from, true);
}

net::Task<std::vector<Record>> all_records(Deps deps) {
  KR_CO_TRY(auto records, co_await net::on(deps.runner.executor(), deps.runner.list()));
  KR_CO_TRY(const auto others, co_await deps.cluster_jobs.records());
  records.append_range(others);
  std::ranges::sort(records, std::greater(), &Record::started_ms);
  co_return records;
}

net::Task<Listing> list_jobs(Deps deps) {
  Listing listing;
  KR_CO_TRY(listing.jobs, co_await all_records(deps));
  take_old(listing.jobs);
  KR_CO_TRY(listing.schedules, co_await net::on(deps.runner.executor(), deps.scheduler.status()));
  co_return listing;
}

net::Task<Record> get_job(Deps deps, const http::RequestHead& head, api::ById request) {
  KR_CO_TRY(const auto records, co_await all_records(deps));
  const auto found = std::ranges::find(records, request.id, &Record::id);
  if (found == records.end()) co_return fail(Code::kNotFound, "job not found; see `kraken job ls`");
  KR_CO_CHECK(check_access(head, *found));
  co_return *found;
}

net::Task<Record> cancel_job(Deps deps, const http::RequestHead& head, api::ById request) {
  KR_CO_TRY(const Record record, co_await get_job(deps, head, request));
  if (record.node.empty()) {
    KR_CO_CHECK(co_await deps.cluster_jobs.cancel(record.id));
  } else if (record.is_active() || record.state == State::kFail) {  // a silent node may still be running it
    KR_CO_CHECK(co_await net::on(deps.runner.executor(), deps.runner.cancel(record.id)));
  }
  co_return co_await get_job(deps, head, request);
}

}  // namespace

net::Task<> serve(Exchange& exchange, Runner& runner, Record record, Job job) {
  const auto id = exchange.request().query("job");
  if (id && (id->size() != 16 || id->find_first_not_of("0123456789abcdef") != std::string::npos))
    co_return fail(Code::kInvalidArgument, "job must be 16 lowercase hexadecimal digits");
  record.id = id.value_or("");
  record.by = http::actor_of(exchange.request());
  KR_CO_TRY(const auto run,
            co_await net::on(runner.executor(), runner.submit(std::move(record), std::move(job), true)));
  const auto streamed = co_await stream(exchange, runner, *run, 0, id.has_value());
  if (!streamed && !id) std::ignore = co_await net::on(runner.executor(), runner.cancel(run->record.id));
  co_return streamed;
}

void add_routes(http::Router& router, Deps deps) {
  const api::Binder serve(router, deps);
  serve(api::kJobs.list, list_jobs);
  serve(api::kJobs.get, get_job);
  serve(api::kJobs.cancel, cancel_job);
  serve(api::kJobs.output, get_output);
}

}  // namespace kraken::jobs
