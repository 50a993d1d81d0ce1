// kraken cert ca | issue | show: the cluster's own authority, as plain files, and what is wrong with a certificate.

#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/base/secret.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/issue.h"
#include "src/net/stream.h"
#include "src/net/x509.h"
#include "tools/access/cert_token_command.h"
#include "tools/caller.h"
#include "tools/command.h"

namespace kraken::tools {
namespace {

using nlohmann::json;
using std::filesystem::path;

constexpr std::uint32_t kAuthorityDays = 3650;
constexpr std::uint32_t kDays = 365;
constexpr const char* kAgentsAuthority = "agents-ca";
constexpr unsigned kSecret = 0600;
constexpr unsigned kPublic = 0644;
constexpr Duration kLookMax = std::chrono::seconds(10);
constexpr std::uint16_t kDefaultPort = 15000;

struct Words {
  std::string dir = "pki";
  std::string cluster = "kraken";
  std::string passphrase_file;
  std::string role;
  std::string label;
  std::vector<std::string> hosts;
  std::string out;
  std::uint32_t days = 0;
  bool replace = false;
  std::vector<std::string> shown;
  std::string authority;
};

Duration days(std::uint32_t count) { return std::chrono::hours(24) * count; }

std::string day_of(WallTime time) {
  const std::chrono::year_month_day day(std::chrono::floor<std::chrono::days>(time));
  return fmt::format("{:04}-{:02}-{:02}", static_cast<int>(day.year()), static_cast<unsigned>(day.month()),
                     static_cast<unsigned>(day.day()));
}

struct NewFile {
  path where;
  std::string text;
  unsigned mode;
};

/// All or, if one is there already, none; `replace` asks for it.
Result<> write_new(const std::vector<NewFile>& files, bool replace) {
  for (const NewFile& file : files) {
    std::error_code ec;
    if (!replace && std::filesystem::exists(file.where, ec))
      return fail(Code::kAlreadyExists, "{} already exists; pass --replace to overwrite it", file.where.string());
  }
  for (const NewFile& file : files) {
    KR_CHECK(file::make_folders(file.where.parent_path()));
    KR_CHECK(file::replace(file.where, file.text, file.mode));
    fmt::print("{}\n", file.where.string());
  }
  return {};
}

Result<> make_ca(const Words& words) {
  std::string secret;
  if (!words.passphrase_file.empty()) {
    KR_TRY(secret, read_secret(words.passphrase_file));
  }
  KR_TRY(const net::Issued made, net::make_authority(words.cluster, secret, days(words.days), system_clock().wall()));
  const path folder(words.dir);
  const std::vector<NewFile> files{{folder / "ca.key", made.key, kSecret},
                                   {folder / "ca.crt", made.certificate, kPublic}};
  return write_new(files, words.replace);
}

Result<> issue(const Words& words) {
  const path folder(words.dir);
  net::TlsFiles authority;
  KR_TRY(authority.certificate, net::PemFile::read(folder / "ca.crt"));
  KR_TRY(authority.key, net::PemFile::read(folder / "ca.key"));
  KR_TRY(authority.passphrase, net::PemFile::read(words.passphrase_file));
  const net::CertificateRequest request{
      .role = words.role, .label = words.label, .hosts = words.hosts, .lifetime = days(words.days)};
  const WallTime now = system_clock().wall();
  KR_TRY(const net::Issued made, words.role == kAgentsAuthority
                                     ? net::make_agents_authority(authority, request.lifetime, now)
                                     : net::issue(authority, request, now));
  const path out = words.out.empty() ? folder / words.label : path(words.out);
  // What docker, podman and skopeo look for in a folder of certificates.
  const std::string ending = words.role == "client" ? ".cert" : ".crt";
  std::vector<NewFile> files{{out / (words.role + ".key"), made.key, kSecret},
                             {out / (words.role + ending), made.certificate, kPublic}};
  KR_CHECK(write_new(files, words.replace));
  return write_new({{out / "ca.crt", authority.certificate.text, kPublic}}, true);
}

struct Shown {
  std::string of;  // a file, or host:port
  std::vector<net::CertificateFacts> chain;
  std::vector<std::string> wrong;
  std::string ca = {};  // the fingerprint of the given CA that has signed it
};

void check_chain(const net::PemFile& file, const std::vector<net::PemFile>& authorities, Shown& shown) {
  const WallTime now = system_clock().wall();
  if (std::string why = net::why_not_trusted(file, authorities, true, now); !why.empty())
    shown.wrong.push_back(std::move(why));
  const std::string root = net::root_of(file, authorities, now).value_or("");
  if (const auto facts = net::read_certificates({.path = "the CA", .text = root}))
    shown.ca = facts->front().fingerprint;
}

/// The key beside a certificate, by its name.
void check_key(const net::PemFile& certificate, Shown& shown) {
  const path beside = path(certificate.path).replace_extension(".key");
  struct stat status{};
  if (::stat(beside.c_str(), &status) != 0) return;
  if ((status.st_mode & 037) != 0)  // the group may read: that is how Kubernetes' fsGroup shares a key
    shown.wrong.push_back(fmt::format("{} is accessible to other users; run chmod 600 on it", beside.string()));
  const auto key = net::PemFile::read(beside);
  if (!key) return;  // another user's, as it should be
  const auto fits = net::is_key_of(*key, {}, certificate);
  if (fits && !*fits) shown.wrong.push_back(fmt::format("key {} does not match the certificate", beside.string()));
}

Result<Shown> look_at_file(const std::string& name, std::vector<net::PemFile> authorities) {
  KR_TRY(const net::PemFile file, net::PemFile::read(name));
  Shown shown{.of = name, .chain = {}, .wrong = {}};
  KR_TRY(shown.chain, net::read_certificates(file));
  if (authorities.empty()) {
    const auto beside = net::PemFile::read(path(name).replace_filename("ca.crt"));
    if (beside) authorities.push_back(*beside);
  }
  check_chain(file, authorities, shown);
  check_key(file, shown);
  return shown;
}

net::Task<std::string> ask_for_chain(Target target) {
  KR_CO_TRY(const auto onlooker, net::TlsClient::make_onlooker());
  KR_CO_TRY(net::Socket socket, co_await net::dial(target.host, target.port, kLookMax));
  net::Stream stream(std::move(socket));
  net::Watchdog watchdog(stream.socket());
  watchdog.arm(kLookMax);
  auto secured = co_await stream.secure(*onlooker, target.host, &watchdog);
  if (!secured) co_return std::unexpected(std::move(secured).error());
  co_return stream.shown();
}

Result<Shown> look_at_server(const std::string& name, const std::vector<net::PemFile>& authorities) {
  KR_TRY(const Target target, parse_target(name, kDefaultPort));
  net::Loops loops(1, "cert");
  auto chain = net::block_on(loops.at(0).executor(), ask_for_chain(target));
  loops.stop();
  if (!chain) return std::unexpected(std::move(chain).error().within(name));
  const net::PemFile file{.path = name, .text = *std::move(chain)};
  Shown shown{.of = name, .chain = {}, .wrong = {}};
  KR_TRY(shown.chain, net::read_certificates(file));
  check_chain(file, authorities, shown);
  if (!net::names_host(file, target.host))
    shown.wrong.push_back(
        fmt::format("the certificate is not valid for {}, so clients will reject it; reissue it with that --host, or "
                    "for a generated certificate add the name to registry.names",
                    target.host));
  return shown;
}

void print(const Shown& shown) {
  fmt::print("{}\n", shown.of);
  for (const net::CertificateFacts& one : shown.chain) {
    fmt::print("  subject    {}\n", printable(one.identity.empty() ? one.subject : one.identity));
    if (!one.hosts.empty()) fmt::print("  names      {}\n", printable(fmt::to_string(fmt::join(one.hosts, ", "))));
    fmt::print("  issuer     {}\n", printable(one.issuer));
    fmt::print("  valid      {} to {}\n", day_of(one.from), day_of(one.until));
    fmt::print("  SHA-256    {}\n", one.fingerprint);
  }
  if (!shown.ca.empty()) fmt::print("  CA SHA-256 {}\n", shown.ca);
  for (const std::string& wrong : shown.wrong) fmt::print("  PROBLEM    {}\n", wrong);
}

json to_json(const Shown& shown) {
  json chain = json::array();
  for (const net::CertificateFacts& one : shown.chain)
    chain.push_back({{"subject", one.subject},
                     {"identity", one.identity},
                     {"names", one.hosts},
                     {"issuer", one.issuer},
                     {"from", std::chrono::system_clock::to_time_t(one.from)},
                     {"until", std::chrono::system_clock::to_time_t(one.until)},
                     {"sha256", one.fingerprint}});
  return {{"of", shown.of}, {"chain", std::move(chain)}, {"ca_sha256", shown.ca}, {"wrong", shown.wrong}};
}

int show(const Words& words, Output output) {
  std::vector<net::PemFile> authorities;
  if (!words.authority.empty()) {
    auto authority = net::PemFile::read(words.authority);
    if (!authority) return report(authority.error(), "cert show");
    authorities.push_back(*std::move(authority));
  }
  bool is_good = true;
  json all = json::array();
  for (const std::string& name : words.shown) {
    std::error_code ec;
    const auto seen = std::filesystem::exists(name, ec) || name.find('/') != std::string::npos
                          ? look_at_file(name, authorities)
                          : look_at_server(name, authorities);
    if (!seen) return report(seen.error(), "cert show");
    is_good = is_good && seen->wrong.empty();
    if (output == Output::kJson)
      all.push_back(to_json(*seen));
    else
      print(*seen);
  }
  if (output == Output::kJson) fmt::print("{}\n", all.dump(2));
  return is_good ? kExitOk : kExitFailed;
}

int outcome(const Result<>& done, const char* what) {
  if (done) return kExitOk;
  return report(done.error(), what);
}

CLI::App* add_maker(CLI::App& cert, const std::shared_ptr<Words>& words, const char* name, const char* help,
                    std::uint32_t usual_days) {
  CLI::App* command = add_command(cert, name, help);
  command->add_option("--dir", words->dir, "Use this directory for ca.crt and ca.key")->capture_default_str();
  command->add_option("--passphrase-file", words->passphrase_file,
                      "Read the passphrase of ca.key from the first line of this file");
  command->add_option_function<std::uint32_t>(
      "--days", [words](std::uint32_t count) { words->days = count; },
      fmt::format("Set the validity period in days (default: {})", usual_days));
  command->add_flag("--replace", words->replace, "Overwrite existing files");
  return command;
}

}  // namespace

void add_cert(CLI::App& app, Invocation& invocation) {
  CLI::App* cert = add_command(app, "cert", "Manage TLS certificates and agent join tokens", kAccessGroup);
  cert->require_subcommand(1);
  auto words = std::make_shared<Words>();

  CLI::App* ca = add_maker(*cert, words, "ca", "Create the cluster's certificate authority (CA)", kAuthorityDays);
  ca->add_option("--cluster", words->cluster, "Set the cluster name used in certificates")->capture_default_str();
  ca->callback([&invocation, words] {
    if (words->days == 0) words->days = kAuthorityDays;
    invocation.run = [words] { return outcome(make_ca(*words), "cert ca"); };
  });

  CLI::App* issued = add_maker(*cert, words, "issue", "Issue a certificate for a node, agent or client", kDays);
  issued
      ->add_option("role", words->role,
                   "Certificate type; agents-ca is the intermediate CA with which nodes enroll agents")
      ->required()
      ->check(CLI::IsMember({"node", "agent", "client", kAgentsAuthority}));
  issued->add_option("--label", words->label, "Set the identity: a node label, agent name or client name");
  issued->add_option("--host", words->hosts, "Add a DNS name or IP address to the certificate (repeatable)")
      ->allow_extra_args(false);
  issued->add_option("--out", words->out, "Write the files to this directory (default: LABEL under --dir)")
      ->type_name("DIR");
  issued->footer(
      "Example:\n"
      "  kraken cert ca --dir pki\n"
      "  kraken cert issue node --dir pki --label origin0 --host 10.0.0.1\n\n"
      "Copy the output directory to the host and set `tls.dir` to it.\n"
      "A client's directory works as a certificate directory for Docker, Podman and skopeo.");
  issued->callback([&invocation, words] {
    const bool is_authority = words->role == kAgentsAuthority;
    // Whose certificates are renewed without anybody looking must not end before the cluster's own authority.
    if (words->days == 0) words->days = is_authority ? kAuthorityDays : kDays;
    if (is_authority) words->label = words->role;
    if (words->label.empty()) throw CLI::RequiredError("--label");
    if (words->hosts.empty() && words->role == "node") throw CLI::RequiredError("--host");
    invocation.run = [words] { return outcome(issue(*words), "cert issue"); };
  });

  add_cert_automation(*cert, invocation);
  add_cert_token(*cert, invocation);
  add_cert_revoke(*cert, invocation);

  CLI::App* look = add_command(*cert, "show", "Show and verify the certificate in a file or on a server");
  look->add_option("what", words->shown, "Certificate files or HOST:PORT addresses")->required();
  look->add_option("--ca", words->authority,
                   "Trust this CA in addition to the system's (default for a file: ca.crt next to it)");
  add_output_option(*look, invocation);
  look->footer(
      "Example:\n"
      "  kraken cert show /etc/kraken/tls/node.crt 10.0.0.1:5000 --ca /etc/kraken/tls/ca.crt\n\n"
      "Exits with 1 if any certificate has a problem.");
  look->callback(
      [&invocation, words] { invocation.run = [&invocation, words] { return show(*words, invocation.output); }; });
}

}  // namespace kraken::tools
