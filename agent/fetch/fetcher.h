#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/io/loop.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// Fetches one artifact into a task's directory. Loop thread; the work happens in a child process.
class ArtifactFetcher {
 public:
  virtual ~ArtifactFetcher() = default;
  struct Request {
    std::string source;
    std::string destination;  // relative to the task's directory
    std::string mode;         // "any", "file", "dir"
    std::map<std::string, std::string> options;  // checksum, archive, ...
    std::map<std::string, std::string> headers;
    bool insecure = false;
    std::optional<std::pair<uint32_t, uint32_t>> owner;
    Bytes max_bytes;  // of what it unpacks to, beside the fetcher's own limit; 0: no other
    std::string space = {};  // the job's namespace, in which a service's name is looked up first
    std::function<void(std::string)> on_progress = {};  // gets a sentence now and then while a long download runs
    const kernel::Fd* content = nullptr;  // the file of a source that the cluster holds; outlives the fetch
    // Which instance of which job's version it is for. Without an instance the node keeps no copy.
    std::string instance = {};
    uint64_t job_version = 0;
  };
  // What of an archive was left out, and why: for a task event. Mostly empty.
  using Notes = std::vector<std::string>;
  // `task_dir`: the task's directory. The error's text becomes the task event.
  virtual io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) = 0;
  // The same for what is no archive, so that nothing can be left out.
  io::Task<Result<>> fetch_file(const kernel::Beneath& directory, Request request, io::Deadline deadline) {
    STEPPE_CO_TRY_VOID(co_await fetch(directory, std::move(request), std::move(deadline)));
    co_return Result<>();
  }
};

}  // namespace steppe::client
