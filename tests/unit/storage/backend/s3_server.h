#pragma once
// The S3 server of the tests: the one that the environment names, or one of s3_server.py, started once for this
// process.
//   KRAKEN_TEST_S3_ENDPOINT=host:port KRAKEN_TEST_S3_BUCKET=.. KRAKEN_TEST_S3_REGION=.. AWS_ACCESS_KEY_ID=..
//   AWS_SECRET_ACCESS_KEY=..

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>

#include "config/backends.h"
#include "http/client.h"
#include "src/base/file.h"
#include "src/net/file_pool.h"
#include "storage/backend/s3/s3.h"
#include "tests/unit/temporary_folder.h"

namespace kraken::backend::test {

/// Ends with this process, however that ends: then its standard input is closed.
class S3Server {
 public:
  S3Server() {
    const std::filesystem::path ready = folder_.path() / "ready";
    // Where it cannot start, the file is there at once, and empty.
    const std::string command = fmt::format("python3 '{0}' '{1}' || : > '{1}'", KR_S3_SERVER, ready.string());
    server_ = ::popen(command.c_str(), "we");
    for (int tries = 0; tries < 3000 && !std::filesystem::exists(ready); ++tries)
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    std::istringstream lines(file::read_all(ready, 1000).value_or(""));
    lines >> settings_.endpoint >> settings_.bucket >> settings_.aws_access_key_id >>
        settings_.aws_secret_access_key.text;
    if (!lines) throw std::runtime_error("no S3 server; why is said above");
  }
  ~S3Server() {
    if (server_ != nullptr) ::pclose(server_);
  }
  const config::S3Backend& settings() const { return settings_; }

 private:
  const kraken::test::TemporaryFolder folder_;
  std::FILE* server_ = nullptr;
  config::S3Backend settings_{.region = "eu-central-1", .disable_ssl = true};
};

/// A port of 127.0.0.1 that nobody else can take, and where nobody listens.
class ClosedPort {
 public:
  ClosedPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    if (::bind(socket_.get(), any, length) != 0 || ::getsockname(socket_.get(), any, &length) != 0)
      throw std::runtime_error("no port is free");
    port_ = ntohs(address.sin_port);
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  const UniqueFd socket_;
  std::uint16_t port_ = 0;
};

inline config::S3Backend mock_s3_settings() {
  static const S3Server server;
  return server.settings();
}

/// For the mock's bucket with Object Lock, a KMS policy and transient errors.
inline config::S3Backend strict_s3_settings() {
  config::S3Backend settings = mock_s3_settings();
  settings.bucket = "strict";
  settings.sse = "aws:kms";
  settings.sse_kms_key_id = "alias/images";
  settings.storage_class = "STANDARD_IA";
  return settings;
}

inline config::S3Backend s3_settings() {
  const auto named = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value == nullptr ? "" : value);
  };
  const std::string endpoint = named("KRAKEN_TEST_S3_ENDPOINT");
  if (!endpoint.empty())
    return {.region = named("KRAKEN_TEST_S3_REGION"),
            .bucket = named("KRAKEN_TEST_S3_BUCKET"),
            .endpoint = endpoint,
            .disable_ssl = true};
  return mock_s3_settings();
}

inline S3::Options s3_options(const config::S3Backend& settings = s3_settings()) {
  return S3::options_of(settings,
                        [](const std::string& name) -> std::optional<std::string> {
                          const char* value = std::getenv(name.c_str());
                          return value == nullptr ? std::nullopt : std::optional<std::string>(value);
                        })
      .value();
}

}  // namespace kraken::backend::test
