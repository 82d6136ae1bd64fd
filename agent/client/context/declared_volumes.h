#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "agent/client/context/mount_probes.h"
#include "agent/client/context/task_volumes.h"
#include "init/base/log.h"
#include "init/io/scope.h"

namespace steppe::schema {
class Node;
}

namespace steppe::client {

// A directory of this node that jobs may mount.
struct HostVolume {
  std::string path;
  bool read_only = false;
};

// The `host_volume` blocks of the agent's configuration. Each is offered from its first answer on. One that hangs later
// stays offered: the tasks that start with it wait, and those that run with it are left alone. Loop thread only.
class DeclaredVolumes final : public TaskVolumes {
 public:
  DeclaredVolumes(io::Loop& loop, Rng& rng, log::Logger logger, std::map<std::string, HostVolume> volumes);

  // Returns when each volume has answered or timed out once. The others are asked again in `scope`, and `offered` is
  // called when one of them answers.
  io::Task<void> start(io::Scope& scope, std::function<void()> offered);
  void describe(schema::Node& node) const;
  const std::string& path_of(const std::string& name) const { return volumes_.at(name).path; }
  bool contains(const std::string& name) const { return volumes_.contains(name); }

  io::Task<Result<Opened>> open(Request request, std::stop_token stop) override;
  // Adds the volumes of the task that `opened` lacks.
  io::Task<Result<>> open_rest(const Request& request, Opened& opened, std::stop_token stop);

 private:
  io::Task<VolumeWait::Acquired> acquire(std::string name, std::stop_token stop);
  io::Task<void> ask_first(std::string name, std::stop_token stop);
  io::Task<void> ask_until_answered(std::string name, std::function<void()> offered, std::stop_token stop);

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  const std::map<std::string, HostVolume> volumes_;
  std::set<std::string> silent_;  // that have not answered yet
  MountProbes probes_{loop_};
};

}  // namespace steppe::client
