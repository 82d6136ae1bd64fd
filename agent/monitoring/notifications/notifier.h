#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/monitoring/conditions/monitor.h"
#include "agent/monitoring/notifications/courier.h"

namespace steppe::notifications {

// The methods of notification targets, and the leader's duty to run a Courier for each. Loop thread only.
class Notifier {
 public:
  Notifier(server::Core& core, conditions::Monitor& monitor, Sender send)
      : core_(core), monitor_(monitor), send_(std::move(send)) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done list(const schema::EmptyRequest& request, const endpoint::Call& call, schema::NotificationListReply& reply);
  Done apply(const schema::NotificationRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  Done remove(const schema::NotificationRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  Done test(const schema::NotificationRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  void describe_deliveries(const state::Snapshot& snapshot, schema::NotificationTarget& target) const;
  io::Task<void> serve_target(std::string name, std::stop_token stop);
  Done start_couriers(server::DutyPass& pass);

  server::Core& core_;
  conditions::Monitor& monitor_;
  const Sender send_;
  std::map<std::string, std::unique_ptr<Courier>> couriers_;  // by the target's name

  // A target's last test message in this term. A target that was just set has no courier yet.
  struct Test {
    uint64_t target_index = 0;
    WallTime at;
    std::string error;
  };
  std::map<std::string, Test> tests_;

  // What each target was told, until its next courier. A restore ends the couriers before it turns their rows back.
  struct Told {
    conditions::ConditionMap conditions;
    uint64_t restored_index = 0;
    MonoTime until;  // Later, another leader may have told it more.
  };
  std::map<std::string, Told> told_;
};

}  // namespace steppe::notifications
