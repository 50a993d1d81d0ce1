#pragma once
// The JSON and the errors of the hub's download API. Threads: pure functions.

#include <tuple>

#include "http/headers.h"
#include "src/core/artifact/files.h"
#include "src/registry/hub/request.h"

namespace kraken::hub {

struct Revision {
  Digest manifest;
  std::string commit;  // by which clients ask for it again
  std::shared_ptr<const artifact::Files> content;
  bool is_listing = false;  // the files have other manifests
  auto owned() const { return std::tie(commit, content); }
};

/// Clients choose their exception by `code`, and show the message.
http::Answer refusal(int status, std::string code, std::string_view message);
/// Never 404, which clients would take for an absent file.
http::Answer failure(const Error& error);
/// Clients remember this for the commit.
http::Answer no_entry(const Request& request, const Revision& revision);

/// `description`: a JSON object with further fields.
http::Answer info_of(const Request& request, const Revision& revision, std::string_view description);
/// A description from a README's front matter.
std::string describe_card(std::string_view readme);
/// `main` is this revision. The others are those of `description`.
http::Answer refs_of(const Revision& main, std::string_view description);
/// `form` is the request's body, as JSON or URL-encoded.
http::Answer paths_of(const Revision& revision, std::string_view form);
/// What git has instead of a file in LFS.
std::string lfs_pointer(const artifact::File& file);
/// In one page.
http::Answer tree_of(const Request& request, const Revision& revision, bool is_recursive);
http::Headers file_headers(const Revision& revision, const artifact::File& file);

}  // namespace kraken::hub
