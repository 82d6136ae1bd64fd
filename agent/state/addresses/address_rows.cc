#include "agent/state/addresses/address_rows.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/floating/floating_address.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::addresses {
namespace {

// A node that registers again is "initializing" for a moment.
bool is_away(const state::NodeView& node) {
  return node.status() == state::NodeStatus::kDown || node.status() == state::NodeStatus::kDisconnected;
}

struct Witness {
  schema::AddressObservation seen;
  state::NodeView node;
  std::optional<state::AllocView> alloc;

  bool has_card(const std::string& card) const {
    return seen.card() == card || std::ranges::contains(seen.other_cards(), card);
  }

  bool is_current() const { return !is_away(node) && alloc && !alloc->client_terminal(); }
};

// Returns those with the newest allocation first.
std::vector<Witness> witnesses_of(const state::Snapshot& snapshot, const std::string& address) {
  std::vector<Witness> all;
  for (const schema::AddressReport& report : tables::kAddressReports.list(snapshot)) {
    for (const schema::AddressObservation& seen : report.observations()) {
      const auto node = snapshot.node(or_default(NodeId::parse(seen.node_id())));
      if (node && seen.address() == address)
        all.push_back({seen, *node, snapshot.alloc(or_default(AllocId::parse(seen.alloc_id())))});
    }
  }
  std::ranges::stable_sort(all, std::greater(),
                           [](const Witness& one) { return one.alloc ? one.alloc->create_index() : 0; });
  return all;
}

const Witness* holder_among(const std::vector<Witness>& all) {
  const auto found =
      std::ranges::find_if(all, [](const Witness& one) { return one.is_current() && one.seen.is_held(); });
  return found == all.end() ? nullptr : &*found;
}

std::string why_unheld(const std::vector<Witness>& all) {
  for (const Witness& one : all) {
    if (!one.is_current()) continue;
    return std::format("on node {}, {}", one.node.name(),
                       one.seen.problem().empty() ? "its tasks do not run yet" : one.seen.problem());
  }

  for (const Witness& one : all) {
    if (one.seen.is_held() && one.node.status() != state::NodeStatus::kReady)
      return std::format("node {} had it, and does not answer", one.node.name());
  }
  return "no allocation of the job runs on a node that can hold it";
}

// Only the holder's word counts if there is one: to a waiting node, a holder whose agent restarts is a stranger.
std::string conflict_among(const std::vector<Witness>& all, const Witness* holder) {
  for (const Witness& one : all) {
    const std::string& card = one.seen.stranger();
    if (!one.is_current() || card.empty() || (holder != nullptr && holder != &one)) continue;

    const auto owner = std::ranges::find_if(all, [&](const Witness& other) { return other.has_card(card); });
    if (owner == all.end()) return std::format("another device answers for it, with the MAC address {}", card);
    return std::format("node {} still answers for it, and its agent is not heard", owner->node.name());
  }
  return "";
}

}  // namespace

std::vector<std::string> wanted_by(const state::JobView& job) {
  // Hardly any job has the setting, and a search costs less than decoding.
  if (job.stop() || !job.spec().encoded().contains(job_settings::kAddress.key)) return {};
  return model::floating_addresses_of(job.spec().decode());
}

std::string user_of(const state::Snapshot& snapshot, const schema::FloatingAddress& declared) {
  std::string user;
  snapshot.each_job(state::job_key(declared.namespace_(), ""), state::Order::kForward, [&](const state::JobView& job) {
    if (job.ns() != declared.namespace_()) return false;
    if (job.type() == state::JobType::kService && std::ranges::contains(wanted_by(job), declared.address()))
      user = job.id();
    return user.empty();
  });
  return user;
}

std::optional<schema::AddressObservation> holder_of(const state::Snapshot& snapshot, const std::string& address) {
  const std::vector<Witness> all = witnesses_of(snapshot, address);
  const Witness* holder = holder_among(all);
  return holder == nullptr ? std::nullopt : std::optional(holder->seen);
}

schema::AddressStatus status_of(const state::Snapshot& snapshot, const schema::FloatingAddress& declared,
                                const std::string& job_id) {
  schema::AddressStatus status;
  status.set_address(declared.address());
  status.set_namespace_(declared.namespace_());
  status.set_subnet(declared.subnet());
  status.set_job_id(job_id);

  const std::vector<Witness> all = witnesses_of(snapshot, declared.address());
  const Witness* holder = holder_among(all);
  if (holder != nullptr) {
    status.set_state(kHeld);
    status.set_node_id(holder->seen.node_id());
    status.set_node_name(std::string(holder->node.name()));
    status.set_alloc_id(holder->seen.alloc_id());
    status.set_problem(holder->seen.problem());
    if (!job_id.empty() && holder->alloc->job_id() != job_id) status.set_problem("another job has it");
  } else {
    status.set_state(job_id.empty() ? kUnused : kUnheld);
    if (!job_id.empty()) status.set_problem(why_unheld(all));
  }

  if (const std::string conflict = conflict_among(all, holder); !conflict.empty()) {
    status.set_state(kConflict);
    status.set_problem(conflict);
  }
  return status;
}

std::optional<LostSubnet> lost_subnet(const state::Snapshot& snapshot, const schema::FloatingAddress& declared) {
  LostSubnet lost;
  std::set<std::string_view> subnets;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    for (const std::string_view subnet : split(state::node_attribute(node, model::kFloatingSubnetsAttribute), ',')) {
      if (subnet.empty() || subnet.contains(':') != declared.subnet().contains(':')) continue;

      if (!is_away(node)) subnets.insert(subnet);
      else if (subnet == declared.subnet()) lost.absent_node = node.name();
    }
    return !subnets.contains(declared.subnet());
  });

  if (subnets.empty() || subnets.contains(declared.subnet())) return std::nullopt;
  lost.subnets = {subnets.begin(), subnets.end()};
  return lost;
}

std::optional<schema::AddressGrant> grant_for(const state::Snapshot& snapshot,
                                              const schema::AddressObservation& asked) {
  const auto declared = tables::kFloatingAddresses.find(snapshot, asked.address());
  const auto alloc = snapshot.alloc(or_default(AllocId::parse(asked.alloc_id())));
  if (!declared || !alloc || alloc->ns() != declared->namespace_() || alloc->node_id().text() != asked.node_id())
    return std::nullopt;

  schema::AddressGrant grant;
  grant.set_address(asked.address());
  grant.set_alloc_id(asked.alloc_id());
  grant.set_is_wanted(!alloc->terminal() && alloc->decode(state::WithJob::kNo).next_allocation().empty());
  if (!grant.is_wanted()) return grant;

  // A node that still runs a stopped allocation hands the address over by itself.
  for (const Witness& other : witnesses_of(snapshot, asked.address())) {
    if (other.is_current() || other.seen.card().empty()) continue;

    grant.add_former_cards(other.seen.card());
    grant.mutable_former_cards()->MergeFrom(other.seen.other_cards());
  }
  return grant;
}

}  // namespace steppe::addresses
