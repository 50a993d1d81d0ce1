#pragma once
// An OpenAPI description of the routes that teams automate, made from their declarations (src/api). Threads: any.

#include <string>

namespace kraken::tools {

std::string openapi_document();

}  // namespace kraken::tools
