#pragma once
// Requests to one bucket of Google Cloud Storage, by its JSON API: with a login, and what its answers mean as errors
// (backend.h). Threads: any loop.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "http/client.h"
#include "storage/backend/gcs/gcs_login.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {

struct GcsAccess {
  http::Url endpoint;
  std::shared_ptr<const net::TlsClient> tls;  // for every https
  std::string bucket;
  std::optional<GcsLogin::Who> who;  // none: an emulator, which asks for no login
  Elsewhere elsewhere = {};          // who gives tokens
};

struct GcsRequest {
  http::Method method = http::Method::kGet;
  std::string target = {};
  std::string name = {};  // of the object that it is about; "": the bucket
  http::Headers headers = {};
  std::variant<std::string, http::FileBody> body = {};
  bool is_in_session = false;  // then 308 is a good answer: the service waits for more
};

class GcsService {
 public:
  /// Not escaped.
  using Query = std::vector<std::pair<std::string, std::string>>;

  /// `client`, `files` and `clock` outlive it.
  GcsService(http::Client& client, net::FilePool& files, GcsAccess access, const Clock& clock);

  // Targets of requests.
  std::string objects(const Query& query) const;
  std::string object(std::string_view name, const Query& query) const;
  std::string uploads(const Query& query) const;

  /// A good answer; any other is an error.
  net::Task<http::ClientResponse> ask(GcsRequest request);
  /// Sends a write, and returns its whole response. If none arrives, the write may still have happened.
  net::Task<WholeAnswer> change(GcsRequest request);

 private:
  http::ClientRequest with_login(const GcsRequest& request, const std::string& token) const;
  Error refusal(const GcsRequest& request, int status, std::string_view text) const;

  http::Client& client_;
  const GcsAccess access_;
  const std::unique_ptr<GcsLogin> login_;  // null: none
};

}  // namespace kraken::backend
