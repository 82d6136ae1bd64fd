#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/machine/image_fetch.h"
#include "agent/machine/profile_store.h"
#include "agent/schema/rollout.pb.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/loop.h"
#include "init/sys/kernel/fd.h"

namespace steppe::machine_api {

// What a rollout needs of the machine below an agent. A failure with a status below 500, but for 409, or with 507 will not
// go away by trying again.
class Replaceable : public Receiver {
 public:
  // Fills report and certificates with what is true of the machine. Reads every image in its slots: seconds.
  virtual Done look(schema::MachineReportRequest& into, std::stop_token stop) = 0;
  virtual io::Task<bool> on_trial() = 0;  // cheap
  // What the machine has kept of its last starts, for one that has fallen back.
  virtual io::Task<std::string> failed_start() = 0;
  virtual Done stage(const schema::Lease& lease, std::stop_token stop) = 0;
  // Writes the image so that stage() has little left to do. No start takes it before that.
  virtual Done write_ahead(const schema::Lease& lease, std::stop_token stop) = 0;
  virtual Done revert(std::stop_token stop) = 0;
  virtual Done reboot(std::string why) = 0;
  // Lets a reverted image be staged again without `machine forgive`.
  virtual io::Task<void> excuse(std::string digest) = 0;

  // Returns null if the machine takes no profiles.
  virtual const ProfileStore* profiles() = 0;
  virtual machine::ConfigTrial trial_standard() = 0;
  // Has the machine read its configuration again.
  virtual io::Task<void> settings_changed() = 0;
};

// Tells the servers what this machine runs, and does what its lease says. It remembers nothing: what is left to do follows
// from the lease and the slots, so agent and machine may end at any moment. Loop thread only.
class LeaseFollower {
 public:
  struct Who {
    std::string node_id;  // empty: the node is not registered yet
    Secret node_secret;
    std::string server_id;  // empty: this agent is no server
    std::string ip;  // at which its neighbours reach it; empty: not known
  };
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    Rng& rng;
    log::Logger logger;
    endpoint::Caller& servers;
    Replaceable& machine;
    images::Neighbours& neighbours;
    std::function<Who()> who;
    // The error names who holds one. It is empty on a node without update locks.
    std::function<io::Task<Result<std::vector<kernel::Fd>>>()> take_update_locks = {};
    std::function<bool()> on_metered_uplink = [] { return false; };
    // Hears of an extension's file that neighbours may have from now on.
    std::function<void(std::string digest, std::string path)> on_kept_extension = {};
  };
  explicit LeaseFollower(Parts parts);

  io::Task<void> run(std::stop_token stop);
  // Slots, refusals, extensions or the uplink were changed: the servers are told at once.
  void look_again();

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  endpoint::CallContext context(Duration limit) const;
  Done ask_for_lease(Duration wait);
  Done look();
  Done report();
  // Gives how long nothing is left to do unless the lease changes.
  io::Task<endpoint::Outcome<Duration>> obey();
  io::Task<bool> await_update_locks();
  io::Task<void> write_ahead();
  io::Task<endpoint::Outcome<schema::ImageReadReply>> read_from_servers(schema::ImageReadRequest request);
  io::Task<endpoint::Outcome<schema::ContentShareReply>> ask_for_neighbour(schema::ContentShareRequest request,
                                                                           io::Deadline deadline);
  void note_extension(const std::string& digest);
  io::Task<endpoint::Outcome<Duration>> round(Duration wait);
  io::Task<endpoint::Outcome<bool>> fetch_all();

  // profile_orders.cc
  enum class Wanted : uint8_t { kLeased, kAtStart };
  struct Settings {
    schema::ProfileOrder order;
    std::string text;
    ProfileStore::Needs needs;
  };
  io::Task<void> look_at_profile();
  Done fetch_settings(Wanted wanted);
  Done fetch_leased_settings();
  Done put_settings(ProfileStore::When when);
  io::Task<void> take_settings_at_start();
  io::Task<endpoint::Outcome<bool>> obey_settings();  // true: it has carried out an order

  Parts parts_;
  std::stop_token stop_;
  Who who_;
  schema::MachineReportRequest own_;
  bool looked_ = false;
  bool changed_ = false;  // since the last look began
  std::stop_source asking_;  // ends the wait for a lease
  schema::LeaseReply told_;
  ImageFetch fetch_;
  Settings settings_;  // as fetched last
  bool asked_at_start_ = false;
  std::pair<std::string, bool> written_ahead_;  // for this lease, and with this Lease.is_proven
  std::vector<kernel::Fd> update_locks_;  // are held while the machine goes down
};

}  // namespace steppe::machine_api
