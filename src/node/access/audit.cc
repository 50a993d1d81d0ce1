#include "src/node/access/audit.h"

#include <fcntl.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "http/url.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/node/access/decision.h"

namespace kraken::access {
namespace {

using nlohmann::ordered_json;

constexpr unsigned kOwnerAndGroup = 0640;
constexpr std::size_t kFieldBytesMax = 1024;  // longer than any valid name or path

std::string_view clipped(std::string_view text) { return text.substr(0, kFieldBytesMax); }

/// Query parameters name the objects of administrative commands, mounts and pushes by digest. All are logged,
/// or padding could hide one.
ordered_json parameters_of(const http::RequestHead& head) {
  nlohmann::json parameters;
  for (const auto& [name, value] : http::parse_query(head.query_string)) parameters[name].push_back(clipped(value));
  return parameters;
}

}  // namespace

class Audit::Entry final : public http::AuditEntry {
 public:
  Entry(Audit& audit, config::Access::Audit settings, ordered_json fields)
      : audit_(audit), settings_(std::move(settings)), fields_(std::move(fields)) {}

  void note(const std::string& field, std::string_view value) override { fields_[field] = clipped(value); }

  net::Task<void> begin() override {
    if (!settings_.required) co_return Result<>{};
    const auto written = co_await write("intent", 0, true);
    if (!written) co_return fail(Code::kUnavailable, "cannot write the required audit log: {}", written.error().detail);
    co_return Result<>{};
  }

  /// Never fails: the change has happened, and the client must learn that.
  net::Task<void> finish(int status, const http::Headers& headers) override {
    if (const std::string_view digest = headers.first("Docker-Content-Digest"); !digest.empty()) note("digest", digest);
    const auto written = co_await write("result", status, false);
    if (!written) log::error("access.audit_lost", "error=\"{}\"", written.error().detail);
    co_return Result<>{};
  }

 private:
  net::Task<void> write(const char* phase, int status, bool syncs) {
    fields_["phase"] = phase;
    fields_["answer"] = status;
    return audit_.pool_.run([this, syncs] {
      auto outcome = audit_.append(settings_.file,
                                   fields_.dump(-1, ' ', true, ordered_json::error_handler_t::replace) + "\n", syncs);
      audit_.report(outcome);
      return outcome;
    });
  }

  Audit& audit_;
  const config::Access::Audit settings_;
  ordered_json fields_;
};

std::shared_ptr<http::AuditEntry> Audit::entry(config::Access::Audit settings, const http::Operation& operation,
                                               const Caller& caller, const Source& source) {
  const auto& head = http::RequestHead::of(operation);
  ordered_json fields{
      {"time", std::chrono::duration_cast<std::chrono::milliseconds>(system_clock().wall().time_since_epoch()).count()},
      {"node", node_},
      {"request", head.trace_id},
      {"who", caller.name()},
      {"by", caller.proof},
      {"from", clipped(source.address)},
      {"method", clipped(head.method_name)},
      {"path", clipped(head.path)}};
  if (const auto groups = Subject::parse(caller.subject).groups; !groups.empty()) fields["groups"] = groups;
  if (!source.agent.empty()) fields["via"] = source.agent;
  if (!caller.tried.empty()) fields["tried"] = caller.tried;
  if (const http::Need& need = head.route.need; need.who == http::Need::Who::kRight) {
    fields["verb"] = name_of(need.verb);
    fields["repository"] = clipped(head.repository);
  }
  // The query of a failed login may contain the password.
  if (!head.query_string.empty() && caller.failure.empty()) fields["parameters"] = parameters_of(head);
  return std::make_shared<Entry>(*this, std::move(settings), std::move(fields));
}

net::Task<void> Audit::add_pulls(config::Access::Audit settings, std::span<const TimedPull> pulls) {
  if (settings.file.empty() || !settings.pulls) co_return Result<>();
  auto write = [this, path = std::move(settings.file), pulls = std::vector(pulls.begin(), pulls.end())] {
    std::string lines;
    for (const auto& [pull, time] : pulls) {
      const RequestInfo& request = pull.request;
      ordered_json fields{{"time", time.time_since_epoch() / std::chrono::milliseconds(1)},
                          {"node", node_},
                          {"request", request.id},
                          {"who", request.subject},
                          {"from", request.address},
                          {"verb", "pull"},
                          {"repository", pull.repository.str()},
                          {"digest", pull.digest.str()},
                          {"phase", "pull"}};
      if (pull.tag) fields["tag"] = pull.tag->str();
      if (!request.agent.empty()) fields["host"] = request.agent;
      lines += fields.dump(-1, ' ', true, ordered_json::error_handler_t::replace) + "\n";
    }
    auto outcome = append(path, std::move(lines), false);
    report(outcome);
    if (!outcome) log::error("access.audit_lost", "pulls={} error=\"{}\"", pulls.size(), outcome.error().detail);
    return outcome;
  };
  co_return co_await pool_.run(std::move(write));
}

Result<> Audit::append(const std::string& path, std::string line, bool syncs) {
  KR_TRY(const UniqueFd fd, file::open(path, O_WRONLY | O_APPEND | O_CREAT, kOwnerAndGroup));
  {
    const std::scoped_lock lock(writing_);
    if (is_torn_) line.insert(0, "\n");
    const ssize_t written = ::write(fd.get(), line.data(), line.size());
    if (written < 0) return fail_errno(errno, path);
    is_torn_ = written != std::ssize(line);
    if (is_torn_) return fail(Code::kDiskFull, "{}: short write of an audit record", path);
  }
  if (syncs && ::fdatasync(fd.get()) != 0 && errno != EINVAL) return fail_errno(errno, path);  // EINVAL: a pipe
  return {};
}

Result<> check_audit_file(const std::string& path) {
  if (path.empty()) return {};
  std::error_code ec;
  const auto status = std::filesystem::status(path, ec);
  if (std::filesystem::is_directory(status)) return fail_errno(EISDIR, path);
  const bool is_new = !std::filesystem::exists(std::filesystem::symlink_status(path, ec));
  const auto target = is_new ? std::filesystem::absolute(path, ec).parent_path() : std::filesystem::path(path);
  if (::access(target.c_str(), W_OK) != 0) return fail_errno(errno, path);
  if (std::filesystem::is_character_file(status)) {
    KR_TRY(const UniqueFd device, file::open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY));
    if (::write(device.get(), "", 0) < 0) return fail_errno(errno, path);
  }
  const auto space = file::disk_space(target);
  if (space && space->total_bytes > 0 && space->available_bytes == 0) return fail_errno(ENOSPC, path);
  return {};
}

void Audit::probe(const std::string& path) { report(check_audit_file(path)); }

void Audit::report(const Result<>& outcome) {
  const std::scoped_lock lock(mutex_);
  problem_ = outcome ? "" : outcome.error().detail;
}

std::string Audit::problem() const {
  const std::scoped_lock lock(mutex_);
  return problem_;
}

}  // namespace kraken::access
