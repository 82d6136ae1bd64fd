#pragma once

#include <string>

#include "agent/client/hooks/file_owner.h"
#include "agent/client/hooks/task_input.h"
#include "init/base/secret.h"
#include "init/io/wait.h"

namespace steppe::client {

struct FileAccess {
  uint32_t mode = 0644;
  FileOwner owner = {};
};

// Reads and writes the small files that hooks keep in an allocation's directory, on the pool. Loop thread only.
class TaskFiles {
 public:
  TaskFiles(io::Loop& loop, std::shared_ptr<const AllocDir> directory)
      : loop_(loop), directory_(std::move(directory)), writing_(loop, 1) {}

  // Replaces the file in one step, after making its directories. Writes happen in the order of their calls. True: the
  // file held something else before, or was not there.
  io::Task<Result<bool>> write(TaskFile file, Secret content, FileAccess access = {});

  // Replaces a file that only the agent can read, unless it is the same. It then outlasts a power cut.
  io::Task<Result<>> store(TaskFile file, Secret content);

  io::Task<Result<std::string>> read(TaskFile file, Bytes limit) const;
  io::Task<Result<WallTime>> modified(TaskFile file) const;
  // The bytes that a directory can still take. 0 unless it is in memory.
  io::Task<uint64_t> room_in_memory(TaskFile directory) const;

 private:
  io::Loop& loop_;
  std::shared_ptr<const AllocDir> directory_;
  io::Permits writing_;
};

}  // namespace steppe::client
