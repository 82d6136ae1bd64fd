#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/schema/addresses.pb.h"
#include "agent/state/snapshot.h"

// What the state says of floating addresses, which are in their canonical form. Pure, and for any thread.
namespace steppe::addresses {

// The values of AddressStatus.State.
inline constexpr const char *kUnused = "unused", *kHeld = "held", *kUnheld = "unheld", *kConflict = "conflict";

// Returns the addresses of the job's groups that should run.
std::vector<std::string> wanted_by(const state::JobView& job);
// Returns the id of the job that wants the address, or "". Reads all jobs of its namespace.
std::string user_of(const state::Snapshot& snapshot, const schema::FloatingAddress& declared);

// Returns the report of the node that holds the address and is not down.
std::optional<schema::AddressObservation> holder_of(const state::Snapshot& snapshot, const std::string& address);
// `job_id` wants the address, and may be empty.
schema::AddressStatus status_of(const state::Snapshot& snapshot, const schema::FloatingAddress& declared,
                                const std::string& job_id);

// Where the nodes are, if no ready one is on an address's subnet.
struct LostSubnet {
  std::vector<std::string> subnets;  // of the ready nodes, in the address's family
  std::string absent_node;  // one that is not ready, and was on that subnet
};
// Returns nothing if a ready node is on the subnet, or none is on any other. Reads all nodes.
std::optional<LostSubnet> lost_subnet(const state::Snapshot& snapshot, const schema::FloatingAddress& declared);

// Returns nothing unless the allocation is that node's, and the address is declared for its namespace.
std::optional<schema::AddressGrant> grant_for(const state::Snapshot& snapshot, const schema::AddressObservation& asked);

}  // namespace steppe::addresses
