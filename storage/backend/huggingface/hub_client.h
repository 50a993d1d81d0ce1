#pragma once
// Requests to a Hugging Face hub. The token goes only to the hub's own address. Errors are those of backend.h; kDenied
// is a gated repository or a rejected token. Threads: any loop.

#include "src/base/ttl_cache.h"
#include "src/net/file_pool.h"
#include "storage/backend/backend.h"
#include "storage/backend/pauses.h"
#include "storage/backend/redirect.h"

namespace kraken::backend {

struct HubRevision {
  std::string id;  // "owner/name", "name", or either after "datasets/" or "kernels/"
  std::string commit;
  bool is_confirmed = true;  // false: the hub is another Kraken cluster, which warns that this may be old
};

struct HubFile {
  std::string path;
  std::uint64_t bytes = 0;
  std::optional<Digest> digest = {};  // known for LFS files
  std::string git_hash = {};
};

class HubClient {
 public:
  struct Options {
    http::Url address;
    std::shared_ptr<const net::TlsClient> tls;
    Elsewhere elsewhere;
    std::string token_file;  // read for every request
    std::string strip_prefix;
    Pauses pauses = {};
  };

  /// `client` and `files` outlive it.
  HubClient(http::Client& client, net::FilePool& files, Options options)
      : client_(client), files_(files), options_(std::move(options)) {}

  const Options& options() const { return options_; }

  /// With the repository's current ID. Neither field is validated. None: the repository lacks the revision.
  net::Task<std::optional<HubRevision>> find(std::string id, std::string revision);
  /// The JSON about a commit, without its files; or about the branches and tags, if `revision` has no commit.
  net::Task<std::string> describe(const HubRevision& revision);
  /// The JSON about the organization that owns a repository.
  net::Task<std::string> describe_owner(std::string_view id);
  /// Ends early once it has more than `count_max`.
  net::Task<std::vector<HubFile>> list(HubRevision revision, std::size_t count_max);
  /// Begins at the hub every time, because the CDN's signed URLs expire. `range` is a Range header, or empty.
  /// kTooLarge: a smaller range may be accepted.
  net::Task<http::ClientResponse> download(HubRevision revision, std::string path, std::string range = {});
  /// From where a recent download of the file was redirected to, which spares the hub's rate limit. None if there was
  /// none, or its URL no longer works.
  net::Task<std::optional<http::ClientResponse>> download_again(HubRevision revision, std::string path,
                                                                std::string range);
  net::Task<> ping();
  net::Task<> check_token();

 private:
  net::Task<std::string> read_description(std::string target, std::string name);
  http::ClientRequest request_for(std::string target) const;
  /// Fails if the hub refuses the token or the rate.
  net::Task<http::ClientResponse> send(http::ClientRequest request);
  /// Any other status, after redirects.
  net::Task<http::ClientResponse> get(std::string target, std::string range = {});
  net::Task<http::ClientResponse> accept(http::ClientResponse response, std::string id) const;

  http::Client& client_;
  net::FilePool& files_;
  const Options options_;
  using Redirects = TtlCache<http::ClientRequest>;  // by the target at the hub
  const std::shared_ptr<Redirects> redirects_ = std::make_shared<Redirects>(CacheKind::kHubRedirects);
};

}  // namespace kraken::backend
