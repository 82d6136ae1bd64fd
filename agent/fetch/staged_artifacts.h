#pragma once

#include <set>
#include <string>

#include "agent/fetch/fetcher.h"

namespace steppe::client {

// Holds the artifacts that were fetched for an allocation's successor, in ".staged/ALLOC.VERSION" of the node's directory
// of allocations. An artifact gets its name there only when all of it is on the disk.
class StagedArtifacts {
 public:
  StagedArtifacts(std::string alloc_root, const std::string& alloc_id, uint64_t next_version);
  // Returns what stands for `alloc_id` where the successor is known only by its name, because the instance comes from
  // another node.
  static std::string instance_key(const std::string& space, const std::string& alloc_name, uint64_t job_create_index);

  // Does nothing if it is there already. `task` tells equal requests of one group apart.
  io::Task<Result<>> fetch(io::Loop& loop, ArtifactFetcher& fetcher, std::string task, ArtifactFetcher::Request request,
                           io::Deadline deadline) const;

  // Blocks. Moves it into `task_dir`, as a fetch would have put it there. kNotFound: it is not staged.
  Result<> take(const std::string& task, const ArtifactFetcher::Request& request,
                const kernel::Beneath& task_dir) const;

  // Blocks. Removes all whose name() is not in `wanted`.
  static Result<> sweep(const std::string& alloc_root, const std::set<std::string>& wanted);
  const std::string& name() const { return name_; }

 private:
  std::string path_of(const std::string& task, const ArtifactFetcher::Request& request) const;

  std::string alloc_root_, name_;
};

}  // namespace steppe::client
