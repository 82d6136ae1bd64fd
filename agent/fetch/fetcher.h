#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/fetch/download_progress.h"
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
    Bytes max_bytes;  // of what a task gets a copy of, beside the fetcher's own limit; 0: no other
    std::string space = {};  // the job's namespace, in which a service's name is looked up first
    OnProgress on_progress = {};  // is called every two seconds while bytes arrive
    // Which instance of which job's version it is for. Without an instance the node keeps no copy.
    std::string instance = {};
    uint64_t job_version = 0;
    std::string task = {};
    // The id of the ArtifactView that holds the destination, which the caller then shows. Empty: the task gets a copy.
    std::string view = {};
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

  // The rest concerns the node's cache, and does nothing for a fetcher without one.

  // Fetches into the cache alone. The next fetch() of the same request then asks no source. Requires an `instance`, and
  // may_stay_on_disk().
  virtual io::Task<Result<>> fetch_ahead(Request, io::Deadline) { co_return Result<>(); }

  // Evicts what is unused while more than `threshold` percent of the disk are in use.
  virtual io::Task<Result<>> collect(double /*threshold*/) { co_return Result<>(); }
  // What eviction could free, as of the last collect().
  virtual Bytes evictable() const { return {}; }
  // Evicts what is unused until the disk has its reserve again. False: there was nothing to evict.
  virtual io::Task<bool> restore_reserve() { co_return false; }

  // Maps each instance that the node runs or prepares to its last version that has worked, if that is known.
  using Instances = std::map<std::string, std::optional<uint64_t>, std::less<>>;
  // The client sets both before its first fetch.
  struct Users {
    std::function<Instances()> instances = [] { return Instances(); };
    // Removes one finished allocation that has views, when eviction gives too little room. False: there is none.
    std::function<io::Task<bool>()> release_views = {};
  };
  Users users;
};

// False for a local file, and for what is meant for secrets/.
bool may_stay_on_disk(const ArtifactFetcher::Request& request);

}  // namespace steppe::client
