#pragma once
// The prelude of every request where there is a section `access`: who asks, and whether he may, before anything is
// looked up. So an answer tells nothing of what there is.
//
// Who asks is known by the password or token in Authorization, else by the certificate that his connection showed, else
// he is "anyone". A node's request for somebody else was decided by that node, and says for whom it is. Threads: any.

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "config/access.h"
#include "http/guard.h"
#include "src/access/audit.h"
#include "src/access/directory.h"
#include "src/access/explain.h"
#include "src/access/guesses.h"
#include "src/access/issuers.h"
#include "src/access/passwords.h"
#include "src/access/rules.h"
#include "src/access/tokens.h"

namespace kraken::access {

class Gate final : public http::Guard {
 public:
  /// Blocks. kInvalidArgument: what is wrong with `access`, or the certificate is of no node. `pool` outlives it.
  static Result<std::shared_ptr<Gate>> open(const config::Access& access,
                                            std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);

  net::Task<Verdict> judge(http::RequestHead& head, const http::Way& way, http::Need need) override;
  net::Task<void> write_down(std::string record, int status) override;
  bool may(const http::RequestHead& head, http::Verb verb, std::string_view repository) const override;

  /// From now on, for requests that begin. An error changes nothing. Blocks.
  Result<> take(const config::Access& access);
  /// What the cluster itself says of users and rights, besides the configuration. From now on, for requests that begin.
  void share(Directory directory);
  /// Of that, the state (Directory::state); "": nothing is known yet.
  std::string shared_state() const;
  /// In its configuration.
  bool has_rules_of_its_own() const;
  Explanation explain(const std::string& subject, http::Verb verb, const std::string& repository) const;
  /// Looks at the file of users again, and logs what is wrong with it: then the ones before stay. Blocks.
  void refresh();
  /// Does so every ten seconds, until it is cancelled.
  net::Task<void> watch(net::FilePool& pool);

  struct Login {
    Token token;
    std::optional<http::Answer> refusal;
  };
  /// A token for whom the request's Authorization, or `login` ("user:password"), names; for anyone where there is none.
  /// It is good for what he may do of `asked`.
  net::Task<Login> log_in(const http::RequestHead& head, std::string login, std::vector<Scope> asked);
  const Tokens& tokens() const { return tokens_; }

 private:
  struct Caller {
    std::string subject;
    std::optional<Token> token = std::nullopt;  // where he showed one: he may do no more than it says
    std::string wrong = {};                     // with his password or token; then he is nobody
    std::string tried = {};                     // to log in so, and was wrong
    std::chrono::seconds wait{};                // before he may try a password again
  };
  Gate(std::shared_ptr<const net::Certificates> certificates, net::FilePool& pool);
  /// What counts from now on, of the file, the configuration and the cluster. REQUIRES: changing_ is held.
  Result<> put_together(const std::vector<config::AccessRule>& configured);
  bool is_node(const http::Way& way) const;
  std::string subject_of(const http::Way& way) const;
  std::shared_ptr<const Rules> rules() const;
  net::Task<Caller> caller_of_login(std::string login, std::string address);
  net::Task<Caller> caller_of_issuer(std::string token, bool goes_on);
  Caller caller_of_token(Result<Token> token) const;
  net::Task<Caller> identify(const http::RequestHead& head, const http::Way& way, bool goes_on);
  net::Task<std::optional<http::Answer>> refusal(http::RequestHead& head, const http::Way& way, const http::Need& need,
                                                 Caller& caller);
  config::Access::Audit audited() const;
  std::string record_of(const http::RequestHead& head, const http::Need& need, const Caller& caller) const;
  static http::Answer ask_to_wait(const http::RequestHead& head, const Caller& caller);
  http::Answer ask_for_login(const http::RequestHead& head, const http::Way& way, const std::string& scope,
                             std::string_view error, const std::string& message) const;
  std::optional<http::Answer> decide(const http::RequestHead& head, const http::Way& way, const http::Need& need,
                                     const Caller& caller) const;

  const std::shared_ptr<const net::Certificates> certificates_;
  const Tokens tokens_;
  Passwords passwords_;
  Issuers issuers_;
  Guesses guesses_;
  Audit audit_;
  mutable std::mutex changing_;  // held while what follows is changed, and before mutex_
  Htpasswd file_;                // by changing_, as the next
  Directory directory_;
  mutable std::mutex mutex_;
  config::Access access_;
  std::shared_ptr<const Rules> rules_;
  std::string error_;  // of the file of users, when it was last read
};

}  // namespace kraken::access
