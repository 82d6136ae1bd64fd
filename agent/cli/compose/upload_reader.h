#pragma once

#include <map>
#include <string>

#include "agent/cli/compose/upload_copies.h"
#include "agent/cli/core/command.h"

namespace steppe::cli {

// Reads uploads from the cluster into a spool. Both arguments of the constructor outlive it.
class UploadReader {
 public:
  UploadReader(Context& context, FileSpool& spool) : context_(context), spool_(spool) {}

  // Returns the files as they were uploaded.
  io::Task<Result<seeds::Entries>> read_sent(compose::StorageOptions::Upload upload);
  // Returns the copy of a task that runs. It needs `alloc-exec`, and `alloc-node-exec` if the task's user cannot read it.
  io::Task<Result<seeds::Entries>> read_running(std::string alloc_id, compose::UploadPlace place);
  // Returns the copy of a task that has stopped since it had `before`. The directory of an allocation tells
  // no owners, so a new file gets that of its directory. It needs `read-fs`.
  io::Task<Result<seeds::Entries>> read_stopped(std::string alloc_id, compose::UploadPlace place,
                                                const seeds::Entries& before);

 private:
  io::Task<Result<seeds::Entries>> copy_out(std::string alloc_id, compose::UploadPlace place, std::string user);
  // `route` answers with the bytes of `path`.
  io::Task<Result<>> read_file(std::string route, std::string path, uint64_t size, seeds::Entry& entry);

  Context& context_;
  FileSpool& spool_;
  std::map<std::string, seeds::Entries> sent_;  // by source
};

}  // namespace steppe::cli
