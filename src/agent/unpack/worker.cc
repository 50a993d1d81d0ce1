#include "src/agent/unpack/worker.h"

#include <future>

#include "src/agent/unpack/cri.h"
#include "src/agent/unpack/docker.h"
#include "src/agent/unpack/socket.h"
#include "src/base/file.h"
#include "src/base/human.h"
#include "src/base/log.h"
#include "src/base/printable.h"
#include "src/base/rng.h"
#include "src/core/digest.h"
#include "src/core/names.h"
#include "src/net/deadline.h"

namespace kraken::unpack {
namespace {

constexpr Duration kPrepareMax = std::chrono::seconds(10);
constexpr Duration kPullMax = std::chrono::hours(24);  // the longest preheat job
constexpr std::uint64_t kSpacePerByte = 4;             // a runtime keeps a layer, and about thrice as much in files

/// Runtimes repeat the image's name and digests in their errors, which leaves a job's report no space for the cause.
std::string shortened(std::string text, const std::string& image) {
  constexpr std::size_t kDigestBytes = 7 + 64;
  constexpr std::size_t kShownBytes = 7 + 12;
  for (std::size_t at = 0; (at = text.find(image, at)) != std::string::npos;) text.replace(at, image.size(), "IMAGE");
  for (std::size_t at = 0; (at = text.find("sha256:", at)) != std::string::npos; ++at)
    if (Digest::parse(text.substr(at, kDigestBytes))) text.erase(at + kShownBytes, kDigestBytes - kShownBytes);
  return text;
}

}  // namespace

Worker::Worker(Options options) : options_(std::move(options)) {
  report_.worker = fmt::format("{:016x}", random_seed());
}

std::string Worker::name_of(const Task& task) const {
  return fmt::format("{}/{}@{}", options_.registry, task.repository, task.digest);
}

const Report& Worker::report() {
  if (!pulled_.valid()) return report_;
  if (pulled_.wait_for(Duration::zero()) == std::future_status::ready) {
    finish(pulled_.get());
  } else if (const auto space = watched_ ? check_space(*watched_, 0) : Result<>(); !space) {
    finish(std::unexpected(space.error().within("the pull was cancelled")));
  }
  return report_;
}

void Worker::take(const Task& task) {
  if (task.id == task_.id) return;
  if (pulled_.valid()) finish(fail(Code::kCancelled, "the agent has withdrawn the task"));
  task_ = task;
  report_ = {.worker = report_.worker, .id = task.id};
  if (task.id.empty()) return;
  auto runtime = net::block_on(loop_.executor(), net::with_deadline(kPrepareMax, prepare(task), "ask the runtime"));
  if (!runtime) return finish(std::unexpected(runtime.error()));
  // Pods may be running the image, so its names are left alone.
  if (runtime->has_image && !runtime->is_docker) return finish({});
  log::info("unpack.started", "image={} socket={}", name_of(task), runtime->socket);
  std::promise<Result<>> result;
  pulled_ = result.get_future();
  scope_.emplace(loop_.executor()).spawn("unpack.pull", pull(*std::move(runtime), task, std::move(result)));
}

net::Task<Worker::Runtime> Worker::find_runtime() const {
  Runtime runtime;
  KR_CO_TRY(runtime.socket, options_.socket.empty() ? find_socket() : options_.socket);
  auto directory = co_await cri_image_directory(runtime.socket);
  if (!directory) {
    const Error error = directory.error();
    if (error.code == Code::kCancelled) co_return std::unexpected(error);
    if (error.code == Code::kUnavailable) co_return fail(error.code, "{}; is the runtime running?", error.detail);
    DockerEndpoint docker{.socket = runtime.socket};
    directory = co_await docker_image_directory(std::move(docker));
    if (!directory) co_return std::unexpected(error.within(runtime.socket + " offers neither CRI nor Docker's API"));
    runtime.is_docker = true;
  }
  KR_CO_TRY(const auto root, co_await root_behind(runtime.socket));
  runtime.images = root / std::filesystem::path(*directory).relative_path();
  // containerd creates no directory for a proxy snapshotter.
  if (std::error_code ec;
      !std::filesystem::exists(runtime.images, ec) && runtime.images.filename().string().starts_with("io.containerd."))
    runtime.images = runtime.images.parent_path();
  co_return runtime;
}

net::Task<Worker::Runtime> Worker::prepare(Task task) {
  KR_CO_CHECK(Repository::parse(task.repository));
  KR_CO_CHECK(Digest::parse(task.digest));
  if (!task.image_id.empty()) KR_CO_CHECK(Digest::parse(task.image_id));
  KR_CO_TRY(Runtime runtime, co_await find_runtime());
  report_.is_other_api = !task.api.empty() && task.api != (runtime.is_docker ? kDocker : kCri);
  if (report_.is_other_api) co_return fail(Code::kUnsupported, "{} has another API than {}", runtime.socket, task.api);
  auto asking = runtime.is_docker
                    ? docker_has_image({.socket = runtime.socket}, name_of(task))
                    : cri_has_image(runtime.socket, task.image_id.empty() ? name_of(task) : task.image_id);
  KR_CO_TRY(runtime.has_image, co_await std::move(asking));
  watched_ = runtime.has_image ? std::nullopt : std::optional(runtime.images);
  if (!runtime.has_image) KR_CO_CHECK(check_space(runtime.images, task.bytes * kSpacePerByte));
  co_return runtime;
}

net::Task<> Worker::pull_with_docker(std::string socket, Task task) const {
  const DockerEndpoint docker{.socket = std::move(socket)};
  KR_CO_CHECK(co_await docker_pull(docker, options_.registry + "/" + task.repository, task.digest));
  // Its response also ends without an error if the engine stops.
  auto asking = net::with_deadline(kPrepareMax, docker_has_image(docker, name_of(task)), "inspect");
  KR_CO_TRY(const bool has_image, co_await std::move(asking));
  if (!has_image) co_return fail(Code::kIo, "Docker ended the pull without the image");
  co_return Result<>();
}

/// A pod's imageID is the first of its image's names in alphabetical order, so the name of this pull must not stay.
net::Task<> Worker::pull_with_cri(std::string socket, Task task) const {
  KR_CO_CHECK(co_await cri_pull(socket, name_of(task)));
  auto removing = containerd_remove_name(std::move(socket), name_of(task));
  co_return co_await net::with_deadline(kPrepareMax, std::move(removing), "remove the temporary name");
}

net::Task<> Worker::pull(Runtime runtime, Task task, std::promise<Result<>> result) const {
  auto pulling = runtime.is_docker ? pull_with_docker(runtime.socket, task) : pull_with_cri(runtime.socket, task);
  const Result<> pulled = co_await net::with_deadline(kPullMax, std::move(pulling), "pull");
  result.set_value(pulled ? pulled : std::unexpected(pulled.error().within("the runtime's pull failed")));
  co_return Result<>();
}

Result<> Worker::check_space(const std::filesystem::path& images, std::uint64_t needed) const {
  const auto space = file::disk_space(images);
  if (!space)
    return fail(Code::kIo, "cannot measure the runtime's disk: {}; mount it at that path", space.error().detail);
  const std::uint64_t reserve = space->total_bytes / 100 * options_.reserve_percent;
  if (space->available_bytes >= reserve && space->available_bytes - reserve >= needed) return {};
  const auto shown = [](std::uint64_t bytes) { return human_bytes(static_cast<double>(bytes)); };
  return fail(Code::kDiskFull, "the runtime's disk has {} free and must keep {} ({}%){}", shown(space->available_bytes),
              shown(reserve), options_.reserve_percent, needed == 0 ? "" : "; the image needs about " + shown(needed));
}

void Worker::finish(const Result<>& result) {
  cancel();
  report_.finished = true;
  if (result) return log::info("unpack.done", "image={}", name_of(task_));
  log::warn("unpack.failed", "image={} error=\"{}\"", printable(name_of(task_)), printable(result.error().detail));
  report_.error = printable(shortened(result.error().detail, name_of(task_)));
}

void Worker::cancel() {
  if (scope_) scope_->stop_and_wait();
  scope_.reset();
  pulled_ = {};
}

}  // namespace kraken::unpack
