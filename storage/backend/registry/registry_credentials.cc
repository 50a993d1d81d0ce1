#include "storage/backend/registry/registry_credentials.h"

#include "src/base/json_fields.h"
#include "src/core/base64.h"
#include "src/net/deadline.h"
#include "src/net/program.h"
#include "storage/backend/secret_file.h"

namespace kraken::backend {
namespace {

struct HelperOutput {
  std::string username{}, secret{};
  void fields(this auto& s, auto each) {
    each("Username", s.username);
    each("Secret", s.secret);
  }
};

}  // namespace

std::string RegistryCredentials::Value::basic() const { return "Basic " + base64(username + ":" + password); }

net::Task<RegistryCredentials::Value> RegistryCredentials::get() {
  if (!source_.helper.empty()) {
    auto given = co_await from_helper_.get();
    if (given || source_.fixed.empty() || given.error().code == Code::kCancelled) co_return given;
  }
  Value value = source_.fixed;
  if (!source_.password_file.empty()) {
    KR_CO_TRY(value.password, co_await read_secret(files_, source_.password_file));
  }
  co_return value;
}

net::Task<Lasting<RegistryCredentials::Value>> RegistryCredentials::run_helper() const {
  using namespace std::chrono_literals;
  const std::string program = "docker-credential-" + source_.helper;
  const auto ended = co_await net::with_deadline(10s, net::run_program({program, "get"}, source_.server), program);
  if (!ended)
    co_return fail(ended.error().code == Code::kCancelled ? Code::kCancelled : Code::kDenied, "credsStore: {}",
                   ended.error().detail);
  const auto output = parse_message<HelperOutput>(ended->output).value_or(HelperOutput());
  Value value{.username = output.username, .password = output.secret};
  // The output may contain a secret, so the error omits it.
  if (ended->code != 0 || value.username.empty() || value.password.empty())
    co_return fail(Code::kDenied, "{0} returned no credentials (exit code {1}); run `echo {2} | {0} get` to see why",
                   program, ended->code, source_.server);
  if (value.username == "<token>") value = {.identity_token = value.password};
  co_return Lasting<Value>{std::move(value), 10min};
}

}  // namespace kraken::backend
