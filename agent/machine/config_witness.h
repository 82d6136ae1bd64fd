#pragma once

#include <functional>
#include <optional>
#include <string>

#include "agent/endpoint/caller.h"
#include "agent/machine/config_change.h"
#include "init/machine/config_trial.h"

namespace steppe::machine_api {

// The agent's part in the trial of a configuration (init/machine/config_trial.h): it says what worked before, and reports
// what works now. Loop thread only.
class ConfigWitness {
 public:
  struct Cluster {
    bool joined = false;  // the client's heartbeats are answered, or it has none and a leader is known
    bool has_others = false;  // servers beside this machine
    std::optional<Duration> since_heartbeat;
  };

  ConfigWitness(io::Loop& loop, std::string root) : loop_(loop), root_(std::move(root)), applied_(loop) {}

  // An HTTP request has come from `peer`.
  void note_caller(std::string_view peer);
  // What a document that is applied now has to keep working, as the flags `needs_servers` and `needs_network`.
  machine::ConfigTrial standard() const;
  void document_applied();

  // Once the agent is ready.
  io::Task<void> run(endpoint::Caller& servers, std::function<Cluster()> cluster, std::stop_token stop);

 private:
  io::Task<machine::TrialEvidence> observe(endpoint::Caller& servers, std::stop_token stop);

  io::Loop& loop_;
  const std::string root_;
  io::Event applied_;
  std::function<Cluster()> cluster_ = [] { return Cluster(); };
  std::optional<MonoTime> last_caller_;
  MonoTime in_force_;  // from when on the document's network counts
};

// `standard` for this change, and for a `deadline` as the request has it. Pure.
Result<machine::ConfigTrial> trial_for(machine::ConfigTrial standard, const ConfigChange& change,
                                       std::string_view deadline);

}  // namespace steppe::machine_api
