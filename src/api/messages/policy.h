#pragma once
// The JSON of `kraken apply` and `kraken export`. Only a request and Secrets have secrets. Threads: plain values.

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/message.h"

namespace kraken::policy {

using Names = std::vector<std::string>;

/// It takes effect as a whole or not at all.
struct ApplyRequest {
  Names documents{};  // each as YAML or JSON
  Names remove{};     // the names of documents
  bool take_over = false, dry_run = false;
  void fields(this auto& s, auto each) { KR_SPARSE(documents, remove, take_over, dry_run) }
};

struct Change {
  std::string action{};  // "add", "change" or "remove"
  std::string document{}, kind{}, name{};
  std::string before{}, after{};
  std::string taken_from{};  // the entry's earlier source
  bool new_secret = false;
  void fields(this auto& s, auto each) {
    KR_REQUIRED(action, document, kind, name, before, after) KR_SPARSE(taken_from, new_secret)
  }
};

struct ApplyResult {
  std::vector<Change> changes{};
  Names warnings{};
  Names unknown{};  // of `remove`, the documents that did not exist
  std::uint64_t nodes = 0;
  Names behind{};  // nodes that do not enforce the documents yet
  void fields(this auto& s, auto each) { KR_REQUIRED(changes, warnings, unknown, nodes, behind) }
};

struct ExportQuery {
  std::string name{};     // only this document
  bool commands = false;  // instead, what commands have stored, as a document of that name
  void fields(this auto& s, auto each) { KR_SPARSE(name, commands) }
};

struct ExportedDocument {
  std::string name{}, text{};
  void fields(this auto& s, auto each) { KR_REQUIRED(name, text) }
};

struct ListedEntry {
  std::string kind{}, name{}, value{}, source{};
  std::string problem{};  // why it is not in force
  void fields(this auto& s, auto each) { KR_REQUIRED(kind, name, value, source) KR_SPARSE(problem) }
};

struct Export {
  std::vector<ExportedDocument> documents{};
  Names withheld{};  // the caller's documents that have entries outside their repositories, or unreadable ones
  std::vector<ListedEntry> entries{};
  void fields(this auto& s, auto each) { KR_REQUIRED(documents, withheld, entries) }
};

/// What an entry's row hides, in the order of Kind::secrets. It is stored beside that row.
struct Secrets {
  std::string of{};  // the SHA-256 of the entry's text, which a restore may have replaced
  Names values{};
  void fields(this auto& s, auto each) { KR_REQUIRED(of, values) }
};

}  // namespace kraken::policy
