#pragma once
// kraken cert token, below `kraken cert`.

namespace CLI {
class App;
}

namespace kraken::tools {

struct Invocation;
void add_cert_token(CLI::App& cert, Invocation& invocation);

}  // namespace kraken::tools
