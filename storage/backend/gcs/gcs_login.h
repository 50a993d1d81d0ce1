#pragma once
// Who speaks to Google Cloud Storage, and the tokens that it is given: a service account by its key, the account of
// this host, or somebody for whom another service vouches. The metadata service is used only with `credentials:
// instance`. Threads: any loop.

#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "config/tree.h"
#include "http/client.h"
#include "storage/backend/gcs/gcs_account.h"
#include "storage/backend/redirect.h"
#include "storage/backend/renewed.h"

namespace kraken::config {
struct GcsBackend;
}

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

/// `credentials: instance`. The metadata service of Google's hosts, and of GKE for an account of a pod's.
struct GcsInstance {
  http::Url server;
};

/// `credentials: web_identity`, workload identity federation in Google's words: a token of another service in exchange
/// for Google's.
struct GcsIdentity {
  /// The JSON file that `gcloud iam workload-identity-pools create-cred-config` writes. kInvalidArgument.
  static Result<GcsIdentity> parse(std::string_view json);

  std::string audience;
  std::string token_type;
  http::Url token_server;
  std::string token_file;                      // is replaced now and then
  std::string token_field;                     // of the file's JSON; "": the file is the token
  std::optional<http::Url> impersonated;       // where that token gets one of a service account
  std::optional<http::Url> token_source = {};  // serves the token, instead of `token_file`
  http::Headers source_headers = {};
};

class GcsLogin {
 public:
  using Who = std::variant<GcsAccount, GcsInstance, GcsIdentity>;
  /// By the settings and the environment's variables, which are those of Google's own libraries. None: the settings
  /// name nobody. Nobody is asked. Reads the file of a key.
  static Result<std::optional<Who>> who(const config::GcsBackend& settings, const config::Environment& environment);

  /// `storage`: the host that tokens are for. A file that names a token server must not lead from there into a private
  /// network. Client, files and clock outlive it.
  GcsLogin(http::Client& client, net::FilePool& files, Who who, std::string storage, Elsewhere elsewhere,
           const Clock& clock);

  /// Good for a while yet.
  net::Task<std::string> token() { return renewed_.get(); }
  /// The service did not take this one, so that another is needed.
  void drop(const std::string& token) { renewed_.drop(token); }

 private:
  using Given = Lasting<std::string>;
  net::Task<Given> ask();
  net::Task<Given> ask_for(GcsAccount account);
  net::Task<Given> ask_instance(GcsInstance instance);
  net::Task<std::string> subject_token(GcsIdentity identity);
  net::Task<Given> exchange(GcsIdentity identity);
  /// A service account's token, for one that may speak for it.
  net::Task<Given> impersonate(http::Url server, std::string token);
  /// An answer of 200, from a server that the settings name or one that a file does.
  enum class Named : std::uint8_t { kBySettings, kByFile };
  net::Task<std::string> answer_of(http::Url server, Named named, http::ClientRequest request);

  http::Client& client_;
  net::FilePool& files_;
  const Who who_;
  const std::string storage_;
  const Elsewhere elsewhere_;
  const Clock& clock_;
  Renewed<std::string> renewed_;
};

}  // namespace kraken::backend
