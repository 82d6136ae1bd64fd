#pragma once

#include <functional>
#include <string>

#include "agent/schema/standby.pb.h"
#include "agent/server/volumes/volume_context.h"

namespace steppe::server {

// Gives nodes the orders of one refresh or failover (agent/volumes/standby.h). Errors name the node. Loop thread.
struct StandbyLink {
  using Done = io::Task<endpoint::Outcome<>>;

  VolumeContext& context;
  schema::InstanceName instance;
  std::string id;
  std::stop_token stop;

  // Waits until the node has carried it out. If the node has refused, `answer` has the fault beside the error.
  Done order(std::string node_id, const char* verb, schema::StandbyAnswer& answer,
             schema::StandbyOrder details = {}) const;
  // Lets the node drop what it holds for this link. One that does not hear it does so later by itself.
  io::Task<void> release(std::string node_id) const;

  // Reads the instance's row, or a new one, lets `edit` change it and stores it, until nobody has written in between.
  Done change_row(std::function<void(schema::Standby&)> edit) const;
};

// Returns the first digits of the id if the node is gone.
std::string name_of_node(const state::Snapshot& snapshot, const std::string& node_id);
// Notes that the node may have files of the instance, before it gets any.
void add_holder(schema::Standby& standby, const std::string& node_id);
void drop_holder(schema::Standby& standby, const std::string& node_id);
void forget_complete_copy(schema::Standby& standby);

}  // namespace steppe::server
