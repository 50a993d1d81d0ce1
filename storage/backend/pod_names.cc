#include "storage/backend/pod_names.h"

#include <re2/re2.h>

#include <memory>
#include <utility>

#include "storage/backend/layout.h"

namespace kraken::backend {
namespace {

class Renamer {
 public:
  explicit Renamer(NamesIn text) {
    for (Renaming& one : renamings(text))
      steps_.emplace_back(std::make_unique<re2::RE2>(one.pattern, re2::RE2::Latin1), std::move(one.replacement));
  }

  std::string operator()(std::string_view stored) const {
    std::string text(stored);
    for (const auto& [pattern, replacement] : steps_) re2::RE2::GlobalReplace(&text, *pattern, replacement);
    return text;
  }

 private:
  std::vector<std::pair<std::unique_ptr<re2::RE2>, std::string>> steps_;
};

}  // namespace

std::vector<Renaming> renamings(NamesIn text) {
  const std::string start = text == NamesIn::kName ? "(^)" : R"((^|[\s"'`(\[,=:/]))";
  const std::string host = start + std::string(kUpstreamSelector) + "([a-z0-9.-]+)";
  return {{host + "-([0-9]{2,5})/", R"(\1\2:\3/)"},  // a dash and two to five digits stand for the port
          {host + "/", R"(\1\2/)"},
          {start + "~(registry:|huggingface:)", R"(\1\2)"}};
}

std::string pod_name(std::string_view stored) {
  static const Renamer renamer(NamesIn::kName);
  return renamer(stored);
}

std::string with_pod_names(std::string_view sentence) {
  static const Renamer renamer(NamesIn::kSentence);
  return renamer(sentence);
}

}  // namespace kraken::backend
