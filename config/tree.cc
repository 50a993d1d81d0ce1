#include "config/tree.h"

#include <algorithm>
#include <array>
#include <sstream>

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include "config/text.h"
#include "src/base/file.h"
#include "src/base/text.h"

namespace kraken::config {
namespace {

constexpr std::size_t kFileBytesMax = 4 << 20;
constexpr std::size_t kNodesMax = 100'000;  // aliases may multiply a small file
constexpr int kDepthMax = 64;

/// The value of ${inside}. An error names only what looks like a variable: anything else may be part of a password.
Result<std::string> expand(std::string_view inside, const Environment& environment, Reading reading) {
  const std::size_t colon = inside.find(":-");
  const std::string name(inside.substr(0, colon));
  const auto value = environment(name);
  if (value && !value->empty()) return *value;
  if (colon != std::string_view::npos) return std::string(inside.substr(colon + 2));  // as in a shell, also for an empty value
  if (value && reading == Reading::kLenient) return *value;
  if (value) return fail(Code::kInvalidArgument, "environment variable {0} is empty; set it, or write ${{{0}:-}} if the value may be empty", name);
  if (!name.empty() && name.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == std::string::npos)
    return fail(Code::kInvalidArgument, "environment variable {0} is not set; set it, or give a default as in ${{{0}:-value}}", name);
  return fail(Code::kInvalidArgument, "what follows ${{ is neither ${{NAME}} nor ${{NAME:-value}}, or that variable is not set; write $${{ for a literal ${{");
}

/// ${NAME}, ${NAME:-default}, and $${ for a literal ${.
Result<std::string> substitute(std::string_view text, const Environment& environment, Reading reading) {
  std::string out;
  while (!text.empty()) {
    if (text.starts_with("$${")) {
      out += "${";
      text.remove_prefix(3);
    } else if (text.starts_with("${")) {
      const std::size_t close = text.find('}');
      if (close == std::string_view::npos) return fail(Code::kInvalidArgument, "the value has ${{ without a closing brace; write $${{ for a literal ${{");
      KR_TRY(const std::string value, expand(text.substr(2, close - 2), environment, reading));
      out += value;
      text.remove_prefix(close + 1);
    } else {
      out += text.front();
      text.remove_prefix(1);
    }
  }
  return out;
}

/// Finds what YAML::Load leaves unread. The first document ends at `---`, but also at a line that is indented less than its first.
class LaterDocuments final : public YAML::EventHandler {
 public:
  /// The line on which the first of them with something in it begins; 0: there is none.
  static int first_line(const std::string& text) {
    constexpr int kDocumentsMax = 64;  // at a stray comma or bracket, the parser reports empty ones for ever
    std::istringstream stream(text);
    YAML::Parser parser(stream);
    LaterDocuments found;
    for (int count = 0; parser.HandleNextDocument(found); ++count)
      if (count == kDocumentsMax || (count > 0 && found.has_content_)) return found.line_;
    return 0;
  }

