#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cluster/connections/member_id.h"
#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"

// Members: the agents that get their certificates from the cluster. A member's row says what the agent is, and outlives
// its node (decision 0250). A removed member keeps its row for a while, so that the servers can say why they refuse it.
//
// Whoever changes a row takes Core::member_changes before reading it. That keeps names unique.
namespace steppe::server {

inline constexpr std::string_view kByMember = "member:";  // with the secret, in the place of an introduction token

using connections::member_id;

struct StoredMember {
  schema::ClusterMember row;
  uint64_t index = 0;  // 0: there is none

  bool present() const { return index != 0 && !row.removed(); }
  bool is_server() const { return row.role() == "server"; }
};
StoredMember find_member(const state::Snapshot& snapshot, std::string_view id);
std::vector<StoredMember> all_members(const state::Snapshot& snapshot);
std::vector<StoredMember> present_members(const state::Snapshot& snapshot);

enum class MemberKey : uint8_t {
  // These find present members.
  kName,
  kMachine,  // machine_key()
  kNode,
  kCertified,  // a name in its certificate
  kWithheld,
  // These find removed ones.
  kFormerName,
  kFormerNode,
};
std::string machine_key(std::string_view asked_name, std::string_view hardware);
// For the leader, where it reads no other rows. Ignores case, and returns at most 64.
std::vector<StoredMember> members_by(Core& core, MemberKey key, std::string_view value);

// Collects changes of members, and of other items, for one log entry. It fails if a row has changed since it was read.
class MemberChange {
 public:
  explicit MemberChange(Core& core) : core_(core) {}

  // Call at most one of these four for each member.
  void put(const StoredMember& member);
  void remove(StoredMember member);
  void replace(StoredMember member);  // removes it, but its node is not purged
  void erase(const StoredMember& member);

  // Makes the member's agent fetch its grant, if it is new enough to do so.
  void notify(const schema::ClusterMember& member);
  void erase_if_stored(std::string_view kind, std::string_view id);
  ItemBatch& items() { return batch_; }

  // Returns the index.
  io::Task<endpoint::Outcome<uint64_t>> commit();

 private:
  Core& core_;
  ItemBatch batch_;
  std::vector<std::string> changed_;
};
io::Task<endpoint::Outcome<uint64_t>> store_member(Core& core, StoredMember member);

// Hands what the owner has decided about a member on to the one that takes its place.
void inherit_decisions(const schema::ClusterMember& former, schema::ClusterMember& successor);

// Returns those of its nodes that exist and have not passed to another member.
std::vector<NodeId> nodes_of_member(Core& core, const schema::ClusterMember& member);
// Puts a node that is so far known only by its server's name into the row, before the name or the seat changes.
void record_server_node(Core& core, schema::ClusterMember& member);
// Returns its entry among the cluster's servers.
std::optional<ServerInfo> seat_of_member(Core& core, const schema::ClusterMember& member);

endpoint::Failure not_a_member();
// Refuses a server whose member was removed or demoted.
endpoint::Outcome<> check_new_server(Core& core, const ServerInfo& server);

}  // namespace steppe::server
