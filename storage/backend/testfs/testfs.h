#pragma once
// The development backend: files over HTTP, as `kraken testfs` serves them (tools/run/testfs.h) and stock's testfs.
// Stock's deletes nothing: kUnsupported.

#include "storage/backend/backend.h"
#include "storage/backend/http_service.h"

namespace kraken::backend {

class TestFs final : public Backend {
 public:
  explicit TestFs(HttpService service) : service_(std::move(service)) {}
  net::Task<Object> stat(std::string key) override;
  net::Task<std::unique_ptr<Download>> open(std::string key, std::uint64_t offset) override;
  net::Task<std::unique_ptr<Download>> open_range(std::string, std::uint64_t, std::uint64_t) override {
    co_return fail(Code::kUnsupported, "testfs does not serve ranges");
  }
  net::Task<std::vector<std::string>> list(std::string prefix, std::size_t limit) override;
  net::Task<std::vector<std::string>> names(std::string prefix, std::string after, std::size_t limit) override;
  net::Task<void> write(std::string key, File file) override;
  net::Task<void> put(std::string key, std::string value) override;
  net::Task<void> remove(std::string key) override;

 private:
  const HttpService service_;
};

}  // namespace kraken::backend
