#pragma once

#include <functional>
#include <optional>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/os/images/store.h"
#include "agent/machine/config_witness.h"
#include "agent/machine/machine_view.h"
#include "agent/machine/node_child.h"
#include "init/base/log.h"
#include "init/control/message.h"
#include "init/io/child.h"
#include "init/io/hang_guard.h"
#include "init/io/loop.h"

namespace steppe::schema {
class MachineConfigApplyRequest;
class MachineConfigApplyReply;
class MachineConfigReply;
class MachineDisksReply;
class MachineEndReply;
class MachineEndRequest;
class MachineInstallRequest;
class MachineRequest;
class MachineServicesReply;
class MachineSlotsChangeReply;
class MachineSlotsChangeRequest;
class MachineSlotsReply;
class MachineUploadReply;
class MachineUploadRequest;
class MachineWipeRequest;
class WakeAnswer;
class WakeOrder;
}  // namespace steppe::schema

namespace steppe::machine_api {

// The methods Machine.*: on a machine whose PID 1 is ours they read it and act on it; on any other, all but Disks answer 501 "not an
// appliance node". Loop thread; what blocks runs on the loop's pool.
class MachineApi {
 public:
  struct Options {
    std::string root;                             // below which the machine is looked at; "" but in tests
    std::string control = control::kSocket;       // PID 1; not there: no appliance
    std::string node_program = "/usr/bin/steppe-node";
    std::string directory;                        // of ours, for uploads and what is remembered; its parent exists
    // Fetches a file over http or https into a directory, under a name, in a process that can do nothing else. An error leaves nothing there.
    struct Fetch {
      std::string url, sha256, name;
      Bytes most;
    };
    std::function<io::Task<Result<>>(const kernel::Beneath& into, Fetch what, io::Deadline deadline)> fetch;
    bool obeys_servers = false;  // The servers may order a cold start: the agent has ACLs, or machine_api = "open".
  };

  // Everything handed in outlives this.
  MachineApi(io::Loop& loop, io::Processes& processes, log::Logger logger, Options options);

  void serve(endpoint::Dispatcher& dispatcher);
  bool appliance() const { return appliance_; }
  ConfigWitness& witness() { return witness_; }
  bool edge = false;  // A trial that lacks only a link may be repeated.
  std::function<void()> on_change;  // after a verb that has changed slots, refusals or extensions
  // Whether PID 1 is ending this process because the machine ends. False on no appliance.
  io::Task<bool> going_down();

  // What a ready agent owes to an image on trial: asks for its blessing once nothing speaks against it (trial.h), again and again until it
  // is blessed or `stop`; and remembers that this node had heartbeats. Ends by itself when both are done, or on no appliance.
  // `heartbeating` says what TrialFacts has of that name; it is called on the loop's thread.
  io::Task<void> watch_trial(std::function<std::optional<bool>()> heartbeating, std::stop_token stop);

 private:
  friend class Appliance;
  using Call = endpoint::Call;
  template <class T = void>
  using Outcome = endpoint::Outcome<T>;

  Outcome<> guard() const;
  // Reads on the pool.
  template <class Reply>
  io::Task<Outcome<>> look(std::move_only_function<Result<>(Reply&)> read, Reply& reply);
  io::Task<Result<control::Reply>> ask(control::Request request);
  io::Task<Outcome<>> info(schema::MachineInfoReply& reply);
  io::Task<Outcome<>> services(schema::MachineServicesReply& reply);
  io::Task<Outcome<>> slots(std::stop_token stop, schema::MachineSlotsReply& reply);
  io::Task<Outcome<>> end(control::Ending ending, const schema::MachineEndRequest& request, const Call& call, schema::MachineEndReply& reply);
  io::Task<Outcome<>> upload(const schema::MachineUploadRequest& request, std::stop_token stop, schema::MachineUploadReply& reply);
  io::Task<Outcome<>> fetch(const schema::MachineUploadRequest& request, std::stop_token stop, schema::MachineUploadReply& reply);
  io::Task<Outcome<>> stage(const schema::MachineSlotsChangeRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply);
  // Nothing stays of what this machine has taken or will not take; what stands in the way for now (`status` of the answer) is no reason to send it again.
  io::Task<void> forget_uploads(int status, std::vector<std::string> digests);
  io::Task<Outcome<>> change(std::vector<std::string> words, std::stop_token stop, schema::MachineSlotsChangeReply& reply);
  // What steppe-node is told by `words` changes slots or disks; its answer is the reply.
  io::Task<Outcome<>> run_node(std::vector<std::string> words, std::stop_token stop, schema::MachineSlotsChangeReply& reply);
  io::Task<Outcome<>> install(const schema::MachineInstallRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply);
  io::Task<Outcome<>> wipe(const schema::MachineWipeRequest& request, std::stop_token stop, schema::MachineSlotsChangeReply& reply);
  io::Task<Outcome<>> repair(const schema::MachineEndRequest& request, const Call& call, schema::MachineEndReply& reply);
  io::Task<Outcome<>> disks(const Call& call, schema::MachineDisksReply& reply);
  io::Task<Outcome<>> set_time(const schema::MachineSetTimeRequest& request, const Call& call, schema::MachineTimeReply& reply);
  io::Task<Outcome<>> tell_time(schema::ClusterTimeReply& reply);
  io::Task<Outcome<>> refuse_kexec();
  io::Task<Outcome<>> config_get(schema::MachineConfigReply& reply);
  io::Task<Outcome<>> config_origins(schema::MachineConfigReply& reply);
  io::Task<Outcome<>> config_apply(const schema::MachineConfigApplyRequest& request, const Call& call, schema::MachineConfigApplyReply& reply);
  io::Task<Result<>> tell_machine_service();
  io::Task<bool> note_untried(std::stop_token stop);
  io::Task<bool> bless(std::stop_token stop);
  // machine_power.cc
  io::Task<void> arrange_next_start();
  io::Task<Outcome<>> cold_start(const schema::MachineEndRequest& request, const Call& call, schema::MachineEndReply& reply);
  io::Task<Outcome<>> follow_power_order(const schema::WakeOrder& order, const Call& call, schema::WakeAnswer& answer);

  io::Loop& loop_;
  log::Logger logger_;
  const Options options_;
  const bool appliance_;
  MachineView view_;
  images::Store uploads_;
  NodeChild node_;
  io::HangGuard disk_guard_{loop_};
  ConfigWitness witness_{loop_, options_.root + "/"};
};

}  // namespace steppe::machine_api
