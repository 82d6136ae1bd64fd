#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/client/store/state_store.h"
#include "agent/client/context/task_env.h"
#include "agent/client/context/template_rules.h"
#include "agent/fetch/fetcher.h"
#include "drivers/api/driver.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::schema {
class Node;
class TaskArtifact;
}

namespace steppe::drivers {
class DeviceHost;
}

namespace steppe::client {

class ContainerHost;
class NodeVolumes;
class ServerLink;
class ServiceHost;
class WorkloadLink;

// Whom tasks may not run as on this node (client options user.denylist and user.checked_drivers).
struct UserRules {
  std::set<std::string, std::less<>> denied, checked_drivers;
  // `user` as a job has it: "name", "uid", "name:group". Root is root by its number, too.
  bool allows(std::string_view driver, std::string_view user) const;
};

// A directory of this node that jobs may mount.
struct HostVolume {
  std::string path;
  bool read_only = false;
};

// Drivers by name. They outlive the client.
using DriverTable = std::map<std::string, drivers::Driver*, std::less<>>;

// Group commit: what is asked while a transaction runs goes into the next one, together. What could not be written (no
// room) is tried again after a pause, unless something newer of the same key is, so that no change of state is lost while
// the agent lives.
class StateWriter {
 public:
  StateWriter(io::Loop& loop, StateStore& store, io::Scope& scope, log::Logger logger, Duration retry = std::chrono::seconds(1));
  // Returns when the writes are in the store, or could not be written this time.
  io::Task<Result<>> write(std::vector<StateWrite> writes);
  // Without waiting; a failure is logged.
  void post(StateWrite write);
  // Returns when all that was asked for before is in the store, or could not be written this time.
  io::Task<Result<>> flush();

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
  bool running_ = false, failing_ = false;
};

// What every alloc and task of the client shares. Loop thread. Outlives them all.
struct ClientContext {
  io::Loop& loop;
  Rng& rng;
  log::Logger logger;
  StateWriter& state;
  const DriverTable& drivers;
  ArtifactFetcher& artifacts;
  const kernel::Beneath& alloc_root;
  std::string alloc_root_path;
  std::string region = "global";
  EnvMap host_env;                             // already filtered
  Duration max_kill_timeout = std::chrono::seconds(30);
  std::map<std::string, HostVolume> host_volumes;
  std::shared_ptr<const schema::Node> node;    // replaced when the node's picture changes: who reads it elsewhere, or later, holds it
  // Allocs are set up a few at a time: the first of a thousand run while the last still wait, and what a start costs
  // does not grow with how many directories stand ready.
  io::Permits setting_up{loop, 8};
  io::Event started{loop};  // pulsed when a driver has started a task
  bool machine_ends = false;  // no task is started any more
  // Whether an alloc is here and has not ended: its successor waits for its disk.
  std::function<bool(std::string_view alloc_id)> unfinished;
  // Disks on other nodes (disk_migration.h): the tokens by the alloc that is to fetch one; absent until the servers have said.
  ServerLink* servers = nullptr;
  std::optional<std::map<std::string, std::string>> disk_tokens = {};
  Duration disk_patience = std::chrono::minutes(2);
  drivers::DeviceHost* devices = nullptr;  // null: the node has none
  UserRules users = {};
  TemplateRules templates = {};
  WorkloadLink* workloads = nullptr;
  ContainerHost* containers = nullptr;  // null: every task is on the host's network, and none has an image
  ServiceHost* services = nullptr;      // null: services are not offered, and templates read variables alone
  NodeVolumes* volumes = nullptr;  // null: the node has no volumes but `host_volumes`
  bool has_mounted_paths = false;  // a `mount` block lies behind a host path that containers may bind
  bool hold_to_disk = false;  // an alloc over its ephemeral_disk is ended, however much room the node has
  Duration disk_interval = std::chrono::seconds(30);  // between two looks at what an alloc takes
};

}  // namespace steppe::client
