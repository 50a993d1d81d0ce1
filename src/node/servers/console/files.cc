#include "src/node/servers/console/files.h"

#include <map>
#include <utility>

#include "src/core/digest.h"

namespace kraken::console {
namespace {

constexpr std::pair<std::string_view, std::string_view> kEmbedded[] = {
#include <console_files.inc>  // generated
};

const char* media_type_of(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  if (name.ends_with(".svg")) return "image/svg+xml";
  return "text/html; charset=utf-8";
}

}  // namespace

const File* find_file(std::string_view name) {
  static const auto files = [] {
    std::map<std::string_view, File> all;
    for (const auto& [path, content] : kEmbedded)
      all[path] = {content, media_type_of(path), '"' + Digest::of(content).str() + '"'};
    return all;
  }();
  const auto found = files.find(name);
  return found == files.end() ? nullptr : &found->second;
}

}  // namespace kraken::console
