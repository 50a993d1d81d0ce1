// A preloaded library that answers for DNS, or does not:
//   LD_PRELOAD=libsilent_names.so NAMES=/elsewhere/names kraken node ...
// NAMES is a file of one name a line, read at each lookup (replace it by rename):
//   NAME ADDRESS..    the name has these addresses, in this order
//   NAME silent       nobody answers: the lookup waits until the file says something else
// A name that ends in ".test" and is not there does not exist; any other goes to libc.
#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace {

using GetAddrInfo = int (*)(const char*, const char*, const addrinfo*, addrinfo**);

constexpr useconds_t kLookAgainMicros = 20'000;

std::vector<std::string> words_about(std::string_view name) {
  const char* path = std::getenv("NAMES");
  std::ifstream file(path == nullptr ? "" : path);
  for (std::string line; std::getline(file, line);) {
    std::istringstream in(line);
    std::string word;
    if (!(in >> word) || word != name) continue;
    std::vector<std::string> words;
    while (in >> word) words.push_back(word);
    return words;
  }
  return {};
}

}  // namespace

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  static const auto kNext = reinterpret_cast<GetAddrInfo>(dlsym(RTLD_NEXT, "getaddrinfo"));
  if (name == nullptr || !std::string_view(name).ends_with(".test")) return kNext(name, service, hints, found);
  std::vector<std::string> words = words_about(name);
  while (!words.empty() && words.front() == "silent") {
    ::usleep(kLookAgainMicros);
    words = words_about(name);
  }
  *found = nullptr;
  addrinfo** end = found;
  for (const std::string& address : words) {
    if (const int status = kNext(address.c_str(), service, hints, end); status != 0) return status;
    while (*end != nullptr) end = &(*end)->ai_next;
  }
  return *found == nullptr ? EAI_NONAME : 0;
}
