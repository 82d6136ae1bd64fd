#pragma once

#include <string>

#include "agent/cli/core/context.h"
#include "init/sys/kernel/fd.h"

namespace steppe::cli {

// A file of this host on its way to a machine or the servers.
struct LocalFile {
  kernel::Fd file;
  uint64_t size = 0;
  std::string digest;  // SHA-256
};
Result<LocalFile> open_local(const std::string& path);

// Sends what is missing of it to `below` + its digest. `keep`: the digest of another one, which stays on a machine beside it.
io::Task<Result<>> upload_file(Context& context, std::string below, const LocalFile& local, std::string keep = "");

}  // namespace steppe::cli
