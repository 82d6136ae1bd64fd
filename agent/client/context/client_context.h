#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/client/context/disk_sync.h"
#include "agent/client/store/state_store.h"
#include "agent/client/context/task_env.h"
#include "drivers/api/driver.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::schema {
class Node;
}

namespace steppe::client {

class ServerLink;

// Whom tasks may not run as on this node (client options user.denylist and user.checked_drivers).
struct UserRules {
  std::set<std::string, std::less<>> denied, checked_drivers;
  // `user` as a job has it: "name", "uid", "name:group". Root is root by its number, too.
  bool allows(std::string_view driver, std::string_view user) const;
};

// Drivers by name. They outlive the client.
using DriverTable = std::map<std::string, drivers::Driver*, std::less<>>;

// Group commit: what is asked while a transaction runs goes into the next one, together. What could not be written (no
// room) is tried again after a pause, unless something newer of the same key is, so that no change of state is lost while
// the agent lives.
class StateWriter {
 public:
  StateWriter(io::Loop& loop, StateStore& store, io::Scope& scope, log::Logger logger, Duration retry = std::chrono::seconds(1));
  // Returns when the writes are in the store, or could not be written this time. At the deadline they may still be written.
  io::Task<Result<>> write(std::vector<StateWrite> writes, io::Deadline deadline = {});
  // Without waiting; a failure is logged.
  void post(StateWrite write);
  // Returns when all that was asked for before is in the store, or could not be written this time.
  io::Task<Result<>> flush(io::Deadline deadline = {});
  // For how long the transaction that is under way has run; 0 without one.
  Duration stalled_for() const { return current_ ? loop_.now() - began_ : Duration::zero(); }

 private:
  io::Task<void> run();
  void kick();
  void keep(std::vector<StateWrite> writes);
  void tell(const Result<>& result);

  struct Batch {
    explicit Batch(io::Loop& loop) : done(loop) {}
    std::vector<StateWrite> writes;
    io::Event done;
    Result<> result;
    size_t waiting = 0;
  };
  io::Loop& loop_;
  StateStore& store_;
  io::Scope& scope_;
  log::Logger logger_;
  Duration retry_;
  std::shared_ptr<Batch> next_, current_;
  MonoTime began_;  // current_
  bool running_ = false, failing_ = false;
};

// The last allocation that had a sticky disk. The id is empty if none had, and the token if it cannot be fetched.
struct DiskSource {
  std::string alloc_id = {}, token = {};
};

// A disk that another node has.
struct DiskFetch {
  std::string previous;  // the alloc on the other node
  std::string token;
  std::vector<std::string> tasks;
  Bytes size;  // of the ephemeral_disk; more is taken while that leaves half of the node's free space
};

struct FetchedDisk {
  Bytes size;
  // Each names only the first few files.
  std::vector<std::string> left_out = {};    // device files
  std::vector<std::string> simplified = {};  // without their owner, exact time or extended attributes
};

// What every alloc and task of the client shares. Loop thread. Outlives them all.
struct ClientContext {
  io::Loop& loop;
  Rng& rng;
  log::Logger logger;
  StateWriter& state;
  const DriverTable& drivers;
  const kernel::Beneath& alloc_root;
  std::string alloc_root_path;
  std::string region = "global";
  std::shared_ptr<const EnvMap> host_env;      // already filtered
  Duration max_kill_timeout = std::chrono::seconds(30);
  std::shared_ptr<const schema::Node> node;    // replaced when the node's picture changes: who reads it elsewhere, or later, holds it
  // Allocs are set up a few at a time: the first of a thousand run while the last still wait, and what a start costs
  // does not grow with how many directories stand ready.
  io::Permits setting_up{loop, 8};
  io::Event started{loop};  // pulsed when a driver has started a task
  bool machine_ends = false;  // no task is started any more
  std::string boot_id = {};  // the kernel's; while it is empty, no reboot is noticed
  DiskSync disk_sync{loop, alloc_root_path};
  std::function<bool()> without_servers = [] { return false; };
  // Whether an alloc is here and has not ended: its successor waits for its disk.
  std::function<bool(std::string_view alloc_id)> unfinished;
  // Waits until the alloc's predecessors have ended. kUnsupported: the link to the servers has no HomeLink.
  std::function<io::Task<Result<DiskSource>>(std::string alloc_id, std::stop_token stop)> find_disk = {};
  // Makes a directory for that alloc here, as if it had run on this node, and gives its size. After an error there is none.
  std::function<io::Task<Result<FetchedDisk>>(DiskFetch what, std::stop_token stop)> fetch_disk = {};
  // Awaited before an allocation's directory is removed. May be empty.
  std::function<io::Task<void>(std::string alloc_id)> before_removal = {};
  // Disks on other nodes (disk_migration.h): the tokens by the alloc that is to fetch one; absent until the servers have said.
  ServerLink* servers = nullptr;
  std::optional<std::map<std::string, std::string>> disk_tokens = {};
  Duration disk_patience = std::chrono::minutes(2);
  std::string container_roots = {};  // has a directory for each attempt of a container, by attempt_name()
  std::vector<uint32_t> alloc_dir_users = {};  // These users of the host may enter every allocation.
  bool hold_to_disk = false;  // an alloc over its ephemeral_disk is ended, however much room the node has
  // An unhealthy alloc is judged further. An edge node's is not replaced, and so would stay unhealthy for good.
  std::function<bool()> lets_unhealthy_recover = [] { return false; };
  Duration disk_interval = std::chrono::seconds(30);  // between two looks at what an alloc takes
  int watched_disks = 0;
};

}  // namespace steppe::client
