#pragma once
// The JSON and the errors of the hub's download API. Threads: pure functions.

#include "http/headers.h"
#include "src/artifact/files.h"
#include "src/hub/request.h"

namespace kraken::hub {

struct Revision {
  Digest manifest;
  std::string commit;  // by which clients ask for it again
  artifact::Files content;
};

/// Clients choose their exception by `code`, and show the message.
http::Answer refusal(int status, std::string code, std::string_view message);
/// Never 404, which clients would take for an absent file.
http::Answer failure(const Error& error);
/// Clients remember this for the commit.
http::Answer no_entry(const Request& request, const Revision& revision);

http::Answer info_of(const Request& request, const Revision& revision);
/// In one page.
http::Answer tree_of(const Request& request, const Revision& revision, bool is_recursive);
http::Headers file_headers(const Revision& revision, const artifact::File& file);

}  // namespace kraken::hub
