// kraken cert ca | issue | show: the cluster's own authority, as plain files, and what is wrong with a certificate.

#include <sys/stat.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "src/base/file.h"
#include "src/base/printable.h"
#include "src/base/secret.h"
#include "src/base/time_text.h"
#include "src/net/deadline.h"
#include "src/net/dial.h"
#include "src/net/issue.h"
#include "src/net/stream.h"
#include "src/net/x509.h"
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

struct MakeArguments {
  std::string dir = "pki";
  std::string passphrase_file;
  std::uint32_t day_count = 0;  // Zero selects the default.
  bool replace = false;

  void declare_files(Options& options, std::uint32_t usual_days) {
    options.add("--dir", dir, arg::kDirectory, "Use this directory for ca.crt and ca.key").shows_default();
    options.add("--passphrase-file", passphrase_file, arg::kFile,
                "Read the passphrase of ca.key from the first line of this file");
    options.add("--days", day_count, fmt::format("Set the validity period in days (default: {})", usual_days));
    options.add("--replace", replace, "Overwrite existing files");
  }
  Duration lifetime(std::uint32_t usual_days) const {
    return std::chrono::hours(24) * (day_count != 0 ? day_count : usual_days);
  }
};

struct AuthorityArguments : MakeArguments {
  std::string cluster = "kraken";

  void declare(Options& options) {
    declare_files(options, kAuthorityDays);
    options.add("--cluster", cluster, arg::text("CLUSTER"), "Set the cluster name used in certificates")
        .shows_default();
  }
};

struct IssueArguments : MakeArguments {
  std::string role, label, out;
  std::vector<std::string> hosts;

  void declare(Options& options) {
    declare_files(options, kDays);
    options
        .add("role", role, arg::choice("TEXT", "node,agent,client,agents-ca"),
             "Certificate type; agents-ca is the intermediate CA with which nodes enroll agents")
        .required();
    options.add("--label", label, arg::text("LABEL"), "Set the identity: a node label, agent name or client name");
    options.add("--host", hosts, arg::kHost, "Add a DNS name or IP address to the certificate (repeatable)")
        .one_at_a_time();
    options.add("--out", out, arg::kDirectory, "Write the files to this directory (default: LABEL under --dir)");
    options.refuse_if([this] { return label.empty() && role != kAgentsAuthority; }, "--label is required");
    options.refuse_if([this] { return hosts.empty() && role == "node"; }, "--host is required");
  }
};

struct ShowCertificateArguments {
  std::vector<std::string> names;
  std::string authority;

  void declare(Options& options) {
    options.add("what", names, arg::kText, "Certificate files or HOST:PORT addresses").required();
    options.add("--ca", authority, arg::kFile,
                "Trust this CA in addition to the system's (default for a file: ca.crt next to it)");
    options.output();
  }
};

std::string day_of(WallTime time) { return format_time(time, TimeForm::kDate); }

struct NewFile {
  path where;
  std::string text;
  unsigned mode;
};

/// All or, if one is there already, none; `replace` asks for it.
Result<> write_new(const std::vector<NewFile>& files, bool replace, Printer& out) {
  for (const NewFile& file : files) {
    std::error_code ec;
    if (!replace && std::filesystem::exists(file.where, ec))
      return fail(Code::kAlreadyExists, "{} already exists; pass --replace to overwrite it", file.where.string());
  }
  for (const NewFile& file : files) {
    KR_CHECK(file::make_folders(file.where.parent_path()));
    KR_CHECK(file::replace(file.where, file.text, file.mode));
    out.print("{}\n", file.where.string());
  }
  return {};
}

Result<> write_authority(const AuthorityArguments& arguments, Printer& out) {
  std::string secret;
  if (!arguments.passphrase_file.empty()) {
    KR_TRY(secret, read_secret(arguments.passphrase_file));
  }
  KR_TRY(const net::Issued made,
         net::make_authority(arguments.cluster, secret, arguments.lifetime(kAuthorityDays), system_clock().wall()));
  const path folder(arguments.dir);
  const std::vector<NewFile> files{{folder / "ca.key", made.key, kSecret},
                                   {folder / "ca.crt", made.certificate, kPublic}};
  return write_new(files, arguments.replace, out);
}

Result<> write_certificate(const IssueArguments& arguments, Printer& out) {
  const bool is_authority = arguments.role == kAgentsAuthority;
  const std::string label = is_authority ? arguments.role : arguments.label;
  const path folder(arguments.dir);
  net::TlsFiles authority;
  KR_TRY(authority.certificate, net::PemFile::read(folder / "ca.crt"));
  KR_TRY(authority.key, net::PemFile::read(folder / "ca.key"));
  KR_TRY(authority.passphrase, net::PemFile::read(arguments.passphrase_file));
  // Nobody watches the renewal of agents' certificates, so their CA must last as long as the cluster's.
  const net::CertificateRequest request{.role = arguments.role,
                                        .label = label,
                                        .hosts = arguments.hosts,
                                        .lifetime = arguments.lifetime(is_authority ? kAuthorityDays : kDays)};
  const WallTime now = system_clock().wall();
  KR_TRY(const net::Issued made, is_authority ? net::make_agents_authority(authority, request.lifetime, now)
                                              : net::issue(authority, request, now));
  const path target = arguments.out.empty() ? folder / label : path(arguments.out);
  // What docker, podman and skopeo look for in a folder of certificates.
  const std::string ending = arguments.role == "client" ? ".cert" : ".crt";
  std::vector<NewFile> files{{target / (arguments.role + ".key"), made.key, kSecret},
                             {target / (arguments.role + ending), made.certificate, kPublic}};
  KR_CHECK(write_new(files, arguments.replace, out));
  return write_new({{target / "ca.crt", authority.certificate.text, kPublic}}, true, out);
}

