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

}  // namespace kraken::unpack
