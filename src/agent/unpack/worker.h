#pragma once
// What `kraken runtime unpack` does with the agent's tasks: it makes the runtime pull one image at a time, while the
// runtime's disk has space for it. A task chooses only a repository and a digest, never the registry.
// Threads: one that is not a loop. The pull runs on a loop of its own.

#include <future>
#include <optional>

#include "src/api/messages/unpack.h"
#include "src/net/loop.h"
#include "src/net/scope.h"

namespace kraken::unpack {

class Worker {
 public:
  struct Options {
    std::string registry;  // the agent's HOST:PORT
    std::string socket;    // empty: find one for each task
    /// The share of the runtime's disk that stays free. The kubelet removes images and evicts pods below 15%, and an
    /// agent's cache on the same disk grows until 20% are left.
    unsigned reserve_percent = 17;
  };

  explicit Worker(Options options);
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  ~Worker() { cancel(); }

  /// Also cancels a pull that has used up the disk's reserve.
  const Report& report();
  /// Begins the task unless it is the current one. Blocks for up to ten seconds.
  void take(const Task& task);

 private:
  struct Runtime {
    std::string socket;
    bool is_docker = false;
    std::filesystem::path images;  // a directory on the disk that they are unpacked to
    bool has_image = false;        // that of the task
  };

  net::Task<Runtime> find_runtime() const;
  net::Task<Runtime> prepare(Task task);
  net::Task<> pull_with_docker(std::string socket, Task task) const;
  net::Task<> pull_with_cri(std::string socket, Task task) const;
  net::Task<> pull(Runtime runtime, Task task, std::promise<Result<>> result) const;
  Result<> check_space(const std::filesystem::path& images, std::uint64_t needed) const;
  std::string name_of(const Task& task) const;
  void finish(const Result<>& result);
  void cancel();

  const Options options_;
  Task task_;
  Report report_;
  std::optional<std::filesystem::path> watched_;  // the disk that the pull fills
  std::future<Result<>> pulled_;                  // valid while there is a pull
  net::Loop loop_{"unpack"};
  std::optional<net::Scope> scope_;
};

}  // namespace kraken::unpack
