#include "src/agent/unpack/grpc.h"

#include <nghttp2/nghttp2.h>

#include <array>
#include <boost/asio/write.hpp>
#include <charconv>
#include <memory>
#include <vector>

#include "http/url.h"
#include "src/agent/unpack/socket.h"

namespace kraken::unpack {
namespace {

constexpr std::size_t kPrefixBytes = 5;  // of a message: whether it is compressed, and its length
constexpr std::size_t kResponseBytesMax = 4 << 20;
constexpr std::string_view kUnimplemented = "12";

std::string framed(const std::string& message) {
  std::string frame(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) frame += static_cast<char>(message.size() >> shift);
  return frame + message;
}

std::string_view view_of(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

/// The HTTP/2 session of one call, without any I/O.
class GrpcCall {
 public:
  explicit GrpcCall(const std::string& request) : unsent_(framed(request)) {}

  Result<> start(const std::string& method) {
    nghttp2_session_callbacks* callbacks = nullptr;
    KR_CHECK(checked(nghttp2_session_callbacks_new(&callbacks)));
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session* session = nullptr;
    const int created = nghttp2_session_client_new(&session, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    KR_CHECK(checked(created));
    session_.reset(session);
    KR_CHECK(checked(nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, nullptr, 0)));

    std::vector<std::pair<std::string, std::string>> fields{{":method", "POST"},
                                                            {":scheme", "http"},
                                                            {":path", method},
                                                            {":authority", "localhost"},
                                                            {"content-type", "application/grpc"},
                                                            {"te", "trailers"},
                                                            {"containerd-namespace", "k8s.io"}};
    std::vector<nghttp2_nv> headers;
    headers.reserve(fields.size());
    for (auto& [name, value] : fields)
      headers.push_back({reinterpret_cast<std::uint8_t*>(name.data()), reinterpret_cast<std::uint8_t*>(value.data()),
                         name.size(), value.size(), NGHTTP2_NV_FLAG_NONE});
    const nghttp2_data_provider body{.source = {}, .read_callback = read_request};
    return checked(nghttp2_submit_request(session, nullptr, headers.data(), headers.size(), &body, nullptr));
  }

  Result<std::string> take_output() {
    for (std::string output;;) {
      const std::uint8_t* bytes = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_.get(), &bytes);
      KR_CHECK(checked(size));
      if (size == 0) return output;
      output += view_of(bytes, static_cast<std::size_t>(size));
    }
  }

  Result<> receive(std::span<const std::uint8_t> bytes) {
    const ssize_t used = nghttp2_session_mem_recv(session_.get(), bytes.data(), bytes.size());
    if (response_.size() > kResponseBytesMax)
      return fail(Code::kTooLarge, "the gRPC response exceeds {} bytes", kResponseBytesMax);
    return checked(used);
  }

  bool has_ended() const { return is_closed_ || nghttp2_session_want_read(session_.get()) == 0; }

  Result<std::string> response() const {
    if (status_.empty()) return fail(Code::kProtocol, "the response has no gRPC status");
    if (status_ != "0")
      return fail(status_ == kUnimplemented ? Code::kUnsupported : Code::kIo, "{}",
                  message_.empty() ? "gRPC status " + status_ : http::path_unescape(message_).value_or(message_));
    std::string message = response_.substr(std::min(kPrefixBytes, response_.size()));
    if (framed(message) != response_) return fail(Code::kProtocol, "the response is not one uncompressed gRPC message");
    return message;
  }

 private:
  static Result<> checked(ssize_t code) {
    if (code >= 0) return {};
    return fail(Code::kProtocol, "HTTP/2: {}", nghttp2_strerror(static_cast<int>(code)));
  }

  static ssize_t read_request(nghttp2_session* /*session*/, std::int32_t /*stream*/, std::uint8_t* into,
                              std::size_t size, std::uint32_t* flags, nghttp2_data_source* /*source*/, void* self) {
    std::string& unsent = static_cast<GrpcCall*>(self)->unsent_;
    const std::size_t copied = unsent.copy(reinterpret_cast<char*>(into), size);
    if (unsent.erase(0, copied).empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(copied);
  }

  static int on_header(nghttp2_session* /*session*/, const nghttp2_frame* /*frame*/, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t /*flags*/,
                       void* self) {
    GrpcCall& call = *static_cast<GrpcCall*>(self);
    if (view_of(name, name_size) == "grpc-status") call.status_ = view_of(value, value_size);
    if (view_of(name, name_size) == "grpc-message") call.message_ = view_of(value, value_size);
    return 0;
  }

  static int on_data(nghttp2_session* /*session*/, std::uint8_t /*flags*/, std::int32_t /*stream*/,
                     const std::uint8_t* bytes, std::size_t size, void* self) {
    static_cast<GrpcCall*>(self)->response_ += view_of(bytes, size);
    return 0;
  }

  static int on_close(nghttp2_session* /*session*/, std::int32_t /*stream*/, std::uint32_t /*error*/, void* self) {
    static_cast<GrpcCall*>(self)->is_closed_ = true;
    return 0;
  }

  std::string unsent_;
  std::string response_;
  std::string status_;
  std::string message_;
  bool is_closed_ = false;
  std::unique_ptr<nghttp2_session, decltype(&nghttp2_session_del)> session_{nullptr, nghttp2_session_del};
};

}  // namespace

net::Task<std::string> call_grpc(std::string socket, std::string method, std::string request) {
  KR_CO_TRY(LocalSocket connection, co_await connect_to(socket));
  GrpcCall call(request);
  KR_CO_CHECK(call.start(method));
  std::array<std::uint8_t, 4096> input{};
  while (!call.has_ended()) {
    KR_CO_TRY(const std::string output, call.take_output());
    if (!output.empty()) {
      const auto [ec, sent] = co_await boost::asio::async_write(connection, boost::asio::buffer(output), net::kTuple);
      if (ec) co_return std::unexpected(net::error_of(ec, "write to " + socket));
    }
    if (call.has_ended()) break;
    const auto [ec, size] = co_await connection.async_read_some(boost::asio::buffer(input), net::kTuple);
    if (ec) co_return std::unexpected(net::error_of(ec, "read from " + socket));
    KR_CO_CHECK(call.receive(std::span(input).first(size)));
  }
  co_return call.response();
}

}  // namespace kraken::unpack
