#pragma once
// Reads and writes the cluster's settings (setting_kinds.h).
// Threads: any loop. The client outlives the tasks; this handle need not.

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "src/node/metadata/port.h"
#include "src/node/metadata/setting_kinds.h"

namespace kraken::metadata {

class Client;

struct SettingChange {
  std::string name;
  std::optional<std::string> text{};        // none removes the setting
  std::optional<std::uint64_t> revision{};  // see Settings::Revision
};

class Settings {
 public:
  /// A write with one changes nothing, and gives false, unless the setting has that revision. 0: it does not exist.
  using Revision = std::optional<std::uint64_t>;
  /// Edits a value; none stands for a missing setting. May run several times.
  template <class T>
  using Change = std::function<Result<>(std::optional<T>&)>;

  explicit Settings(Client& client) : client_(client) {}

  /// In byte order. kLocal is what this node has applied so far.
  net::Task<std::vector<Setting>> list(std::string_view prefix, Read read = Read::kLinearizable) const;
  net::Task<Setting> get(std::string name, Read read = Read::kLinearizable) const;

  template <class T>
  net::Task<bool> put(SettingName<T> name, const std::type_identity_t<T>& value, Revision revision = {}) const {
    return put_text(std::move(name), to_setting(value), revision);
  }
  net::Task<bool> erase(std::string name, Revision revision = {}) const;

  /// Reads, changes and writes the setting, until no other write comes between. Writes nothing if the value stays the
  /// same. Fails with `busy` if others keep winning.
  template <class T>
  net::Task<> update(SettingName<T> name, std::type_identity_t<Change<T>> change, Code busy = Code::kConflict) const {
    auto as_text = [change = std::move(change)](std::optional<std::string>& text) -> Result<> {
      std::optional<T> value;
      if (text) {
        KR_TRY(value, from_setting(*text, std::type_identity<T>()));
      }
      const auto encoded = [&] { return value ? std::optional(to_setting(*value)) : std::nullopt; };
      const auto before = encoded();  // the stored text may have fields that T lacks
      KR_CHECK(change(value));
      if (auto after = encoded(); after != before) text = std::move(after);
      return {};
    };
    return update_text(std::move(name), std::move(as_text), busy);
  }

  /// Makes all of the changes in one log entry, or none.
  net::Task<bool> put_all(std::vector<SettingChange> changes) const;

  // For callers that do not know the kind. Writing a setting of no declared kind fails.
  net::Task<bool> put_text(std::string name, std::optional<std::string> text, Revision revision = {}) const;
  net::Task<> update_text(std::string name, Change<std::string> change, Code busy = Code::kConflict) const;

 private:
  Client& client_;
};

}  // namespace kraken::metadata