Outcome make_authority_files(const AuthorityArguments& arguments, Printer& out) {
  return outcome_of(write_authority(arguments, out), "cert ca");
}

Outcome issue_certificate(const IssueArguments& arguments, Printer& out) {
  return outcome_of(write_certificate(arguments, out), "cert issue");
}

struct CheckedChain {
  std::string of;  // a file, or host:port
  std::vector<net::CertificateFacts> chain;
  std::vector<std::string> wrong;
  std::string ca = {};  // the fingerprint of the given CA that has signed it
};

void check_chain(const net::PemFile& file, const std::vector<net::PemFile>& authorities, CheckedChain& shown) {
  const WallTime now = system_clock().wall();
  if (std::string why = net::why_not_trusted(file, authorities, true, now); !why.empty())
    shown.wrong.push_back(std::move(why));
  const std::string root = net::root_of(file, authorities, now).value_or("");
  if (const auto facts = net::read_certificates({.path = "the CA", .text = root}))
    shown.ca = facts->front().fingerprint;
}

/// The key beside a certificate, by its name.
void check_key(const net::PemFile& certificate, CheckedChain& shown) {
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

Result<CheckedChain> look_at_file(const std::string& name, std::vector<net::PemFile> authorities) {
  KR_TRY(const net::PemFile file, net::PemFile::read(name));
  CheckedChain shown{.of = name, .chain = {}, .wrong = {}};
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

Result<CheckedChain> look_at_server(const std::string& name, const std::vector<net::PemFile>& authorities) {
  KR_TRY(const Target target, parse_target(name, kDefaultPort));
  net::Loops loops(1, "cert");
  auto chain = net::block_on(loops.at(0).executor(), ask_for_chain(target));
  loops.stop();
  if (!chain) return std::unexpected(std::move(chain).error().within(name));
  const net::PemFile file{.path = name, .text = *std::move(chain)};
  CheckedChain shown{.of = name, .chain = {}, .wrong = {}};
  KR_TRY(shown.chain, net::read_certificates(file));
  check_chain(file, authorities, shown);
  if (!net::names_host(file, target.host))
    shown.wrong.push_back(
        fmt::format("the certificate is not valid for {}, so clients will reject it; reissue it with that --host, or "
                    "for a generated certificate add the name to registry.names",
                    target.host));
  return shown;
}

std::string chain_text(const CheckedChain& shown) {
  std::string text = shown.of + "\n";
  for (const net::CertificateFacts& one : shown.chain) {
    append_to(text, "  subject    {}\n", printable(one.identity.empty() ? one.subject : one.identity));
    if (!one.hosts.empty()) append_to(text, "  names      {}\n", printable(fmt::to_string(fmt::join(one.hosts, ", "))));
    append_to(text, "  issuer     {}\n", printable(one.issuer));
    append_to(text, "  valid      {} to {}\n", day_of(one.from), day_of(one.until));
    append_to(text, "  SHA-256    {}\n", one.fingerprint);
  }
  if (!shown.ca.empty()) append_to(text, "  CA SHA-256 {}\n", shown.ca);
  for (const std::string& wrong : shown.wrong) append_to(text, "  PROBLEM    {}\n", wrong);
  return text;
}

json chain_json(const CheckedChain& shown) {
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

Outcome show_certificates(const ShowCertificateArguments& arguments) {
  std::vector<net::PemFile> authorities;
  if (!arguments.authority.empty()) {
    auto authority = net::PemFile::read(arguments.authority);
    if (!authority) return failure(authority.error(), "cert show");
    authorities.push_back(*std::move(authority));
  }
  bool is_good = true;
  std::string text;
  json all = json::array();
  for (const std::string& name : arguments.names) {
    std::error_code ec;
    const auto seen = std::filesystem::exists(name, ec) || name.find('/') != std::string::npos
                          ? look_at_file(name, authorities)
                          : look_at_server(name, authorities);
    if (!seen) return failure(seen.error(), "cert show").after(only_as_text(text));
    is_good = is_good && seen->wrong.empty();
    all.push_back(chain_json(*seen));
    text += chain_text(*seen);
  }
  return {Value{text, all.dump(2, ' ', false, json::error_handler_t::replace)}, is_good ? kExitOk : kExitFailed};
}

}  // namespace

Commands cert_commands() {
  return {
      command_group("cert", "Manage TLS certificates and agent join tokens"),
      command<make_authority_files, AuthorityArguments>("cert ca", "Create the cluster's certificate authority (CA)"),
      command<issue_certificate, IssueArguments>(
          "cert issue", "Issue a certificate for a node, agent or client",
          "Example:\n  kraken cert ca --dir pki\n"
          "  kraken cert issue node --dir pki --label origin0 --host 10.0.0.1\n\n"
          "Copy the output directory to the host and set `tls.dir` to it.\n"
          "A client's directory works as a certificate directory for Docker, Podman and skopeo.")};
}

Commands cert_show_commands() {
  return {command<show_certificates, ShowCertificateArguments>(
      "cert show", "Show and verify the certificate in a file or on a server",
      "Example:\n"
      "  kraken cert show /etc/kraken/tls/node.crt 10.0.0.1:5000 --ca /etc/kraken/tls/ca.crt\n\n"
      "Exits with 1 if any certificate has a problem.")};
}

}  // namespace kraken::tools
