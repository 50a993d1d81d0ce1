#include "src/node/policy/plan.h"

#include <algorithm>

#include "src/node/metadata/state/rows.h"
#include "src/node/policy/consistency.h"

namespace kraken::policy {
namespace {

using metadata::state::kSettingBytesMax, metadata::state::kSettingNameMax;

/// An entry as a document has it.
struct Desired {
  std::string document;
  Value value;
};
using DesiredRows = std::map<std::string, Desired>;

class Planner {
 public:
  Planner(const Snapshot& snapshot, const Wanted& wanted, const Author& author)
      : snapshot_(snapshot), wanted_(wanted), author_(author) {}

  Result<Plan> run() {
    for (const config::Document& document : wanted_.documents) KR_CHECK(claim(document.name));
    for (const std::string& name : wanted_.removed) KR_CHECK(claim(name));
    for (std::size_t kind = 0; kind < kKindCount; ++kind) KR_CHECK(plan_kind(*kinds()[kind], snapshot_.table(kind)));
    for (const std::string& name : wanted_.removed) {
      if (snapshot_.documents().contains(metadata::kDocuments.of(name))) touched_.insert(name);
      if (!touched_.contains(name)) plan_.result.unknown.push_back(name);
    }
    for (const std::string& pattern : reviewed_)
      plan_.writes.push_back({metadata::kReviews.of(pattern), review_text(author_.now)});

    std::vector<metadata::Setting> rows;
    for (const metadata::SettingChange& write : plan_.writes)
      rows.push_back({write.name, write.text.value_or(""), write.text ? 1U : 0U});
    const Snapshot after = snapshot_.with_rows(rows);
    KR_TRY(plan_.result.warnings, check_consistency(snapshot_, after, author_));
    write_documents(after);
    return std::move(plan_);
  }

 private:
  Result<> claim(const std::string& name) {
    KR_CHECK(config::check_document_name(name));
    if (!author_.administers(name + "/**"))
      return fail(Code::kDenied,
                  "document {0} belongs to the administrators of {0}/**; name yours like your prefix, as PREFIX or "
                  "PREFIX/NAME",
                  name);
    if (!named_.insert(name).second) return fail(Code::kInvalidArgument, "document {} is given twice", name);
    return {};
  }

  static Result<> about(const Desired& entry, Result<> result) {
    if (result) return result;
    return std::unexpected(std::move(result).error().within(
        fmt::format("document {}: {}", entry.document, kind_of(entry.value).title(entry.value))));
  }

  Result<DesiredRows> desired_of(const Kind& kind) const {
    DesiredRows desired;
    for (const config::Document& document : wanted_.documents)
      for (Value& value : kind.split(document.policy)) {
        const std::string row = kind.row(value, document.name);
        const auto earlier = desired.find(row);
        if (earlier == desired.end()) {
          desired.emplace(row, Desired{document.name, std::move(value)});
        } else if (earlier->second.document != document.name) {
          return fail(Code::kInvalidArgument, "documents {} and {} both have {}; keep it in one",
                      earlier->second.document, document.name, kind.title(value));
        } else if (!kind.merge(earlier->second.value, value)) {
          return fail(Code::kInvalidArgument, "document {} has {} twice; keep one", document.name, kind.title(value));
        }
      }
    return desired;
  }

  Result<> plan_kind(const Kind& kind, const Table& table) {
    KR_TRY(DesiredRows desired, desired_of(kind));
    std::map<std::string, EntryPtr> configured;
    for (const EntryPtr& entry : table.configured) configured.emplace(kind.identity(entry->value), entry);
    for (auto& [row, entry] : desired)
      KR_CHECK(about(entry, plan_entry(kind, row, entry, table.find(row), configured)));
    for (const EntryPtr& stored : table.stored)
      if (named_.contains(stored->source.document) && !desired.contains(stored->row))
        KR_CHECK(plan_removal(kind, *stored));
    return {};
  }

