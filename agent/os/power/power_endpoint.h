#pragma once

#include <functional>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/os/power/redfish.h"
#include "agent/os/power/targets.h"
#include "agent/os/rollout/service.h"
#include "agent/server/core/core.h"

namespace steppe::power {

// Has the Power.* methods. Loop thread only.
//
//   the machine has      power on                        power cycle
//   a controller         by Redfish, from the leader     likewise
//   a job                it is dispatched with "on"      with "cycle"
//   neither, and is up   wake-on-LAN from a neighbour    a cold start by its clock's alarm
//   neither, and is not  likewise                        refused, but for a rollout, which tries wake-on-LAN
class PowerEndpoint {
 public:
  using Seats = std::function<std::vector<rollout::Seat>()>;

  // What is handed in outlives it. `nodes` reaches the agents of nodes.
  PowerEndpoint(server::Core& core, endpoint::Caller& nodes, io::Network& network, Seats seats)
      : core_(core), nodes_(nodes), network_(network), seats_(std::move(seats)) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  void request_stop() { stop_.request_stop(); }

  // Does what it can for a machine that has not come back from a reboot.
  io::Task<endpoint::Outcome<>> revive(std::string node_id);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  enum class Action : uint8_t { kOn, kCycle };

  Done list(const schema::EmptyRequest& request, const Call& call, schema::PowerListReply& reply);
  Done set(const schema::PowerSetRequest& request, const Call& call, schema::PowerReply& reply);
  Done remove(const schema::PowerRequest& request, const Call& call, schema::PowerReply& reply);
  Done on(const schema::PowerRequest& request, const Call& call, schema::PowerReply& reply);
  Done cycle(const schema::PowerRequest& request, const Call& call, schema::PowerReply& reply);

  endpoint::Outcome<Target> target_named(const std::string& word) const;
  bool has_control(const Target& target) const;
  endpoint::Outcome<Secret> stored_password(const std::string& name);
  Done complete_redfish(const std::string& name, schema::RedfishControl& control, Secret& password);

  // power_actions.cc
  Done by_control(const Target& target, Action action, schema::PowerReply& reply);
  Done by_redfish(const Target& target, const schema::RedfishControl& control, Action action,
                  schema::PowerReply& reply);
  Done by_job(const Target& target, const schema::JobControl& control, Action action, schema::PowerReply& reply);
  Done by_wake_on_lan(const Target& target, schema::PowerReply& reply);
  Done by_cold_start(const Target& target, schema::PowerReply& reply);
  endpoint::CallContext as_server(Duration limit);

  server::Core& core_;
  endpoint::Caller& nodes_;
  io::Network& network_;
  const Seats seats_;
  // A caller that goes away must not leave a machine between off and on, so only the server's end stops an action.
  std::stop_source stop_;
  std::set<std::string> switching_;  // names of machines whose controller is being asked
};

// Makes the endpoint, adds its methods, and lets rollouts use it.
std::unique_ptr<PowerEndpoint> serve_power(server::Core& core, endpoint::Dispatcher& dispatcher,
                                           endpoint::Caller& nodes, io::Network& network,
                                           rollout::Conductor& conductor);

// Returns a controller's error with the status for the API. A 403 would blame the caller's token.
endpoint::Failure controller_failure(const std::string& url, const Error& error);

}  // namespace steppe::power
