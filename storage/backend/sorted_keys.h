#pragma once
// Lists and names (backend.h) for services that keep all keys in one order and answer by page, as S3 and Google Cloud
// Storage do. Threads: any loop.

#include <functional>
#include <string>
#include <vector>

#include "src/net/task.h"
#include "storage/backend/backend.h"

namespace kraken::backend {

struct KeyPage {
  std::vector<std::string> keys;
  std::vector<std::string> folders;       // where they were asked for: what several keys begin with, up to a slash
  std::string next;                       // what continues the list; "": this was all
  std::vector<std::uint64_t> sizes = {};  // of the keys, unless some are unknown
};

struct KeysAsked {
  std::string prefix;
  std::string after = {};      // keys before this one are of no use; it may come itself
  bool wants_folders = false;  // in place of the keys that have a slash behind the prefix
  std::string next = {};       // of the page before; "": from the beginning
  std::size_t limit = 0;       // no more are of use
};
using AskPage = std::function<net::Task<KeyPage>(KeysAsked)>;

net::Task<std::vector<std::string>> list_keys(AskPage ask, std::string prefix, std::size_t limit);
net::Task<void> list_key_sizes(AskPage ask, std::string prefix, Backend::EachSize each);
net::Task<std::vector<std::string>> list_names(AskPage ask, std::string prefix, std::string after, std::size_t limit);

}  // namespace kraken::backend
