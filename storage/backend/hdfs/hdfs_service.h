#pragma once
// WebHDFS: requests to whichever NameNode is active, and through it to DataNodes, which have the bytes; what their
// answers mean as errors (backend.h). Threads: any loop.

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/host_list.h"
#include "http/client.h"
#include "http/url.h"
#include "src/net/dial.h"
#include "storage/backend/hdfs/hdfs_json.h"

namespace kraken::backend {

struct HdfsAccess {
  std::vector<net::HostPort> namenodes;
  std::shared_ptr<const net::TlsClient> tls;  // null: plain
  std::string username;                       // "": whoever the server takes for nobody
  // Of a delegation token, which counts in place of the username. It is read for each request: whoever renews such
  // tokens replaces the file.
  std::string token_file;
  config::HostList allowed = {};  // DataNodes in a private network that NameNodes outside it may name
};

struct HdfsRequest {
  http::Method method = http::Method::kGet;
  std::string_view operation;  // of WebHDFS, a literal: "GETFILESTATUS"
  std::string path = {};       // from HDFS's root on
  std::vector<std::pair<std::string, std::string>> query = {};
};

class HdfsService {
 public:
  using Body = decltype(http::ClientRequest::body);

  /// `client` and `files` outlive it.
  HdfsService(http::Client& client, net::FilePool& files, HdfsAccess access)
      : client_(client), files_(files), access_(std::move(access)) {}

  /// The active NameNode's answer. A request that changes something may be carried out twice.
  net::Task<std::string> ask(HdfsRequest request);
  net::Task<hdfs_json::Status> status(std::string path);
  /// Some of a folder's entries in byte order, from the one after `after` on. None where there is no such folder.
  net::Task<hdfs_json::Listing> listing(std::string path, std::string after);
  /// What a DataNode answers to OPEN or CREATE. To be called right after `ask`, which finds the active NameNode: one
  /// that stands by sends to DataNodes too.
  net::Task<http::ClientResponse> transfer(HdfsRequest request, Body body);

 private:
  net::Task<std::string> token();
  net::Task<http::ClientResponse> ask_namenode(HdfsRequest request);
  net::Task<http::ClientResponse> ask_datanode(http::ClientResponse redirect, http::Method method, Body body);
  net::Task<http::ClientResponse> send(http::ClientRequest request);

  http::Client& client_;
  net::FilePool& files_;
  const HdfsAccess access_;
  std::atomic<std::size_t> active_ = 0;  // which NameNode answered last
};

}  // namespace kraken::backend
