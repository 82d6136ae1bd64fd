#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/schema/rollout.pb.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/loop.h"

namespace steppe::machine_api {

// What a rollout needs of the machine below an agent. A failure with a status below 500, but for 409, or with 507 will not
// go away by trying again.
class Replaceable {
 public:
  using Done = io::Task<endpoint::Outcome<>>;
  virtual ~Replaceable() = default;

  // Fills report and certificates with what is true of the machine. Reads every image in its slots: seconds.
  virtual Done look(schema::MachineReportRequest& into, std::stop_token stop) = 0;
  virtual io::Task<bool> on_trial() = 0;  // cheap
  // What the machine has kept of its last starts, for one that has fallen back.
  virtual io::Task<std::string> failed_start() = 0;
  // As images::Store::write().
  virtual io::Task<endpoint::Outcome<uint64_t>> receive(const schema::Lease& lease, uint64_t offset,
                                                        std::string data) = 0;
  virtual Done stage(const schema::Lease& lease, std::stop_token stop) = 0;
  virtual Done revert(std::stop_token stop) = 0;
  virtual Done reboot(std::string why) = 0;
};

// Tells the servers what this machine runs, and does what its lease says. It remembers nothing: what is left to do follows
// from the lease and the slots, so agent and machine may end at any moment. Loop thread only.
class LeaseFollower {
 public:
  struct Who {
    std::string node_id;  // empty: the node is not registered yet
    Secret node_secret;
    std::string server_id;  // empty: this agent is no server
  };
  struct Parts {
    io::Loop& loop;
    Rng& rng;
    log::Logger logger;
    endpoint::Caller& servers;
    Replaceable& machine;
    std::function<Who()> who;
  };
  explicit LeaseFollower(Parts parts) : parts_(std::move(parts)) {}

  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  endpoint::CallContext context(Duration limit) const;
  Done ask_for_lease(Duration wait);
  Done look();
  Done report();
  // Gives how long nothing is left to do unless the lease changes.
  io::Task<endpoint::Outcome<Duration>> obey();
  io::Task<endpoint::Outcome<bool>> fetch_some();
  io::Task<endpoint::Outcome<Duration>> round(Duration wait);

  Parts parts_;
  std::stop_token stop_;
  Who who_;
  schema::MachineReportRequest own_;
  bool looked_ = false;
  schema::LeaseReply told_;
};

}  // namespace steppe::machine_api
