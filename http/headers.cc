#include "http/headers.h"

#include <algorithm>

#include "http/url.h"
#include "src/base/text.h"

namespace kraken::http {

bool equal_ignoring_case(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, [](char x, char y) { return lower_letter(x) == lower_letter(y); });
}

Method method_of(std::string_view name) {
  if (name == "GET") return Method::kGet;
  if (name == "HEAD") return Method::kHead;
  if (name == "POST") return Method::kPost;
  if (name == "PUT") return Method::kPut;
  if (name == "PATCH") return Method::kPatch;
  if (name == "DELETE") return Method::kDelete;
  return Method::kOther;
}

std::string_view name_of(Method method) {
  switch (method) {
    case Method::kGet: return "GET";
    case Method::kHead: return "HEAD";
    case Method::kPost: return "POST";
    case Method::kPut: return "PUT";
    case Method::kPatch: return "PATCH";
    case Method::kDelete: return "DELETE";
    case Method::kOther: break;
  }
  return "OTHER";
}

void Headers::add(std::string name, std::string value) { lines_.push_back({std::move(name), std::move(value)}); }

void Headers::set(std::string name, std::string value) {
  remove(name);
  add(std::move(name), std::move(value));
}

void Headers::remove(std::string_view name) {
  std::erase_if(lines_, [name](const Header& line) { return equal_ignoring_case(line.name, name); });
}

bool Headers::has(std::string_view name) const {
  return std::any_of(lines_.begin(), lines_.end(),
                     [name](const Header& line) { return equal_ignoring_case(line.name, name); });
}

std::optional<std::string> Headers::get(std::string_view name) const {
  std::optional<std::string> out;
  for (const auto& line : lines_) {
    if (!equal_ignoring_case(line.name, name)) continue;
    if (out)
      *out += ", " + line.value;
    else
      out = line.value;
  }
  return out;
}

std::string_view Headers::first(std::string_view name) const {
  for (const auto& line : lines_)
    if (equal_ignoring_case(line.name, name)) return line.value;
  return {};
}

void RequestHead::take_route(const Route& matched, std::vector<std::string> captures) {
  route = matched;
  params = std::move(captures);
  if (!route.names_repository()) return;
  const bool is_oci = route.api == Api::kOci;
  const std::size_t colon = is_oci ? std::string::npos : params.front().find(':');
  repository = params.front().substr(0, colon);
  object = params.size() > 1 ? params[1] : colon == std::string::npos ? "" : params.front().substr(colon + 1);
  mounts = is_oci && route.action == Action::kStartUpload && query("mount");
  if (is_oci && is_read() && !query_string.empty()) registry = query("ns").value_or("");
}

std::optional<std::string> RequestHead::query(std::string_view key) const {
  for (auto& [name, value] : parse_query(query_string))
    if (name == key) return std::move(value);
  return std::nullopt;
}

}  // namespace kraken::http