  void OnDocumentStart(const YAML::Mark& mark) override {
    line_ = mark.line + 1;
    has_content_ = false;
  }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark&, YAML::anchor_t) override {}
  void OnAlias(const YAML::Mark&, YAML::anchor_t) override {}
  void OnScalar(const YAML::Mark&, const std::string&, YAML::anchor_t, const std::string&) override { has_content_ = true; }
  void OnSequenceStart(const YAML::Mark&, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(const YAML::Mark&, const std::string&, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnMapEnd() override {}

 private:
  int line_ = 0;
  bool has_content_ = false;
};

bool is_known_tag(std::string_view tag) {
  constexpr std::string_view kStandard = "tag:yaml.org,2002:";
  constexpr std::array<std::string_view, 7> kTypes{"str", "int", "float", "bool", "null", "seq", "map"};
  if (tag.empty() || tag == "?" || tag == "!") return true;  // none, without and with quotes
  return tag.starts_with(kStandard) && std::ranges::find(kTypes, tag.substr(kStandard.size())) != kTypes.end();
}

/// Between braces, `name:value` is one key without a value. It would be skipped as empty, or repeated with its secret.
bool lacks_space_after_name(const std::string& key) {
  const std::size_t end = lower_case(key).find_first_not_of("abcdefghijklmnopqrstuvwxyz_-");
  return end != 0 && end != std::string::npos && key[end] == ':';
}

class Builder {
 public:
  Builder(std::string file, std::string_view text, const Environment& environment, Reading reading)
      : file_(std::move(file)), text_(text), environment_(environment), reading_(reading) {}

  Result<Tree> build(const YAML::Node& node, int depth) {
    Tree tree;
    tree.file = file_;
    tree.line = node.Mark().line + 1;
    if (++nodes_ > kNodesMax || depth > kDepthMax) {
      return fail(Code::kInvalidArgument, "{}: the file has too many values or is nested too deep", tree.where());
    }
    if (reading_ == Reading::kStrict) KR_CHECK(check_written(node, tree));
    switch (node.Type()) {
      case YAML::NodeType::Undefined:
      case YAML::NodeType::Null: return tree;
      case YAML::NodeType::Scalar: {
        tree.kind = Tree::Kind::kScalar;
        KR_TRY(tree.scalar, replaced(node.Scalar(), tree));
        return tree;
      }
      case YAML::NodeType::Sequence:
        tree.kind = Tree::Kind::kList;
        for (const auto& item : node) {
          KR_TRY(Tree child, build(item, depth + 1));
          tree.list.push_back(std::move(child));
        }
        return tree;
      case YAML::NodeType::Map: return build_map(node, std::move(tree), depth);
    }
    return tree;
  }

 private:
  Result<std::string> replaced(const std::string& text, const Tree& at) {
    auto out = substitute(text, environment_, reading_);
    if (!out) return std::unexpected(std::move(out).error().within(at.where()));
    return out;
  }

  /// No error repeats the text, which is often a password.
  Result<> check_written(const YAML::Node& node, const Tree& at) const {
    if (node.Mark().pos < 0) return {};
    const auto position = std::min(static_cast<std::size_t>(node.Mark().pos), text_.size());
    if (!is_known_tag(node.Tag()))
      return fail(Code::kInvalidArgument, "{}: the value starts with !, which YAML reads as a tag; put the value in quotes", at.where());
    if (node.IsNull() && text_.substr(position).starts_with('&'))
      return fail(Code::kInvalidArgument, "{}: the value starts with &, which YAML reads as an anchor; put the value in quotes", at.where());
    const Quote quote = node.IsScalar() ? quote_at(text_, position, node.Mark().line + 1) : Quote();
    if (quote.opens != 0 && quote.closes == 0)
      return fail(Code::kInvalidArgument, "{0}:{1}: the quote that opens on line {1} is never closed; add the closing quote", file_, quote.opens);
    if (quote.takes_keys)
      return fail(Code::kInvalidArgument, "{0}:{1}: the quote that opens on line {1} closes on line {2}; add the closing quote, or indent the value's further lines",
                  file_, quote.opens, quote.closes);
    return {};
  }

  /// `<<: *name`, or a list of them: what the map itself does not say.
  Result<> merge(const YAML::Node& from, Tree& tree, int depth) {
    if (from.IsSequence()) {
      for (const auto& one : from) KR_CHECK(merge(one, tree, depth));
      return {};
    }
    if (!from.IsMap()) return fail(Code::kInvalidArgument, "{}:{}: `<<` takes a map, as in `<<: *name`", file_, from.Mark().line + 1);
    KR_TRY(Tree other, build(from, depth + 1));
    for (auto& [key, value] : other.map) {
      if (tree.find(key) == nullptr) tree.map.emplace_back(key, std::move(value));
    }
    return {};
  }

  Result<Tree> build_map(const YAML::Node& node, Tree tree, int depth) {
    tree.kind = Tree::Kind::kMap;
    std::vector<YAML::Node> merged;
    for (const auto& item : node) {
      if (item.first.IsScalar() && item.first.Scalar() == "<<" && item.first.Tag() != "!") {  // "!": it is in quotes
        merged.push_back(item.second);
        continue;
      }
      if (!item.first.IsScalar()) {
        return fail(Code::kInvalidArgument, "{}:{}: a key must be a plain string", file_, item.first.Mark().line + 1);
      }
      const std::string typed = item.first.Scalar();
      if (reading_ == Reading::kStrict && item.second.IsNull() && lacks_space_after_name(typed)) {
        return fail(Code::kInvalidArgument, "{}:{}: {} needs a space after the colon", file_, item.first.Mark().line + 1, typed.substr(0, typed.find(':')));
      }
      KR_TRY(std::string key, replaced(typed, tree));
      KR_TRY(Tree child, build(item.second, depth + 1));
      child.line = item.first.Mark().line + 1;
      if (const Tree* first = tree.find(key); first != nullptr) {
        return fail(Code::kInvalidArgument, "{}: the key \"{}\" is given twice, first on line {}; keep one of them",
                    child.where(), key, first->line);
      }
      tree.map.emplace_back(std::move(key), std::move(child));
    }
    for (const YAML::Node& from : merged) KR_CHECK(merge(from, tree, depth));
    return tree;
  }

  std::string file_;
  std::string_view text_;
  const Environment& environment_;
  Reading reading_;
  std::size_t nodes_ = 0;
};

Result<Tree> read_chain(const std::filesystem::path& file, const Environment& environment, Reading reading,
                        std::vector<std::filesystem::path>& chain) {
  std::error_code ec;
  const std::filesystem::path real = std::filesystem::weakly_canonical(file, ec);
  if (std::find(chain.begin(), chain.end(), real) != chain.end()) {
    return fail(Code::kInvalidArgument, "{} extends itself through {}; remove one `extends`", real.string(),
                chain.back().string());
  }
  chain.push_back(real);
  auto text = file::read_all(file, kFileBytesMax);
  if (!text) {
    if (text.error().code == Code::kNotFound) {
      return fail(Code::kNotFound, "configuration file {} not found; specify one with --config", file.string());
    }
    return std::unexpected(std::move(text).error());
  }
  KR_TRY(Tree tree, parse_tree(*text, file.string(), environment, reading));
  if (tree.kind == Tree::Kind::kNull) tree.kind = Tree::Kind::kMap;
  if (tree.kind != Tree::Kind::kMap) {
    return fail(Code::kInvalidArgument, "{}: the configuration must be a map of keys, for example `node:`", tree.where());
  }
  const auto extends = std::find_if(tree.map.begin(), tree.map.end(), [](const auto& kv) { return kv.first == "extends"; });
  if (extends == tree.map.end()) return tree;
  if (extends->second.kind != Tree::Kind::kScalar) {
    return fail(Code::kInvalidArgument, "{}: `extends` must be a single file name", extends->second.where());
  }
  const std::filesystem::path base_file = file.parent_path() / extends->second.scalar;
  tree.map.erase(extends);
  KR_TRY(Tree base, read_chain(base_file, environment, reading, chain));
  overlay(base, std::move(tree));
  return base;
}

bool is_plain(const std::string& text) {
  if (text.empty()) return false;
  static const std::vector<std::string> kWords{"true", "false", "null", "yes", "no", "on", "off", "~"};
  const std::string lower = lower_case(text);
  if (std::find(kWords.begin(), kWords.end(), lower) != kWords.end()) return lower == "true" || lower == "false";
  if (text.front() == ' ' || text.back() == ' ' || text.back() == ':') return false;
  if (std::string_view("-?:,[]{}#&*!|>'\"%@`").find(text.front()) != std::string_view::npos) return false;
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c != '#' && c != '$' && c != '"'; }) &&
         text.find(": ") == std::string::npos;
}

std::string scalar_yaml(const std::string& text, bool is_in_brackets = false) {
  if (is_plain(text) && !(is_in_brackets && text.find_first_of(",?[]{}") != std::string::npos)) return text;
  std::string out = "\"";
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"' || c == '\\') out += '\\';
    if (c == '$' && text.compare(i, 2, "${") == 0) out += '$';  // read back, $${ is a literal ${
    if (c == '\n') {
      out += "\\n";
    } else if (c == '\r') {
      out += "\\r";
    } else {
      out += c;
    }
  }
  return out + "\"";
}

