#include "src/jobs/routes.h"

#include <algorithm>

#include "config/values.h"
#include "http/request_info.h"
#include "src/net/deadline.h"

namespace kraken::jobs {
namespace {

using http::Exchange;

net::Task<> respond(Exchange& exchange, const std::string& body) {
  return exchange.reply(200, {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}}, body + "\n");
}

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

Result<> check_access(const Exchange& exchange, Deps deps, const Record& record) {
  const auto administers = std::bind_front(http::may, std::cref(exchange.request()), http::Verb::kAdmin);
  if (record.kind == kRepositoryRemoval ? administers(record.subject) : deps.is_admin_port && administers("**"))
    return {};
  return fail(Code::kDenied, "this job requires admin permission on the cluster, and the admin port");
}

net::Task<> get_output(Exchange& exchange, Deps deps) {
  Runner& runner = deps.runner;
  KR_CO_TRY(const std::uint64_t from, config::parse_integer(exchange.request().query("from").value_or("0")));
  KR_CO_TRY(const auto run, co_await net::on(runner.executor(), runner.find(exchange.param(0))));
  KR_CO_CHECK(check_access(exchange, deps, run->record));
  co_return co_await stream(exchange, runner, *run, from, true);
}

net::Task<std::vector<Record>> all_records(Deps deps) {
  KR_CO_TRY(auto records, co_await net::on(deps.runner.executor(), deps.runner.list()));
  KR_CO_TRY(const auto others, co_await deps.cluster_jobs.records());
  records.insert(records.end(), others.begin(), others.end());
  std::ranges::sort(records, std::greater(), &Record::started_ms);
  co_return records;
}

net::Task<> list_jobs(Exchange& exchange, Deps deps) {
  Listing listing;
  KR_CO_TRY(listing.jobs, co_await all_records(deps));
  take_old(listing.jobs);
  KR_CO_TRY(listing.schedules, co_await net::on(deps.runner.executor(), deps.scheduler.status()));
  co_return co_await respond(exchange, encode(listing));
}

net::Task<Record> find_record(const Exchange& exchange, Deps deps) {
  KR_CO_TRY(const auto records, co_await all_records(deps));
  const auto found = std::ranges::find(records, exchange.param(0), &Record::id);
  if (found == records.end()) co_return fail(Code::kNotFound, "job not found; see `kraken job ls`");
  KR_CO_CHECK(check_access(exchange, deps, *found));
  co_return *found;
}

net::Task<> get_job(Exchange& exchange, Deps deps) {
  KR_CO_TRY(const Record record, co_await find_record(exchange, deps));
  co_return co_await respond(exchange, encode(record));
}

net::Task<> cancel_job(Exchange& exchange, Deps deps) {
  KR_CO_TRY(const Record record, co_await find_record(exchange, deps));
  if (record.node.empty()) {
    KR_CO_CHECK(co_await deps.cluster_jobs.cancel(record.id));
  } else if (record.is_active() || record.state == State::kFail) {  // a silent node may still be running it
    KR_CO_CHECK(co_await net::on(deps.runner.executor(), deps.runner.cancel(record.id)));
  }
  co_return co_await get_job(exchange, deps);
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

Result<bool> dry_run_of(const http::RequestHead& head, const char* fallback) {
  const std::string text = head.query("dry_run").value_or(fallback);
  if (text != "true" && text != "false")
    return fail(Code::kInvalidArgument, "dry_run must be true or false, not \"{:.20}\"", text);
  return text == "true";
}

void add_routes(http::Router& router, Deps deps) {
  router.add(http::Method::kGet, "/jobs", http::Need::a_node(),
             [deps](Exchange& exchange) { return list_jobs(exchange, deps); });
  add_single_job_routes(router, deps);
}

void add_single_job_routes(http::Router& router, Deps deps) {
  router.add(http::Method::kGet, "/jobs/<id>", http::Need::a_team_admin(),
             [deps](Exchange& exchange) { return get_job(exchange, deps); });
  router.add(http::Method::kDelete, "/jobs/<id>", http::Need::a_team_admin(),
             [deps](Exchange& exchange) { return cancel_job(exchange, deps); });
  router.add(http::Method::kGet, "/jobs/<id>/output", http::Need::a_team_admin(),
             [deps](Exchange& exchange) { return get_output(exchange, deps); });
}

}  // namespace kraken::jobs
