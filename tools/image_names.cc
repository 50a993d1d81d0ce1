#include "tools/image_names.h"

#include <re2/re2.h>

#include <CLI/CLI.hpp>

#include "src/api/messages/common.h"
#include "src/api/teams.h"
#include "storage/backend/layout.h"
#include "tools/admin_session.h"

namespace kraken::tools {

bool begins_with_host(const std::string& name) {
  const std::size_t slash = name.find('/');
  return slash != std::string::npos && (name.find_first_of(".:") < slash || name.starts_with("localhost/"));
}

void translate_image_names(CLI::App& command) {
  const CLI::Option* const host = command.get_option_no_throw("--host");
  if (host == nullptr) return;
  for (CLI::Option* option : command.get_options()) {
    std::vector<std::string> names = option->results();
    if (option->get_type_name() != kImageName || std::ranges::none_of(names, begins_with_host)) continue;
    const AdminSession cluster(host->count() > 0 ? host->results().back() : "");
    for (std::string& name : names) {
      if (!begins_with_host(name)) continue;
      // After an error, the command meets it too.
      if (const auto stored = cluster.call(api::kCatalog.stored_name({name}))) name = stored->name;
    }
    option->clear();
    option->add_result(std::move(names));
    option->run_callback();
  }
}

std::string with_pod_names(std::string text) {
  static const RE2 with_port(fmt::format(R"(\b{}([a-z0-9.-]+)-(\d{{2,5}})/)", backend::kUpstreamSelector));
  static const RE2 without_port(fmt::format(R"(\b{}([a-z0-9.-]+)/)", backend::kUpstreamSelector));
  static const RE2 backend(R"((^|\s)~(registry|huggingface):)");
  if (text.contains(backend::kUpstreamSelector)) {
    RE2::GlobalReplace(&text, with_port, R"(\1:\2/)");
    RE2::GlobalReplace(&text, without_port, R"(\1/)");
  }
  if (text.contains('~')) RE2::GlobalReplace(&text, backend, R"(\1\2:)");
  return text;
}

}  // namespace kraken::tools
