#include "src/agent/names/referrers.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "src/agent/unix_age.h"
#include "src/base/file.h"
#include "src/base/json_fields.h"
#include "src/base/log.h"
#include "src/base/number.h"

namespace kraken::agent {

namespace {

constexpr std::size_t kListBytesMax = 8u << 20;
constexpr std::size_t kListChecksumDigits = 8;

struct ReferrersIndex {
  struct Entry {
    DigestName digest = Digest();
    std::uint64_t size = 0;
    std::string media_type{}, artifact_type{};
    RawJson annotations{};
    void fields(this auto& s, auto each) {
      KR_REQUIRED(digest) KR_NULLABLE(size, annotations) each("mediaType", s.media_type, Presence::kNullable);
      each("artifactType", s.artifact_type, Presence::kNullable);
    }
  };
  std::vector<Entry> manifests{};
  void fields(this auto& s, auto each) { KR_REQUIRED(manifests) }
};

Result<std::vector<registry::Referrer>> parse(const std::string& json) {
  auto index = parse_message<ReferrersIndex>(json);
  if (!index) return fail(Code::kProtocol, "referrers: the response is not an image index: {}", index.error().detail);
  std::vector<registry::Referrer> listed;
  for (ReferrersIndex::Entry& entry : index->manifests) {
    registry::Referrer one{.digest = entry.digest.key(),
                           .media_type = std::move(entry.media_type),
                           .size = entry.size,
                           .artifact_type = std::move(entry.artifact_type),
                           .annotations = std::move(entry.annotations.text)};
    if (entry.digest.is_sha512()) one.pushed_as = entry.digest;
    listed.push_back(std::move(one));
  }
  return listed;
}

/// `serial` names the temporary file, since two writers may keep the same list at once.
void keep(const std::filesystem::path& path, const std::string& json, std::size_t serial) {
  const std::string rest = fmt::format("{}\n{}", unix_seconds(), json);
  const std::string content = fmt::format("{:08x} {}", crc32(rest), rest);
  const std::filesystem::path next = fmt::format("{}.{}", path.string(), serial);
  const auto write = [&]() -> Result<> {
    KR_CHECK(file::make_folders(path.parent_path()));
    KR_TRY(const UniqueFd fd, file::open(next, O_WRONLY | O_CREAT | O_TRUNC));
    KR_CHECK(file::write_at(fd.get(), content, 0));
    std::error_code ec;
    std::filesystem::rename(next, path, ec);
    return ec ? fail_errno(ec.value(), fmt::format("rename {}", next.string())) : Result<>();
  };
  if (const auto written = write(); !written) {
    ::unlink(next.c_str());
    log::debug("agent.referrers_not_kept", "file={} error=\"{}\"", path.string(), written.error().detail);
  }
}

void drop_oldest(const std::filesystem::path& folder, std::size_t files_max) {
  std::vector<std::pair<std::filesystem::file_time_type, std::filesystem::path>> files;
  std::error_code ec;
  for (std::filesystem::directory_iterator at(folder, ec), last; !ec && at != last; at.increment(ec))
    files.emplace_back(at->last_write_time(ec), at->path());
  if (files.size() <= files_max) return;
  std::ranges::sort(files);
  files.resize(files.size() - files_max);
  for (const auto& [time, path] : files) std::filesystem::remove(path, ec);
}

}  // namespace

Referrers::Referrers(Cluster& cluster, net::FilePool& pool, std::filesystem::path folder, std::size_t files_max)
    : cluster_(cluster), pool_(pool), folder_(std::move(folder)), files_max_(files_max) {}

net::Task<registry::ReferrersPage> Referrers::list(Repository repository, DigestName subject,
                                                   std::optional<DigestName> after) {
  const std::string name =
      Digest::of(fmt::format("{} {} {}", repository, subject.str(), after ? after->str() : "")).hex();
  registry::ReferrersPage page;
  auto said = co_await cluster_.referrers(repository, subject, after);
  if (said) {
    KR_CO_TRY(page.referrers, parse(said->json));
    page.more = said->more;
    page.stale = said->stale;
    if (said->stale) co_return page;
    // The job may outlive this object.
    pool_.post([path = folder_ / name, json = std::move(said->json), serial = ++written_, files_max = files_max_] {
      keep(path, json, serial);
      if (serial % 256 == 0) drop_oldest(path.parent_path(), files_max);
    });
    co_return page;
  }
  if (said.error().code != Code::kUnavailable) co_return std::unexpected(std::move(said).error());
  auto known = co_await pool_.run([this, &name] { return kept(name); });
  if (!known)
    co_return fail(Code::kUnavailable, "referrers of {}: {}, and this agent has no cached list", subject.str(),
                   said.error().detail);
  KR_CO_TRY(page.referrers, parse(known->json));
  page.stale = registry::Staleness{.age = known->age, .remembered = true};
  co_return page;
}

Result<Referrers::Kept> Referrers::kept(const std::string& name) const {
  KR_TRY(const std::string content, file::read_all(folder_ / name, kListBytesMax));
  const std::size_t end = content.find('\n');
  const std::string_view header = std::string_view(content).substr(0, end);
  const auto sum = parse_number<std::uint32_t>(header.substr(0, kListChecksumDigits), 16);
  const auto seconds = parse_number<std::int64_t>(header.substr(std::min(kListChecksumDigits + 1, header.size())));
  if (end == std::string::npos || !seconds || sum != crc32(std::string_view(content).substr(kListChecksumDigits + 1)))
    return fail(Code::kCorrupt, "{}: checksum mismatch", name);
  return Kept{.json = content.substr(end + 1), .age = age_of(*seconds)};
}

}  // namespace kraken::agent
