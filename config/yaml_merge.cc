#include "config/yaml_merge.h"

#include <yaml-cpp/yaml.h>

#include <nlohmann/json.hpp>
#include <set>

namespace kraken::config {
namespace {

class YamlMerger {
 public:
  std::string text(const YAML::Node& base, const YAML::Node& overlay, int depth, bool keeps_quotes) {
    YAML::Emitter out;
    const bool before = std::exchange(keeps_quotes_, keeps_quotes);
    emit(out, base, overlay, depth);
    keeps_quotes_ = before;
    return out.c_str();
  }

 private:
  // Aliases can form cycles, or expand exponentially.
  static constexpr int kLevelsMax = 64;
  static constexpr int kValuesMax = 1'000'000;

  void emit(YAML::Emitter& out, const YAML::Node& base, const YAML::Node& overlay, int depth) {
    if (depth > kLevelsMax || ++values_ > kValuesMax) throw YAML::Exception(overlay.Mark(), "too many nested values");
    const YAML::Node top = overlay.IsNull() ? base : overlay;
    const YAML::Node under = base.Type() == overlay.Type() ? base : none_;
    if (top.IsMap()) return emit_map(out, under, top, depth + 1);
    if (top.IsSequence()) return emit_list(out, under, top, depth + 1);
    if (top.IsNull()) {
      out << YAML::Null;
    } else {
      if (keeps_quotes_ && top.Tag() == "!") out << YAML::DoubleQuoted;  // or "0123" would become a number
      out << top.Scalar();
    }
  }

  void emit_map(YAML::Emitter& out, const YAML::Node& base, const YAML::Node& overlay, int depth) {
    out << YAML::BeginMap;
    for (const auto& entry : base) {
      const YAML::Node over = overlay[entry.first.Scalar()];
      emit(out << entry.first.Scalar(), entry.second, over ? over : none_, depth);
    }
    for (const auto& entry : overlay)
      if (base.IsNull() || !base[entry.first.Scalar()]) emit(out << entry.first.Scalar(), none_, entry.second, depth);
    out << YAML::EndMap;
  }

  void emit_list(YAML::Emitter& out, const YAML::Node& base, const YAML::Node& overlay, int depth) {
    std::set<std::string> present;
    for (const auto& item : base) present.insert(text(none_, item, depth, false));
    out << YAML::BeginSeq;
    for (const auto& item : overlay)
      if (present.empty() || !present.contains(text(none_, item, depth, false))) emit(out, none_, item, depth);
    for (const auto& item : base) emit(out, none_, item, depth);
    out << YAML::EndSeq;
  }

  const YAML::Node none_{YAML::NodeType::Null};
  bool keeps_quotes_ = true;
  int values_ = 0;
};

nlohmann::json json_of_yaml(const YAML::Node& node) {
  if (node.IsScalar()) return node.Scalar();
  nlohmann::json out;
  for (const auto& entry : node) {
    if (node.IsMap()) {
      out[entry.first.Scalar()] = json_of_yaml(entry.second);
    } else {
      out.push_back(json_of_yaml(entry));
    }
  }
  return out;
}

}  // namespace

Result<std::string> yaml_as_json(const std::string& text) {
  KR_CHECK(merge_yaml(text, ""));  // bounds the depth and the size
  return json_of_yaml(YAML::Load(text)).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

Result<std::string> merge_yaml(const std::string& base, const std::string& overlay) {
  try {
    const YAML::Node under = YAML::Load(base);
    const YAML::Node over = YAML::Load(overlay);
    for (const YAML::Node* document : {&under, &over})
      if (!document->IsMap() && !document->IsNull()) return fail(Code::kInvalidArgument, "expected a YAML map");
    return YamlMerger().text(under, over, 0, true) + "\n";
  } catch (const YAML::Exception& error) {
    return fail(Code::kInvalidArgument, "line {}: {}", error.mark.line + 1, error.msg);
  }
}

}  // namespace kraken::config