  Result<> plan_entry(const Kind& kind, const std::string& row, Desired& entry, const EntryPtr& stored,
                      const std::map<std::string, EntryPtr>& configured) {
    const bool is_own = stored && stored->source.document == entry.document;
    const Entry* const old = stored && stored->is_readable() ? stored.get() : nullptr;
    // These come first, so that no later error tells about an entry of another team.
    if (!is_own) KR_CHECK(kind.check_author(entry.value, author_));
    if (!is_own && stored) KR_CHECK(check_take_over(kind, *stored));
    KR_CHECK(kind.complete(entry.value, old, author_));

    const auto in_file = configured.find(kind.identity(entry.value));
    const Entry* const file = in_file == configured.end() ? nullptr : in_file->second.get();
    const auto* const user = std::get_if<config::User>(&entry.value);
    const bool is_in_file = file != nullptr || (user != nullptr && author_.is_in_users_file(user->name));
    const bool has_replaced = stored && stored->source.replaces_file;
    const bool takes_file = is_in_file && !has_replaced && wanted_.take_over && author_.administers_all();

    std::string text = kind.text(entry.value);
    const bool has_new_secret =
        old != nullptr && (!old->problem.empty() || kind.secret_marks(old->value) != kind.secret_marks(entry.value));
    if (is_own && old != nullptr && old->text == text && !has_new_secret && !takes_file) return {};

    if (is_own) KR_CHECK(check_may_end(kind, *stored));
    if (is_own) KR_CHECK(kind.check_author(entry.value, author_));
    if (kind.facts.needs_logins && !author_.has_logins)
      return fail(Code::kUnsupported, "authentication is disabled; set `access.enabled: true`, without `access.open`");
    KR_CHECK(kind.check(entry.value, author_));
    const char* const file_name = file != nullptr ? "node.yaml" : "access.htpasswd";
    if (is_in_file && !author_.administers_all())
      return fail(Code::kConflict, "{} has this entry, so only the cluster's administrator can change it", file_name);
    if (is_in_file && !has_replaced && !takes_file)
      return fail(Code::kConflict, "{} has this entry; pass --take-over, and then delete it there", file_name);

    const Entry* const before = old != nullptr ? old : file;
    Change change{stored || is_in_file ? "change" : "add",
                  entry.document,
                  std::string(kind.facts.noun),
                  kind.name(entry.value),
                  before != nullptr ? kind.show(before->value) : "",
                  kind.show(entry.value)};
    change.new_secret = has_new_secret;
    if (stored && !is_own) change.taken_from = stored->source.str();
    if (takes_file) change.taken_from += (change.taken_from.empty() ? "" : " and ") + std::string(file_name);
    plan_.result.changes.push_back(std::move(change));

    if (old != nullptr) begin_review(kind, old->value, &entry.value);
    if (takes_file && file != nullptr) begin_review(kind, file->value, &entry.value);
    const Source source{
        .document = entry.document, .is_of_team = !author_.administers_all(), .replaces_file = is_in_file};
    return write(row, RowText{source, std::move(text)}, secrets_text(kind, entry.value), stored.get());
  }

  Result<> check_take_over(const Kind& kind, const Entry& stored) const {
    if (!kind.is_visible(stored, author_))
      return fail(Code::kConflict, "it exists, and you do not administer it; choose another name");
    const std::string& document = stored.source.document;
    if (named_.contains(document)) return check_may_end(kind, stored);
    if (!document.empty() && !author_.administers(document + "/**"))
      return fail(Code::kConflict, "it belongs to document {}, which you do not administer", document);
    if (wanted_.take_over) return check_may_end(kind, stored);
    return fail(Code::kConflict, "it {}; pass --take-over to move it into this document",
                document.empty() ? "was set by a command" : "belongs to document " + document);
  }

  Result<> check_may_end(const Kind& kind, const Entry& stored) const {
    if (!kind.is_visible(stored, author_))
      return fail(
          Code::kDenied,
          "document {} has users, or entries outside your repositories, which only the cluster's administrator can "
          "change or remove",
          stored.source.document);
    return stored.is_readable() ? kind.check_author(stored.value, author_) : Result<>();
  }

