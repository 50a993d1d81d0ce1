#include "src/agent/names/tag_memory.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "src/agent/unix_age.h"
#include "src/base/file.h"
#include "src/base/log.h"
#include "src/base/number.h"

namespace kraken::agent {

using namespace std::chrono_literals;

namespace {

constexpr Duration kSaveEvery = 1min;  // of a tag that stays as it is
constexpr std::size_t kLineBytesMax = 1024;
constexpr std::size_t kUnsavedBytesMax = 1u << 20;
constexpr std::size_t kLinesAtLeast = 1000;  // of a file that is worth writing anew
constexpr std::size_t kSumDigits = 8;

Duration wall_now() { return std::chrono::duration_cast<Duration>(system_clock().wall().time_since_epoch()); }

std::string line_of(std::string_view tag, const std::optional<Digest>& digest, Duration age, TagTraits traits = {}) {
  const auto at = std::chrono::duration_cast<std::chrono::seconds>(wall_now() - age).count();
  std::string rest = fmt::format("{} {} {}", at, digest ? digest->str() : "-", tag);
  if (traits != TagTraits()) rest += " " + traits.str();
  return fmt::format("{:08x} {}\n", crc32(rest), rest);
}

/// What is in front of the next space; `text` goes on behind it.
std::string_view word(std::string_view& text) {
  const std::size_t end = std::min(text.find(' '), text.size());
  const std::string_view found = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return found;
}

}  // namespace

TagMemory::TagMemory(std::filesystem::path file, std::size_t tags_max)
    : file_(std::move(file)), tags_max_(std::max<std::size_t>(tags_max, 1)) {
  load();
}

void TagMemory::load() {
  auto text = file::read_all(file_, (2 * tags_max_ + kLinesAtLeast) * kLineBytesMax);
  if (!text) {
    if (text.error().code == Code::kNotFound) return;
    log::warn("agent.tags_unreadable", "file={} error=\"{}\" starting with an empty tag cache", file_.string(),
              text.error().detail);
    rewrite_ = true;
    return;
  }
  std::size_t damaged = 0;
  for (std::string_view rest = *text; !rest.empty();) {
    const std::size_t end = rest.find('\n');
    // Without its end the last line was cut short, and the next one would be written into it.
    if (end == std::string_view::npos || !take_line(rest.substr(0, end))) ++damaged;
    ++lines_;
    rest.remove_prefix(end == std::string_view::npos ? rest.size() : end + 1);
  }
  if (damaged > 0) {
    log::warn("agent.tags_damaged", "file={} lines={} damaged={} skipped the corrupt lines", file_.string(), lines_,
              damaged);
    rewrite_ = true;
  }
  drop_oldest();
}

bool TagMemory::take_line(std::string_view line) {
  const auto sum = parse_number<std::uint32_t>(line.substr(0, kSumDigits), 16);
  if (line.size() <= kSumDigits || line[kSumDigits] != ' ') return false;
  line.remove_prefix(kSumDigits + 1);
  if (!sum || *sum != crc32(line)) return false;
  const auto at = parse_number<std::int64_t>(word(line));
  const std::string_view digest_text = word(line);
  const auto tag = QualifiedTag::parse(word(line));
  if (!at || !tag) return false;
  if (digest_text == "-") {
    tags_.erase(tag->str());
    return true;
  }
  const auto digest = Digest::parse(digest_text);
  if (!digest) return false;
  const std::optional<Duration> age = age_of(*at);
  const MonotonicTime confirmed = monotonic_now() - age.value_or(Duration::zero());
  tags_[tag->str()] = {.digest = *digest,
                       .confirmed = confirmed,
                       .time_known = age.has_value(),
                       .saved = confirmed,
                       .traits = TagTraits::parse(line)};
  return true;
}

std::optional<RememberedTag> TagMemory::find(const QualifiedTag& tag) const {
  std::scoped_lock lock(mutex_);
  const auto found = tags_.find(tag.str());
  if (found == tags_.end()) return std::nullopt;
  const Entry& entry = found->second;
  return RememberedTag{entry.digest, entry.time_known ? std::optional(monotonic_now() - entry.confirmed) : std::nullopt,
                       entry.traits};
}

bool TagMemory::confirm(const QualifiedTag& tag, const Digest& digest, Duration age, TagTraits traits) {
  const std::string name = tag.str();
  const MonotonicTime confirmed = monotonic_now() - age;
  std::scoped_lock lock(mutex_);
  const auto [found, is_new] = tags_.try_emplace(name);
  Entry& entry = found->second;
  if (!is_new && entry.time_known && confirmed < entry.confirmed) return false;
  const bool changed = is_new || entry.digest != digest || entry.traits != traits || !entry.time_known ||
                       confirmed - entry.saved > kSaveEvery;
  entry = {.digest = digest,
           .confirmed = confirmed,
           .time_known = true,
           .saved = changed ? confirmed : entry.saved,
           .traits = traits};
  if (changed) unsaved_ += line_of(name, digest, age, traits);
  if (is_new) drop_oldest();
  return changed;
}

bool TagMemory::forget(const QualifiedTag& tag) {
  const std::string name = tag.str();
  std::scoped_lock lock(mutex_);
  if (tags_.erase(name) == 0) return false;
  unsaved_ += line_of(name, std::nullopt, Duration::zero());
  return true;
}

std::size_t TagMemory::size() const {
  std::scoped_lock lock(mutex_);
  return tags_.size();
}

/// A tenth more than must go, so that it is not done for each tag. (The file learns of it when it is written anew.)
void TagMemory::drop_oldest() {
  if (tags_.size() <= tags_max_) return;
  std::vector<std::pair<MonotonicTime, std::string>> oldest;
  oldest.reserve(tags_.size());
  for (const auto& [name, entry] : tags_) oldest.emplace_back(entry.confirmed, name);
  const std::size_t count = tags_.size() - tags_max_ + tags_max_ / 10;
  std::ranges::nth_element(oldest, oldest.begin() + static_cast<std::ptrdiff_t>(count));
  oldest.resize(count);
  for (const auto& [confirmed, name] : oldest) tags_.erase(name);
  rewrite_ = true;
}

std::string TagMemory::whole() const {
  std::string text;
  for (const auto& [name, entry] : tags_)
    // A time that is not known stays in the future, where it is not known to the next process either.
    text += line_of(name, entry.digest, entry.time_known ? monotonic_now() - entry.confirmed : -24h * 365 * 100,
                    entry.traits);
  return text;
}

void TagMemory::save() {
  std::scoped_lock file_lock(file_mutex_);
  std::string text;
  bool rewrite = false;
  {
    std::scoped_lock lock(mutex_);
    const auto added = static_cast<std::size_t>(std::ranges::count(unsaved_, '\n'));
    rewrite = rewrite_ || unsaved_.size() > kUnsavedBytesMax || lines_ + added > 2 * tags_.size() + kLinesAtLeast;
    text = rewrite ? whole() : std::exchange(unsaved_, {});
    unsaved_.clear();
    lines_ = rewrite ? tags_.size() : lines_ + added;
    rewrite_ = false;
  }
  if (text.empty() && !rewrite) return;
  const auto append = [&]() -> Result<> {
    KR_TRY(const UniqueFd fd, file::open(file_, O_WRONLY | O_CREAT, 0644));
    KR_TRY(const std::uint64_t bytes, file::size(fd.get()));
    return file::write_at(fd.get(), text, bytes);
  };
  const auto written = rewrite ? file::replace(file_, text) : append();
  if (written) return;
  log::warn("agent.tags_not_saved", "file={} error=\"{}\"", file_.string(), written.error().detail);
  std::scoped_lock lock(mutex_);
  rewrite_ = true;
}

void TagMemory::close() {
  {
    std::scoped_lock lock(mutex_);
    rewrite_ = true;
  }
  save();
}

}  // namespace kraken::agent
