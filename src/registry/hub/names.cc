#include "src/registry/hub/names.h"

#include <algorithm>
#include <ranges>

#include "src/base/hex.h"
#include "src/base/number.h"
#include "src/base/text.h"
#include "src/core/artifact/hub_id.h"

namespace kraken::hub {
namespace {

constexpr std::string_view kEscape = "x--";  // the hub allows no "--" in an ID

std::string escaped(std::string_view text) { return std::string(kEscape) + to_hex(text); }

/// Callers check the result by escaping it again, so that nothing has two names.
std::string unescaped(std::string_view text) {
  if (!text.starts_with(kEscape)) return std::string(text);
  std::string plain;
  for (text.remove_prefix(kEscape.size()); text.size() >= 2; text.remove_prefix(2))
    plain += static_cast<char>(parse_number<std::uint8_t>(text.substr(0, 2), 16).value_or(0));
  return plain;
}

bool is_dots(std::string_view text) { return text.find_first_not_of('.') == std::string_view::npos; }

}  // namespace

Result<Repository> repository_of(std::string_view path) {
  std::string repository;
  for (const std::string_view part : split(path, '/')) {
    const std::string name = lower_case(part);
    repository += (repository.empty() ? "" : "/") + (Repository::parse(name) ? name : escaped(name));
  }
  return Repository::parse(repository);
}

std::string image_name_of(const std::string& name) {
  const std::string path = name.substr(0, name.find_first_of(":@"));
  const auto is_component = [](auto part) { return is_id(std::string_view(part)); };
  const auto repository = repository_of(path);
  if (!repository || !path.contains('/') || !std::ranges::all_of(std::views::split(path, '/'), is_component))
    return name;
  const std::string rest = name.substr(path.size());
  return repository->str() + (rest.starts_with(":refs/") ? ":" + escaped(rest.substr(1)) : rest);
}

Result<std::string> id_of(std::string_view repository) {
  std::string id;
  for (const auto part : std::views::split(repository, '/'))
    id += (id.empty() ? "" : "/") + unescaped(std::string_view(part));
  if (is_id(id) && repository_of(id).value_or(Repository()).str() == repository) return id;
  return fail(Code::kNotFound, "{} is not the name of a model, data set or kernel; check `strip_prefix`", repository);
}

bool is_id(std::string_view text) {
  text.remove_prefix(artifact::hub_type_of(text).size());
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || std::string_view("._-/").contains(c);
  };
  return std::ranges::count(text, '/') <= 1 && std::ranges::all_of(text, is_allowed) &&
         !is_dots(text.substr(0, text.find('/'))) && !is_dots(text.substr(text.find('/') + 1));
}

Result<TagName> tag_of(std::string_view revision) {
  if (auto tag = TagName::parse(revision); tag && !revision.starts_with(kEscape)) return tag;
  return TagName::parse(escaped(revision));
}

Result<std::string> revision_of(const TagName& tag) {
  const std::string revision = unescaped(tag.str());
  if (!is_dots(revision) && !revision.contains("..") && tag_of(revision).value_or(TagName()) == tag) return revision;
  return fail(Code::kNotFound, "{} is not the name of a revision", tag);
}

Result<TagName> tag_of_part(const Part& part) {
  if (part.name.empty()) return part.revision;
  return TagName::parse(fmt::format("{}{}.{}", kEscape, part.name, part.revision.str()));
}

Part part_of(const TagName& tag) {
  const std::string& text = tag.str();
  const std::size_t dot = text.find('.');
  if (!text.starts_with(kEscape) || dot == std::string::npos || dot == kEscape.size()) return {tag};
  const auto revision = TagName::parse(text.substr(dot + 1));
  return revision ? Part{*revision, text.substr(kEscape.size(), dot - kEscape.size())} : Part{tag};
}

bool is_commit(std::string_view text) {
  return text.size() == 40 && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace kraken::hub
