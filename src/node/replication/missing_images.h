#pragma once
// MissingImages: a builder may push an image to one cluster and the index that lists it to another. So what an index
// names and this cluster lacks is asked of the remotes that the index goes to before the push is refused. The first
// that has it gives it, with all that it names. What takes long goes on, and the push has to come again.
// Threads: `get` any loop; the work is done on the executor's. What is passed to the constructor outlives it.

#include <memory>
#include <string>
#include <vector>

#include "src/net/loop.h"
#include "src/net/workers.h"
#include "src/node/blobs/runs.h"
#include "src/node/blobs/service.h"
#include "src/node/catalog/policy.h"
#include "src/node/replication/replication.h"

namespace kraken::replication {

class MissingImages {
 public:
  struct Options {
    Duration answer_max = std::chrono::seconds(5);  // for a remote to give a manifest
    Duration patience = std::chrono::seconds(20);   // of a push, for all that it lacks
    std::size_t running_max = 8;                    // images at a time, of all pushes
    std::size_t asked_max = 100;                    // images of one push
  };
  MissingImages(Options options, Replication& replication, blobs::Service& blobs, net::Workers& workers,
                net::Loop& loop)
      : options_(options),
        replication_(replication),
        blobs_(blobs),
        loop_(loop),
        places_(options.running_max, options.asked_max),
        scope_(workers, loop.executor()) {}

  /// Implements catalog::Policy::from_remotes.
  net::Task<std::string> get(catalog::MissingImages missing);

 private:
  struct Search;
  /// Of one remote.
  struct Image {
    std::string remote;
    Repository repository;
    DigestName name;
    std::string manifest;  // its bytes
  };
  net::Task<std::string> get_here(catalog::MissingImages missing);
  net::Task<void> get_one(Repository repository, Digest digest, std::vector<std::string> remotes);
  net::Task<Image> find(Repository repository, Digest digest, std::vector<std::string> remotes);
  net::Task<void> ask(std::shared_ptr<Search> search, std::string remote, Repository repository, Digest digest);
  net::Task<Image> read(std::string remote, Repository repository, DigestName name);
  /// What it names first, so that an image that is here is here as a whole.
  net::Task<void> take(Image image, int depth);
  net::Task<void> take_blob(std::string remote, Repository repository, DigestName name, std::uint64_t bytes);

  const Options options_;
  Replication& replication_;
  blobs::Service& blobs_;
  net::Loop& loop_;
  net::Semaphore places_;
  blobs::Runs runs_;
  net::WorkerScope scope_;  // last
};

}  // namespace kraken::replication
