#include "agent/server/enrollment/admission.h"

#include <algorithm>
#include <format>

#include "agent/schema/nodes.pb.h"
#include "agent/server/nodes/node_identities.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kFirstRegistration = std::chrono::seconds(20);  // a member that has just joined counts as running
constexpr size_t kShortestNameSuffix = 4;

bool member_is_down(Core& core, const schema::ClusterMember& member) {
  if (const auto seat = seat_of_member(core, member)) return !core.reaches(*seat);
  if (member.node_ids().empty()) return core.loop.wall().unix_ns - member.issued() > kFirstRegistration.count();

  const state::Snapshot snapshot = core.store.snapshot();
  return std::ranges::all_of(nodes_of_member(core, member), [&](const NodeId& id) {
    const state::NodeStatus status = snapshot.node(id)->status();
    return status == state::NodeStatus::kDown || status == state::NodeStatus::kDisconnected;
  });
}

// An older agent does not say so, but the token of a diskless machine never expires.
bool joins_unattended(const schema::EnrollRequest& request, const schema::JoinTokenRecord& token) {
  return request.follows_grants() ? request.unattended() : token.expires() == 0;
}

// Some firmware gives all boards one serial number, or none, so the network cards have the last word. An edge node is
// often switched off, and so is replaced only by a machine that has one of its cards.
bool cards_allow_return(const schema::ClusterMember& former, const schema::EnrollRequest& request) {
  if (former.cards().empty()) return !former.edge();

  // An older agent names no cards, so only a serial number speaks for it.
  if (request.cards().empty()) return !former.edge() && !former.hardware().empty();
  return std::ranges::find_first_of(former.cards(), request.cards()) != former.cards().end();
}

bool is_same_machine(const schema::ClusterMember& former, const schema::EnrollRequest& request,
                     const schema::JoinTokenRecord& token) {
  const bool same_token = former.token_id() == token.id();
  if (!joins_unattended(request, token) || (!same_token && former.role() != request.role())) return false;
  if (!cards_allow_return(former, request)) return false;

  // Older servers did not record the token, and older agents do not name their hardware.
  const bool may_be_its_token = same_token || (former.token_id().empty() && token.expires() == 0);
  if (!former.follows_grants()) return may_be_its_token;
  if (!former.unattended() || former.hardware() != request.hardware()) return false;
  return may_be_its_token || !former.hardware().empty();
}

bool replacement_is_approved(Core& core, const std::string& name) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto approval = tables::kNodeReplacements.find(snapshot, name);
  return approval && approval->taken_by().empty() && approval->expires_at() > core.loop.wall().unix_ns;
}

void make_name_unique(Core& core, schema::ClusterMember& member) {
  const std::string wanted = member.name();
  for (size_t digits = kShortestNameSuffix; digits <= member.id().size(); ++digits) {
    if (members_by(core, MemberKey::kName, member.name()).empty()) return;
    member.set_name(std::format("{}-{}", wanted, member.id().substr(0, digits)));
  }
}

// Returns the member whose place the newcomer takes, if there is one.
endpoint::Outcome<std::optional<StoredMember>> find_predecessor(Core& core, const schema::EnrollRequest& request,
                                                                const schema::JoinTokenRecord& token,
                                                                const StoredMember& member) {
  const std::string& name = member.row.name();
  std::vector<StoredMember> candidates = members_by(core, MemberKey::kMachine, machine_key(name, request.hardware()));
  std::erase_if(candidates, [&](const StoredMember& one) {
    return !token.name().empty() || !is_same_machine(one.row, request, token);
  });
  if (candidates.empty()) candidates = members_by(core, MemberKey::kName, name);

  std::optional<StoredMember> found;
  bool waits = false;
  for (const StoredMember& one : candidates) {
    const bool meant = !token.name().empty() || is_same_machine(one.row, request, token);
    if (!member_is_down(core, one.row)) waits = waits || meant;
    else if (meant || (one.is_server() && member.is_server())) found = one;
  }
  if (!waits) return found;

  return endpoint::Failure(
      503, Code::kUnavailable,
      std::format("this agent is to replace the member {}, which is not down yet: wait, or give it another name",
                  name));
}

}  // namespace

endpoint::Outcome<> admit_by_token(Core& core, const schema::EnrollRequest& request,
                                   const schema::JoinTokenRecord& token, StoredMember& member, MemberChange& change) {
  schema::ClusterMember& row = member.row;
  row.set_role(request.role());
  row.set_name(token.name().empty() ? request.name() : token.name());
  row.set_asked_name(row.name());
  row.set_token_id(token.id());
  if (row.name().empty()) return endpoint::bad_request("Name: a member needs one");

  STEPPE_TRY(const std::optional<StoredMember> former, find_predecessor(core, request, token, member));
  const std::vector<StoredMember> holders = members_by(core, MemberKey::kName, row.name());
  if (former) {
    inherit_decisions(former->row, row);
    // Older servers have left a member for each start of a diskless machine.
    for (const StoredMember& one : members_by(core, MemberKey::kName, row.name())) {
      if (one.row.role() == former->row.role() && member_is_down(core, one.row)) change.replace(one);
    }
  } else if (holders.size() == 1 && replacement_is_approved(core, row.name())) {
    inherit_decisions(holders.front().row, row);
  } else {
    make_name_unique(core, row);
  }

  // What an operator has decided since the token was first used counts for more than the token.
  const bool returns = former && former->row.token_id() == token.id();
  if (!returns && !token.node_pool().empty()) row.set_node_pool(token.node_pool());
  row.set_edge(token.edge());
  if (returns && former->row.role_assigned() && !former->is_server()) {
    row.set_role(former->row.role());
    row.set_role_assigned(true);
  }
  return {};
}

void admit_by_voucher(Core& core, const schema::EnrollRequest& request, const schema::MemberVoucher& voucher,
                      StoredMember& member, MemberChange& change) {
  schema::ClusterMember& row = member.row;
  row.set_role(request.role());
  row.set_name(voucher.name().empty() ? request.name() : voucher.name());
  row.set_node_pool(voucher.node_pool());
  row.set_edge(voucher.edge());
  row.set_role_assigned(voucher.role_assigned());

  const std::vector<StoredMember> holders = members_by(core, MemberKey::kName, row.name());
  const auto came_earlier = [&](const StoredMember& one) { return one.row.issued() < voucher.issued(); };
  const auto has_seat = [&](const StoredMember& one) {
    const std::optional<ServerInfo> seat = seat_of_member(core, one.row);
    return seat && seat->member_id == one.row.id();
  };
  if (std::ranges::any_of(holders, has_seat) || (!member.is_server() && !std::ranges::all_of(holders, came_earlier))) {
    make_name_unique(core, row);
    return;
  }
  for (const StoredMember& holder : holders) change.replace(holder);
}

void admit_by_adoption(Core& core, const schema::EnrollRequest& request, StoredMember& member, MemberChange& change) {
  member.row.set_role(request.role());
  member.row.set_name(request.name());

  // The former member of a client is replaced when its node registers.
  for (const StoredMember& holder : members_by(core, MemberKey::kName, request.name())) {
    if (!holder.is_server() || !member.is_server()) continue;
    inherit_decisions(holder.row, member.row);
    change.replace(holder);
  }
}

}  // namespace steppe::server
