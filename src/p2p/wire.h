#pragma once
// Wire: the byte stream of one peer connection. It is called from the scheduler's loop, by one reader and one writer at
// a time. After `move_to`, copying and encryption run on another loop and only the results come back.

#include <memory>
#include <span>
#include <string>

#include "src/net/deadline.h"
#include "src/net/loop.h"
#include "src/net/stream.h"
#include "src/p2p/protocol.h"

namespace kraken::p2p {

class Wire : public std::enable_shared_from_this<Wire> {
 public:
  explicit Wire(net::Socket socket);

  /// REQUIRES: nothing is being read or written.
  Result<> move_to(net::Loop& loop);
  bool has_moved() const { return other_loop_ != nullptr; }
  /// Runs a task that uses `stream()`.
  template <class T>
  net::Task<T> run(net::Task<T> task) {
    return other_loop_ == nullptr ? std::move(task) : net::on(other_loop_->executor(), std::move(task));
  }
  net::Stream& stream() { return stream_; }
  const std::string& remote_address() const { return remote_address_; }
  const std::string& local_address() const { return local_address_; }

  /// The outer error is the connection's, the inner one the peer's.
  net::Task<Decoded<Message>> read_message();
  /// Whether `read_message` has a whole frame without reading.
  bool has_message() const;
  /// At least one byte of the payload that follows a message. If that fills `into`, `when_full` runs on the same loop.
  net::Task<std::size_t> read_payload(std::span<char> into, std::function<void()> when_full);
  /// Whether recent payloads came faster than a gigabit link could deliver them. For the reader.
  bool is_fast() const;
  net::Task<void> write(std::string bytes);
  /// `head`, which may be empty, and then a range of the file.
  net::Task<void> send_file(std::string head, net::FilePool& pool, int fd, std::uint64_t offset, std::uint64_t bytes);
  /// Pending reads and writes fail. The functions below may not be called afterwards.
  void close();

  /// The least that the kernel has measured, or zero.
  Duration round_trip() const;
  /// The other host has stopped acknowledging packets, which a busy or slow one does not.
  bool is_unreachable() const;
  struct SendQueue {
    std::uint64_t at_device = 0;  // bytes that TCP has released and the network interface has not sent
    std::uint64_t in_socket = 0;  // bytes that TCP has not released
  };
  SendQueue send_queue() const;

 private:
  void wake_at(std::size_t bytes);
  net::Task<void> fill(std::size_t bytes);
  net::Task<std::size_t> read_for_a_moment(std::span<char> into, std::function<void()> when_full);
  net::Task<void> write_here(std::string bytes);
  net::Task<void> send_file_here(std::string head, net::FilePool& pool, int fd, std::uint64_t offset,
                                 std::uint64_t bytes);

  net::Stream stream_;
  const int fd_;
  std::string remote_address_;
  std::string local_address_;
  net::Loop* other_loop_ = nullptr;
  bool is_closed_ = false;
  std::size_t wake_bytes_ = 1;
  // [begin_, end_) has been read from the stream and not consumed.
  std::string inbox_;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  // Of payloads. Each read counts for more than the one before.
  double recent_bytes_ = 0;
  double recent_seconds_ = 0;
};

}  // namespace kraken::p2p
