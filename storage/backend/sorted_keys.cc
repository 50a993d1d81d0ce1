#include "storage/backend/sorted_keys.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "storage/backend/listing_bounds.h"

namespace kraken::backend {
namespace {

std::uint64_t bytes_of_keys(const std::vector<std::string>& keys) {
  std::uint64_t bytes = 0;
  for (const std::string& key : keys) bytes += key.size();
  return bytes;
}

}  // namespace

net::Task<std::vector<std::string>> list_keys(AskPage ask, std::string prefix, std::size_t limit) {
  std::vector<std::string> keys;
  std::string next;
  for (ListingBounds bounds;;) {
    KR_CO_TRY(KeyPage page, co_await ask({.prefix = prefix, .next = next, .limit = limit - keys.size()}));
    std::erase_if(page.keys, [&](const std::string& key) { return !key.starts_with(prefix); });
    KR_CO_CHECK(bounds.add_page(page.keys.size(), bytes_of_keys(page.keys), prefix));
    for (std::string& key : page.keys)
      if (keys.size() < limit) keys.push_back(std::move(key));
    next = std::move(page.next);  // a page may be empty, and others follow
    if (next.empty() || keys.size() == limit) co_return keys;
  }
}

net::Task<void> list_key_sizes(AskPage ask, std::string prefix, Backend::EachSize each) {
  std::string next;
  for (ListingBounds bounds(ListingBounds::Limits{.items = 1'000'000'000});;) {
    KR_CO_TRY(KeyPage page, co_await ask({.prefix = prefix, .next = next, .limit = SIZE_MAX}));
    if (page.sizes.size() != page.keys.size()) co_return Result<>();
    KR_CO_CHECK(bounds.add_page(page.keys.size(), 0, prefix));  // no key is kept
    for (std::size_t i = 0; i < page.keys.size(); ++i) each(page.keys[i], page.sizes[i]);
    if (page.next.empty()) co_return Result<>();
    if (std::exchange(next, page.next) == page.next)
      co_return fail(Code::kProtocol, "the list {} does not end: a page leads to itself", prefix);
  }
}

/// In whole keys a name is followed by a slash: v1-a comes before v1. So what is missing of a page's names can only be
/// some that its last name begins with.
net::Task<std::vector<std::string>> list_names(AskPage ask, std::string prefix, std::string after, std::size_t limit) {
  std::set<std::string> found;
  std::string last;  // in the service's order, with its slash
  std::string next;
  for (ListingBounds bounds;;) {
    KeysAsked asked{.prefix = prefix, .wants_folders = true, .next = next, .limit = limit + 1};
    if (!after.empty()) asked.after = prefix + after;
    KR_CO_TRY(KeyPage page, co_await ask(std::move(asked)));
    std::ranges::move(page.folders, std::back_inserter(page.keys));
    const std::size_t before = found.size();
    for (const std::string& key : page.keys) {
      if (!key.starts_with(prefix)) continue;
      last = std::max(last, key.substr(prefix.size()));
      std::string name = key.substr(prefix.size(), key.find('/', prefix.size()) - prefix.size());
      if (name > after) found.insert(std::move(name));
    }
    KR_CO_CHECK(bounds.add_page(found.size() - before, bytes_of_keys(page.keys), prefix));
    next = std::move(page.next);
    if (next.empty() || found.size() >= limit) break;
  }
  for (std::size_t size = 1; !next.empty() && size < last.size(); ++size) {
    const std::string name = last.substr(0, size);
    if (last[size] >= '/' || name <= after || found.contains(name)) continue;
    KR_CO_TRY(const auto below, co_await list_keys(ask, fmt::format("{}{}/", prefix, name), 1));
    if (!below.empty()) found.insert(name);
  }
  const auto end = std::next(found.begin(), static_cast<std::ptrdiff_t>(std::min(limit, found.size())));
  co_return std::vector<std::string>(found.begin(), end);
}

}  // namespace kraken::backend
