#include "http/router.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>

#include "http/url.h"
#include "src/base/assert.h"

namespace kraken::http {

namespace {

constexpr std::size_t kSegmentsMax = 128;  // of a request's path; more is no route of ours

enum class Kind { kLiteral, kOne, kMany };

struct Segment {
  Kind kind = Kind::kLiteral;
  std::string text;  // the literal, or the capture's name
};

std::vector<Segment> parse_pattern(std::string_view pattern) {
  KR_ASSERT(!pattern.empty() && pattern.front() == '/');
  std::vector<Segment> out;
  for (auto rest = pattern.substr(1);;) {
    const auto slash = rest.find('/');
    auto text = rest.substr(0, slash);
    if (text.ends_with("...>"))
      out.push_back({Kind::kMany, std::string(text.substr(1, text.size() - 5))});
    else if (text.starts_with('<') && text.ends_with('>'))
      out.push_back({Kind::kOne, std::string(text.substr(1, text.size() - 2))});
    else
      out.push_back({Kind::kLiteral, std::string(text)});
    if (slash == std::string_view::npos) return out;
    rest = rest.substr(slash + 1);
  }
}

}  // namespace

struct Router::Entry {
  Route route;
  std::shared_ptr<const std::string> pattern;  // owns route.path
  Handler handler;
  PathParser parser;  // instead of the segments
  std::vector<Segment> segments = {};
  std::size_t many = SIZE_MAX;  // index of the <x...> segment
  std::size_t literals = 0;

  /// How many of the path's segments the <x...> takes; 0 if there is none.
  std::size_t taken_by_many(std::size_t count) const { return many == SIZE_MAX ? 0 : count - segments.size() + 1; }

  bool matches(std::span<const std::string_view> path) const {
    if (many == SIZE_MAX ? path.size() != segments.size() : path.size() < segments.size()) return false;
    const auto shift = many == SIZE_MAX ? 0 : path.size() - segments.size();
    for (std::size_t i = 0; i < segments.size(); ++i)
      if (segments[i].kind == Kind::kLiteral && segments[i].text != path[i < many ? i : i + shift]) return false;
    return true;
  }
};

void Router::add(Method method, std::string_view pattern, Handler handler) {
  add({method, pattern, Port::kRegistryPort, Need{}, Action::kShow, Api::kUber}, std::move(handler));
}

void Router::add(const Route& route, Handler handler, PathParser parser) {
  auto entry = std::make_shared<Entry>(route, std::make_shared<std::string>(route.path), std::move(handler), std::move(parser));
  entry->route.path = *entry->pattern;
  if (!entry->parser) entry->segments = parse_pattern(route.path);
  for (std::size_t i = 0; i < entry->segments.size(); ++i) {
    if (entry->segments[i].kind == Kind::kLiteral) ++entry->literals;
    if (entry->segments[i].kind != Kind::kMany) continue;
    KR_ASSERT(entry->many == SIZE_MAX);
    entry->many = i;
  }
  for (const auto& one : entries_) {
    const Route& other = one->route;
    KR_ASSERT(other.path != route.path || other.query != route.query || !other.methods.overlaps(route.methods) || !other.ports.overlaps(route.ports));
  }
  const auto rank = [](const auto& one) { return std::pair(one->literals, one->route.query.size()); };
  entries_.insert(std::ranges::upper_bound(entries_, rank(entry), std::greater(), rank), entry);
}

Router Router::on(Ports ports) const {
  Router out;
  for (const auto& entry : entries_) {
    if (!entry->route.ports.overlaps(ports)) continue;
    auto narrowed = std::make_shared<Entry>(*entry);
    narrowed->route.ports = ports;
    out.entries_.push_back(std::move(narrowed));
  }
  return out;
}

void Router::wrap(const Wrapper& wrapper) {
  for (auto& entry : entries_) {
    auto wrapped = std::make_shared<Entry>(*entry);
    wrapped->handler = wrapper(entry->handler, entry->route);
    entry = std::move(wrapped);
  }
}

std::vector<Route> Router::routes() const {
  std::vector<Route> out;
  for (const auto& entry : entries_) out.push_back(entry->route);
  return out;
}

namespace {

bool has_parameters(std::string_view query, std::string_view wanted) {
  const auto given = parse_query(query);
  return std::ranges::all_of(parse_query(wanted), [&](const auto& one) { return std::ranges::count(given, one) > 0; });
}

/// The captures of a route that matched; an error text instead where one is empty or cannot be decoded.
std::string capture(const std::vector<Segment>& segments, std::span<const std::string_view> path, std::size_t many_count,
                    std::vector<std::string>& params) {
  std::size_t at = 0;
  for (const auto& segment : segments) {
    const auto count = segment.kind == Kind::kMany ? many_count : 1;
    if (segment.kind != Kind::kLiteral) {
      std::string value;
      for (std::size_t i = 0; i < count; ++i) {
        auto decoded = unescape_param(path[at + i]);
        if (!decoded) return fmt::format("path unescape {}: {}", segment.text, decoded.error().detail);
        if (i > 0) value += '/';
        value += *decoded;
      }
      if (value.empty()) return fmt::format("param {} is required", segment.text);
      params.push_back(std::move(value));
    }
    at += count;
  }
  return {};
}

}  // namespace

Router::Match Router::find(Method method, std::string_view raw_path, std::string_view query) const {
  Match out;
  std::array<std::string_view, kSegmentsMax> storage;
  std::size_t count = 0;
  if (raw_path.empty() || raw_path.front() != '/') return out;
  for (auto rest = raw_path.substr(1);;) {
    if (count == storage.size()) return out;
    const auto slash = rest.find('/');
    storage[count++] = rest.substr(0, slash);
    if (slash == std::string_view::npos) break;
    rest = rest.substr(slash + 1);
  }
  const std::span<const std::string_view> path(storage.data(), count);
  for (const auto& entry : entries_) {
    auto parsed = entry->parser ? entry->parser(raw_path) : std::nullopt;
    if (entry->parser ? !parsed : !entry->matches(path)) continue;
    const Route& route = entry->route;
    if (!route.query.empty() && !has_parameters(query, route.query)) continue;
    out.route.api = route.api;
    if (!route.methods.has(method)) {
      for (const Method other : kMethods)
        if (route.methods.has(other) && !out.allow.contains(name_of(other))) out.allow += (out.allow.empty() ? "" : ", ") + std::string(name_of(other));
      continue;
    }
    out.allow.clear();
    if (parsed) out.params = *std::move(parsed);
    out.error = capture(entry->segments, path, entry->taken_by_many(count), out.params);
    if (!out.error.empty()) return out;
    out.route = route;
    out.handler = &entry->handler;
    return out;
  }
  return out;
}

}  // namespace kraken::http
