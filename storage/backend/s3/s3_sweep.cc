#include "storage/backend/s3/s3_sweep.h"

#include "src/base/time_text.h"
#include "storage/backend/s3/s3_xml.h"

namespace kraken::backend {
namespace {

constexpr std::size_t kUploadListBytesMax = 8 << 20;
constexpr int kPagesMax = 1000;

}  // namespace

net::Task<std::size_t> sweep_uploads(S3Service& service, std::string prefix, Duration age) {
  std::size_t swept = 0;
  s3_xml::UploadsPage page;
  for (int pages = 0; pages < kPagesMax; ++pages) {
    S3Request request{.query = {{"uploads", ""}, {"prefix", prefix}}};
    if (!page.next_key.empty()) {
      request.query.emplace_back("key-marker", page.next_key);
      request.query.emplace_back("upload-id-marker", page.next_id);
    }
    KR_CO_TRY(auto response, co_await service.ask(std::move(request)));
    const auto now = parse_time(response.headers.first("Date"), TimeForm::kHttp);
    KR_CO_TRY(const std::string body, co_await response.read_all(kUploadListBytesMax));
    KR_CO_TRY(page, s3_xml::parse_uploads(body));
    for (const s3_xml::Upload& upload : page.uploads) {
      const auto begun = parse_time(upload.begun, TimeForm::kDateTime);
      const bool is_old = now && begun && *now - *begun >= age;
      if (!is_old || !upload.key.starts_with(prefix)) continue;
      S3Request end{.method = http::Method::kDelete, .key = upload.key, .query = {{"uploadId", upload.id}}};
      const auto ended = co_await service.change(std::move(end));
      if (!ended && ended.error().code != Code::kNotFound) co_return std::unexpected(ended.error());
      ++swept;
    }
    if (page.next_key.empty()) break;
  }
  co_return swept;
}

}  // namespace kraken::backend