  Result<> plan_removal(const Kind& kind, const Entry& stored) {
    const std::string& document = stored.source.document;
    const bool is_shown = stored.is_readable() && kind.is_visible(stored, author_);
    if (Result<> allowed = check_may_end(kind, stored); !allowed)
      return is_shown ? about({document, stored.value}, std::move(allowed)) : allowed;
    plan_.result.changes.push_back({"remove", document, std::string(kind.facts.noun),
                                    is_shown ? kind.name(stored.value) : stored.row.substr(kind.facts.prefix.size()),
                                    is_shown ? kind.show(stored.value) : ""});
    if (stored.is_readable()) begin_review(kind, stored.value, nullptr);
    // As with `kraken user remove`, a certificate must not outlive its user.
    if (const auto* user = std::get_if<config::User>(&stored.value); user && !author_.is_in_users_file(user->name))
      plan_.writes.push_back({metadata::kRevokedNames.of("client/" + user->name),
                              std::to_string(author_.now.time_since_epoch() / std::chrono::seconds(1))});
    return write(stored.row, std::nullopt, std::nullopt, &stored);
  }

  void begin_review(const Kind& kind, const Value& before, const Value* after) {
    if (kind.may_free_tags(before, after)) reviewed_.insert(kind.scope(before).front());
  }

  Result<> write(const std::string& row, const std::optional<RowText>& text, std::optional<std::string> secrets,
                 const Entry* stored) {
    const std::optional<std::string> whole = text ? std::optional(text->str()) : std::nullopt;
    if (whole && metadata::kSecrets.of(row).size() > kSettingNameMax)
      return fail(Code::kTooLarge, "its name is too long; a row's name has at most {} bytes", kSettingNameMax);
    if (std::max(whole.value_or("").size(), secrets.value_or("").size()) > kSettingBytesMax)
      return fail(Code::kTooLarge, "it is too large; an entry has at most {} bytes", kSettingBytesMax);
    plan_.writes.push_back({row, whole, stored != nullptr ? stored->revision : 0});
    if (secrets || (stored != nullptr && snapshot_.has_secrets(row)))
      plan_.writes.push_back({metadata::kSecrets.of(row), std::move(secrets)});
    if (text) touched_.insert(text->source.document);
    if (stored != nullptr && !stored->source.document.empty()) touched_.insert(stored->source.document);
    return {};
  }

  /// Two plans for one document may touch different entries. Only one of them can rewrite the document's own row.
  void write_documents(const Snapshot& after) {
    std::set<std::string_view> filled;
    for (std::size_t kind = 0; kind < kKindCount; ++kind)
      for (const EntryPtr& entry : after.table(kind).stored) filled.insert(entry->source.document);
    for (const std::string& name : touched_) {
      const std::string row = metadata::kDocuments.of(name);
      const auto old = snapshot_.documents().find(row);
      plan_.writes.push_back({row, filled.contains(name) ? std::optional(author_.subject) : std::nullopt,
                              old == snapshot_.documents().end() ? 0 : old->second.revision});
    }
  }

  const Snapshot& snapshot_;
  const Wanted& wanted_;
  const Author& author_;
  std::set<std::string> named_;     // the documents of the request
  std::set<std::string> touched_;   // the documents whose entries change
  std::set<std::string> reviewed_;  // patterns
  Plan plan_;
};

}  // namespace

Result<Wanted> read_request(const ApplyRequest& request) {
  const config::Environment none = [](const std::string&) { return std::nullopt; };
  Wanted wanted{.removed = request.remove, .take_over = request.take_over};
  for (std::size_t i = 0; i < request.documents.size(); ++i) {
    KR_TRY(const auto trees, config::parse_documents(request.documents[i], fmt::format("documents[{}]", i), none));
    for (const config::Tree& tree : trees) {
      KR_TRY(wanted.documents.emplace_back(), config::read_document(tree));
    }
  }
  if (wanted.documents.empty() && wanted.removed.empty())
    return fail(Code::kInvalidArgument, "the request has no document to apply or remove");
  return wanted;
}

Result<Plan> make_plan(const Snapshot& snapshot, const Wanted& wanted, const Author& author) {
  return Planner(snapshot, wanted, author).run();
}

}  // namespace kraken::policy
