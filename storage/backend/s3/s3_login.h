#pragma once
// Credentials for S3. Without `credentials`, the first source that the settings or the environment name is used, in the
// order of AWS's SDKs. The instance metadata service is never tried automatically. Threads: any loop.

#include <string>
#include <variant>

#include "config/tree.h"
#include "http/client.h"
#include "http/url.h"
#include "storage/backend/renewed.h"
#include "storage/backend/s3/sigv4.h"

namespace kraken::config {
struct S3Backend;
}

namespace kraken::net {
class FilePool;
}

namespace kraken::backend {

/// `credentials: container`. An agent of ECS or EKS answers at the address that it puts into the environment.
struct S3Container {
  http::Url server;
  std::string authorization;       // what it wants to be shown
  std::string authorization_file;  // or where that is, which is replaced now and then
};
/// `credentials: web_identity`. STS gives them to a role, for a token of somebody whom the role trusts.
struct S3Identity {
  http::Url server;
  std::string role;
  std::string session;     // by which logs know it
  std::string token_file;  // is replaced now and then
};
/// `credentials: instance`. The metadata service of EC2 has those of the host's role.
struct S3Instance {
  http::Url server;
};
/// `credentials: profile`. Keys in AWS's shared credentials file, which may be rotated.
struct S3Profile {
  std::string file;
  std::string name;
};

class S3Login {
 public:
  using Who = std::variant<sigv4::Credentials, S3Container, S3Identity, S3Instance, S3Profile>;
  /// By the settings and the environment's variables, which are those of AWS's own SDKs. Nobody is asked.
  /// kInvalidArgument says what is missing.
  static Result<Who> who(const config::S3Backend& settings, const config::Environment& environment);

  /// `tls` for every https. Client, files and clock outlive it.
  S3Login(http::Client& client, net::FilePool& files, Who who, std::shared_ptr<const net::TlsClient> tls,
          const Clock& clock);

  /// Good for a while yet.
  net::Task<sigv4::Credentials> credentials();
  /// The service says that these have ended. False: there are no others.
  bool drop(const sigv4::Credentials& ended);

 private:
  using Given = Lasting<sigv4::Credentials>;
  net::Task<Given> ask();
  net::Task<Given> ask_container(S3Container container);
  net::Task<Given> ask_sts(S3Identity identity);
  net::Task<Given> ask_instance(S3Instance instance);
  net::Task<std::string> text_from(http::Url url, http::Method method, http::Headers headers, std::string body);
  net::Task<Given> read_profile(S3Profile profile);
  Result<Given> given_in(std::string_view json) const;
  Duration until(const std::string& expiration) const;

  http::Client& client_;
  net::FilePool& files_;
  const Who who_;
  const std::shared_ptr<const net::TlsClient> tls_;
  const Clock& clock_;
  Renewed<sigv4::Credentials> renewed_;
};

}  // namespace kraken::backend
