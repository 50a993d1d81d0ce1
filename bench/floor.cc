// The least that moving a blob costs on this machine. One process sends a file. Another receives it span by span, and
// hashes, sums and writes each. Both print JSON: their CPU seconds per GB, and the digest.
#include <arpa/inet.h>
#include <fcntl.h>
#include <openssl/ssl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <cstdio>
#include <ctime>
#include <thread>

#include "src/base/file.h"
#include "src/core/midstates.h"

namespace {

using namespace kraken;

constexpr std::size_t kSpan = Midstates::kSpanBytes;
constexpr int kTlsBytesPerCall = 256 << 10;

alignas(4096) std::array<char, kSpan> buffer;  // some processors copy misaligned pages much more slowly
const std::string_view span(buffer.data(), buffer.size());

struct Arguments {
  std::string file;
  std::string address;
  std::string pem;  // empty: no TLS
  bool sends = false;
  bool is_first = false;
  bool syncs = false;
  bool serves = false;
};

void require(bool holds, const char* what) {
  if (holds) return;
  std::perror(what);
  std::exit(1);
}

double cpu_seconds() {
  timespec time{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

int tcp_socket(const std::string& host, std::uint16_t port, bool listens) {
  sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {}, .sin_zero = {}};
  require(::inet_pton(AF_INET, host.c_str(), &address.sin_addr) == 1, "address");
  const auto* const generic = reinterpret_cast<const sockaddr*>(&address);
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  const int on = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  require(listens ? ::bind(fd, generic, sizeof address) == 0 && ::listen(fd, 1) == 0
                  : ::connect(fd, generic, sizeof address) == 0,
          "socket");
  return fd;
}

void send_file(int to, int file, off_t at) {
  for (const off_t end = at + static_cast<off_t>(kSpan); at < end;)
    require(::sendfile(to, file, &at, static_cast<std::size_t>(end - at)) > 0, "sendfile");
}

class Connection {
 public:
  Connection(int fd, const Arguments& arguments) : fd_(fd) {
    if (arguments.pem.empty()) return;
    SSL_CTX* const context = SSL_CTX_new(TLS_method());
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, kTlsBytesPerCall);
    SSL_CTX_use_certificate_file(context, arguments.pem.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(context, arguments.pem.c_str(), SSL_FILETYPE_PEM);
    ssl_ = SSL_new(context);
    BIO* const gathered = BIO_new(BIO_f_buffer());
    BIO_set_write_buffer_size(gathered, kTlsBytesPerCall);
    SSL_set_bio(ssl_, BIO_new_socket(fd, BIO_NOCLOSE), BIO_push(gathered, BIO_new_socket(fd, BIO_NOCLOSE)));
    require((arguments.sends ? SSL_accept(ssl_) : SSL_connect(ssl_)) == 1, "TLS handshake");
  }

  void write(std::string_view bytes) {
    const int size = static_cast<int>(bytes.size());
    require((ssl_ != nullptr ? SSL_write(ssl_, bytes.data(), size) : ::write(fd_, bytes.data(), bytes.size())) == size,
            "write");
  }
  void write_span(int file, std::uint64_t at) {
    if (ssl_ == nullptr) return send_file(fd_, file, static_cast<off_t>(at));
    require(file::read_at(file, buffer, at) == kSpan, "read");
    write(span);
    BIO_flush(SSL_get_wbio(ssl_));
  }
  /// False at the end.
  bool read(std::span<char> into) {
    while (!into.empty()) {
      const long count = ssl_ != nullptr ? SSL_read(ssl_, into.data(), static_cast<int>(into.size()))
                                         : ::read(fd_, into.data(), into.size());
      if (count <= 0) return false;
      into = into.subspan(static_cast<std::size_t>(count));
    }
    return true;
  }
  /// Waits for the other side to close, or unread TLS tickets would reset the connection.
  void end() const {
    ::shutdown(fd_, SHUT_WR);
    for (char byte = 0; ::read(fd_, &byte, 1) > 0;) {
    }
  }

 private:
  const int fd_;
  SSL* ssl_ = nullptr;
};

void report(double seconds, BlobHasher& hasher) {
  const double gigabytes = static_cast<double>(hasher.bytes()) / 1e9;
  std::printf("{\"cpu\":%.4f,\"digest\":\"%s\"}\n", seconds / gigabytes, hasher.finish().str().c_str());
}

void send(const Arguments& arguments) {
  const UniqueFd file = file::open(arguments.file, O_RDONLY).value();
  const auto midstates = std::make_shared<Midstates>();
  BlobHasher hasher(midstates);
  while (file::read_at(file.get(), buffer, hasher.bytes()) == kSpan) hasher.update(span);
  const int listener = tcp_socket(arguments.address, 17000, true);
  require(::write(STDOUT_FILENO, "\n", 1) == 1, "ready");
  Connection peer(::accept(listener, nullptr, nullptr), arguments);
  const double began = cpu_seconds();
  for (std::uint64_t at = 0; at < hasher.bytes(); at += kSpan) {
    peer.write(midstates->encode(at, kSpan));
    peer.write_span(file.get(), at);
  }
  report(cpu_seconds() - began, hasher);
  peer.end();
}

void receive(const Arguments& arguments) {
  const UniqueFd file = file::open(arguments.file, O_RDWR | O_CREAT | O_EXCL).value();
  require(::unlink(arguments.file.c_str()) == 0, "unlink");
  const int listener = tcp_socket("127.0.0.1", 17001, true);
  const std::jthread client([] {
    const int fd = tcp_socket("127.0.0.1", 17001, false);
    for (std::string bytes(kSpan, '\0'); ::read(fd, bytes.data(), bytes.size()) > 0;) {
    }
  });
  const UniqueFd to_client(::accept(listener, nullptr, nullptr));
  Connection peer(tcp_socket(arguments.address, 17000, false), arguments);
  const auto midstates = std::make_shared<Midstates>();
  BlobHasher hasher(midstates);
  std::string encoded(Midstates::kBytes, '\0');
  const double began = cpu_seconds();
  for (std::uint64_t at = 0; peer.read(encoded) && peer.read(buffer); at += kSpan) {
    constexpr off_t kAllocatedBytes = 32 << 20;
    if (at % kAllocatedBytes == 0) std::ignore = ::fallocate(file.get(), 0, static_cast<off_t>(at), kAllocatedBytes);
    if (!arguments.is_first) midstates->decode(at, kSpan, encoded);
    hasher.update(span);
    std::ignore = crc32(span);
    require(file::write_at(file.get(), span, at).has_value(), "write");
    if (arguments.serves) send_file(to_client.get(), file.get(), static_cast<off_t>(at));
  }
  if (arguments.syncs) require(file::sync(file.get()).has_value(), "sync");
  report(cpu_seconds() - began, hasher);
}

}  // namespace

int main(int argc, char** argv) {
  CLI::App app("The least CPU time that moving a blob costs");
  Arguments arguments;
  app.add_option("file", arguments.file, "What is sent, in whole spans, or where it is written")->required();
  app.add_option("address", arguments.address, "The sender's IPv4 address")->required();
  app.add_option("--pem", arguments.pem, "Use TLS, with this certificate and key");
  app.add_flag("--send", arguments.sends, "Print an empty line, wait for the receiver, and send");
  app.add_flag("--first", arguments.is_first, "Hash without midstates, as the first host must");
  app.add_flag("--sync", arguments.syncs, "Sync the file");
  app.add_flag("--serve", arguments.serves, "Send each span on to a client on loopback");
  CLI11_PARSE(app, argc, argv);
  arguments.sends ? send(arguments) : receive(arguments);
}