void emit(const Tree& tree, int indent, std::string& out) {
  const std::string space(static_cast<std::size_t>(indent) * 2, ' ');
  for (const auto& [key, value] : tree.map) {
    out += space + scalar_yaml(key) + ":";
    switch (value.kind) {
      case Tree::Kind::kNull: out += " \"\"\n"; break;
      case Tree::Kind::kScalar: out += " " + scalar_yaml(value.scalar) + "\n"; break;
      case Tree::Kind::kList: {
        if (std::ranges::any_of(value.list, [](const Tree& item) { return item.kind == Tree::Kind::kMap; })) {
          out += "\n";
          for (const Tree& item : value.list) {
            if (item.map.empty()) {
              out += space + "  - " + (item.kind == Tree::Kind::kMap ? "{}" : scalar_yaml(item.scalar)) + "\n";
              continue;
            }
            std::string entry;
            emit(item, indent + 2, entry);
            entry[static_cast<std::size_t>(indent + 1) * 2] = '-';
            out += entry;
          }
          break;
        }
        out += " [";
        for (std::size_t i = 0; i < value.list.size(); ++i) {
          if (i > 0) out += ", ";
          out += scalar_yaml(value.list[i].scalar, true);
        }
        out += "]\n";
        break;
      }
      case Tree::Kind::kMap:
        if (value.map.empty()) {
          out += " {}\n";
        } else {
          out += "\n";
          emit(value, indent + 1, out);
        }
        break;
    }
  }
}

}  // namespace

