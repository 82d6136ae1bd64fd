#pragma once

#include <functional>
#include <string>

#include "agent/fetch/download_progress.h"
#include "agent/fetch/partial_downloads.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::client {

// Passes files with a SHA-256 digest between the nodes of a site, so that each crosses the site's link once. A file
// belongs to a namespace, and no other namespace gets it. Loop thread only.
class SharedDownloads {
 public:
  // A smaller file costs less than the search for a neighbour.
  static constexpr Bytes kSmallest = Bytes::mib(1);

  struct Wanted {
    std::string space;
    std::string digest;  // "sha256:" and 64 digits
    uint64_t size = 0;   // 0: not known
    Bytes max_size = Bytes::gib(1024);
    OnProgress on_progress = {};  // hears of what comes from a neighbour
    std::string repository = {};  // of a layer, with its host
    std::function<uint64_t()> size_at_origin =
        {};  // 0 until the origin has named it; neighbours show it as their total
  };
  // Continues the partial download from the file's origin until it is whole, and checks its digest. It may be stopped
  // through the deadline, and called again.
  using FromOrigin = std::function<io::Task<Result<>>(io::Deadline)>;

  virtual ~SharedDownloads() = default;

  // Fills `partial` from neighbours or by `from_origin`, and serves it to others meanwhile. On success its data file has
  // the digest. An error is that of `from_origin`, of the disk or of the deadline, and never a neighbour's. Neighbours
  // can read the file for a minute afterwards, until offer() has given it a lasting name.
  virtual io::Task<Result<>> download(Wanted wanted, const PartialDownload& partial, FromOrigin from_origin,
                                      io::Deadline deadline) = 0;
  // Serves the verified file at `path` for as long as it is there, also after a restart. May be repeated.
  virtual io::Task<void> offer(Wanted file, std::string path) = 0;
  // Takes a whole layer out of `partial`, and keeps it for neighbours while the disk has room.
  virtual io::Task<void> keep(Wanted file, const PartialDownload& partial) = 0;
  // Says that the node's images have changed, which the scheduler is to know.
  virtual void look_again() = 0;
};

}  // namespace steppe::client
