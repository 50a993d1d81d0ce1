#include "src/agent/unpack/cri.h"

#include "src/agent/unpack/cri.pb.h"
#include "src/agent/unpack/grpc.h"

namespace kraken::unpack {
namespace {

net::Task<std::string> call_images(std::string socket, const char* method, std::string request) {
  return call_grpc(std::move(socket), std::string("/runtime.v1.ImageService/") + method, std::move(request));
}

std::string request_for(const std::string& image) {
  cri::ImageRequest request;
  request.mutable_image()->set_image(image);
  return request.SerializeAsString();
}

}  // namespace

net::Task<std::string> cri_image_directory(std::string socket) {
  KR_CO_TRY(const std::string bytes, co_await call_images(std::move(socket), "ImageFsInfo", ""));
  cri::ImageFsInfoResponse response;
  if (!response.ParseFromString(bytes) || response.image_filesystems().empty())
    co_return fail(Code::kProtocol, "the response to ImageFsInfo names no file system");
  co_return response.image_filesystems(0).fs_id().mountpoint();
}

net::Task<bool> cri_has_image(std::string socket, std::string image) {
  KR_CO_TRY(const std::string bytes, co_await call_images(std::move(socket), "ImageStatus", request_for(image)));
  cri::ImageStatusResponse response;
  if (!response.ParseFromString(bytes)) co_return fail(Code::kProtocol, "the response to ImageStatus is invalid");
  co_return response.has_image();
}

net::Task<> cri_pull(std::string socket, std::string image) {
  KR_CO_CHECK(co_await call_images(std::move(socket), "PullImage", request_for(image)));
  co_return Result<>();
}

net::Task<> containerd_remove_name(std::string socket, std::string name) {
  cri::DeleteImageRequest request;
  request.set_name(name);
  const auto removed =
      co_await call_grpc(socket, "/containerd.services.images.v1.Images/Delete", request.SerializeAsString());
  if (!removed && removed.error().code == Code::kUnsupported) co_return Result<>();
  if (!removed) co_return std::unexpected(removed.error());
  for (;;) {  // CRI learns of the change from an event.
    KR_CO_TRY(const bool is_reported, co_await cri_has_image(socket, name));
    if (!is_reported) co_return Result<>();
    KR_CO_CHECK(co_await net::sleep_for(std::chrono::milliseconds(20)));
  }
}

net::Task<std::filesystem::path> containerd_root(std::string socket) {
  cri::PluginsRequest request;
  request.add_filters(R"(type=="io.containerd.content.v1")");
  const std::string method = "/containerd.services.introspection.v1.Introspection/Plugins";
  KR_CO_TRY(const std::string bytes, co_await call_grpc(std::move(socket), method, request.SerializeAsString()));
  if (cri::PluginsResponse response; response.ParseFromString(bytes))
    for (const auto& plugin : response.plugins())
      for (const auto& entry : plugin.exports())
        if (entry.key() == "root") co_return std::filesystem::path(entry.value()).parent_path();
  co_return fail(Code::kProtocol, "containerd names no directory for its content");
}

}  // namespace kraken::unpack