Tree::Tree() = default;
Tree::~Tree() = default;
Tree::Tree(const Tree&) = default;
Tree::Tree(Tree&&) noexcept = default;
Tree& Tree::operator=(const Tree&) = default;
Tree& Tree::operator=(Tree&&) noexcept = default;

Tree Tree::text(std::string value) {
  Tree tree;
  tree.kind = Kind::kScalar;
  tree.scalar = std::move(value);
  return tree;
}

Tree Tree::texts(const std::vector<std::string>& values) {
  Tree tree;
  tree.kind = Kind::kList;
  for (const std::string& value : values) tree.list.push_back(text(value));
  return tree;
}

const Tree* Tree::find(const std::string& key) const {
  const auto it = std::find_if(map.begin(), map.end(), [&](const auto& kv) { return kv.first == key; });
  return it == map.end() ? nullptr : &it->second;
}

Tree* Tree::find_mutable(std::string_view key) {
  const auto it = std::find_if(map.begin(), map.end(), [&](const auto& kv) { return kv.first == key; });
  return it == map.end() ? nullptr : &it->second;
}

Tree& Tree::at_path(std::string_view path) {
  const std::size_t dot = path.find('.');
  const std::string key(path.substr(0, dot));
  kind = Kind::kMap;
  auto it = std::find_if(map.begin(), map.end(), [&](const auto& kv) { return kv.first == key; });
  if (it == map.end()) it = map.insert(map.end(), {key, Tree{}});
  if (dot == std::string_view::npos) return it->second;
  return it->second.at_path(path.substr(dot + 1));
}

std::string Tree::where() const { return line > 0 ? fmt::format("{}:{}", file, line) : file; }

Result<Tree> parse_tree(const std::string& bytes, const std::string& name, const Environment& environment, Reading reading) {
  const std::string text = plain_text(bytes);
  try {
    KR_TRY(Tree tree, Builder(name, text, environment, reading).build(YAML::Load(text), 0));
    if (const int line = reading == Reading::kStrict ? LaterDocuments::first_line(text) : 0; line != 0)
      return fail(Code::kInvalidArgument, "{0}:{1}: a second document begins on line {1}; remove any `---` or `...` there, and indent all top-level keys alike", name, line);
    return tree;
  } catch (const YAML::Exception& e) {
    if (const int line = tabbed_line(text); line != 0 && line <= e.mark.line + 1)
      return fail(Code::kInvalidArgument, "{}:{}: line {} is indented with tabs, which YAML does not allow; use spaces", name, line, line);
    // After a colon, the parser quotes the text.
    return fail(Code::kInvalidArgument, "{}:{}: invalid YAML: {}", name, e.mark.line + 1, e.msg.substr(0, e.msg.find(": ")));
  }
}

Result<Tree> read_tree(const std::filesystem::path& file, const Environment& environment, Reading reading) {
  std::vector<std::filesystem::path> chain;
  return read_chain(file, environment, reading, chain);
}

void overlay(Tree& base, Tree over) {
  if (over.kind == Tree::Kind::kNull) return;
  if (base.kind != Tree::Kind::kMap || over.kind != Tree::Kind::kMap) {
    base = std::move(over);
    return;
  }
  for (auto& [key, value] : over.map) {
    const auto it = std::find_if(base.map.begin(), base.map.end(), [&](const auto& kv) { return kv.first == key; });
    if (it == base.map.end()) {
      base.map.emplace_back(key, std::move(value));
    } else {
      overlay(it->second, std::move(value));
    }
  }
}

std::string to_yaml(const Tree& tree) {
  std::string out;
  emit(tree, 0, out);
  return out;
}

}  // namespace kraken::config
