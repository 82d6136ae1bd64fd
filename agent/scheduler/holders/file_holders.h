#pragma once

#include <cstdint>
#include <map>

#include "init/base/ids.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::scheduler {

// Knows which nodes have large images and artifacts. Immutable.
class FileHolders {
 public:
  virtual ~FileHolders() = default;

  // Returns the nodes that have some of the group's files, each with the bytes that it need not download.
  virtual std::map<NodeId, uint64_t> bytes_held(const schema::Job& job, const schema::TaskGroup& group) const = 0;
};

}  // namespace steppe::scheduler
