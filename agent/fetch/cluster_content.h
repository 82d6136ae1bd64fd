#pragma once

#include <functional>
#include <string>

#include "agent/fetch/download_progress.h"
#include "agent/fetch/partial_downloads.h"
#include "init/io/task.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// The files that the servers keep for jobs, as a node gets them. Loop thread only.
class ClusterContent {
 public:
  // The servers neither have nor take a file of an outside registry, so the node pulls the image by itself.
  static constexpr Code kNotThroughCluster = Code::kUnsupported;

  struct Wanted {
    std::string space;
    std::string repository;  // with its host; empty for an artifact
    std::string digest;
    uint64_t size = 0;  // 0: not known
    bool is_manifest = false;
    bool takes_decompressed = false;  // its decompressed form will do, which makes a delta small
    OnProgress on_progress = {};
  };
  struct File {
    kernel::Fd fd;
    uint64_t size = 0;
    bool decompressed = false;
  };
  // Continues the file from its registry until it is whole, and checks its digest.
  using Download = std::function<io::Task<Result<>>(const PartialDownload&, io::Deadline)>;

  virtual ~ClusterContent() = default;

  // Returns the digest of a pushed image. kUnavailable: no server answers.
  virtual io::Task<Result<std::string>> resolve_tag(Wanted repository, std::string tag, io::Deadline deadline) = 0;
  // Returns a file whose digest is checked. A large one comes from a neighbour if one has it. If the servers lack it, one
  // node calls its `download` and gives them the file, while other sites wait. `download` is empty for what was pushed.
  virtual io::Task<Result<File>> fetch(Wanted wanted, Download download, io::Deadline deadline) = 0;
  // Gives the servers a file that this node has no need for, if they lack it and take it.
  virtual io::Task<Result<>> offer(Wanted wanted, Download download, io::Deadline deadline) = 0;
};

}  // namespace steppe::client
