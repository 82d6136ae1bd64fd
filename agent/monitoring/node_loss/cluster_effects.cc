#include "agent/monitoring/node_loss/cluster_effects.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/route_table.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/keyring/members.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/sets/data_loss.h"
#include "init/base/text.h"

namespace steppe::node_loss {
namespace {

using conditions::Advice;
using server::MemberHealth;
namespace steps = conditions::steps;

conditions::Findings about_cluster() { return {{}, "cluster"}; }

std::optional<schema::ClusterMember> member_of_node(const Death& death) {
  const std::string id = death.node.id().text();
  for (server::StoredMember& member : server::present_members(death.before)) {
    // The first server's node registers before its member.
    const bool is_namesake =
        member.is_server() && member.row.node_ids().empty() && member.row.name() == death.node.name();
    if (is_namesake || std::ranges::contains(member.row.node_ids(), id)) return std::move(member.row);
  }
  return std::nullopt;
}

struct SavedState {
  WallTime time;
  std::string target;
  Advice command;
};

std::optional<SavedState> newest_saved_state(const state::Snapshot& snapshot) {
  std::optional<SavedState> saved;
  const auto settings = tables::kBackupSettings.find(snapshot, server::kBackupSettingsRow);
  const auto repository = tables::kBackupRepositories.find(snapshot, restic::kClusterRepository);
  if (settings && repository && repository->has_latest()) {
    saved = {{repository->latest().time()},
             settings->target(),
             steps::rebuild_from_backups(settings->target(), settings->endpoint())};
  }

  const std::optional<server::BackupState> scheduled = server::backup_state(snapshot);
  if (scheduled && scheduled->last_success > (saved ? saved->time : WallTime())) {
    saved = {scheduled->last_success, scheduled->target, steps::restore_snapshot()};
  }
  return saved;
}

void add_loss_of_state(const Death& death) {
  std::string cause = "this is the only server, so nothing would move or fail over until the cluster is restored. ";
  const std::optional<SavedState> saved = newest_saved_state(death.before);
  if (!saved) {
    death.add(kStateEnds, about_cluster(),
              {cause + "The cluster knows no backup of its jobs, secrets and pushed images",
               "set up backups beforehand, with " + steps::set_up_backups()});
    return;
  }

  const Duration loss = std::max(Duration(), death.now - saved->time);
  cause += "Its state would lose " + volumes::describe_loss(loss);
  if (saved->target.starts_with('/'))
    cause += std::format(". If {} is on this node's own disks, all backups there would be lost too", saved->target);

  schema::NodeLossEffect& effect =
      death.add(kStateEnds, about_cluster(), {cause, "run " + saved->command + " on a blank host"});
  effect.set_saved_at(saved->time.unix_ns);
  effect.set_loss(loss.count());
}

void add_quorum(const Death& death, const std::vector<MemberHealth>& servers, const MemberHealth& own) {
  if (servers.size() == 1) return add_loss_of_state(death);

  const auto voters = std::ranges::count_if(servers, &MemberHealth::voter);
  const auto left = std::ranges::count_if(
      servers, [&](const MemberHealth& one) { return &one != &own && one.voter && !one.unreachable_for; });
  const auto needed = voters / 2 + 1;
  const std::string count = std::format("{} of {} voting servers would be left", left, voters);
  if (left < needed) {
    const Advice recover = steps::recover_quorum();
    death.add(kQuorumEnds, about_cluster(),
              {count + ", which is no quorum. Tasks would run on, except those with a failover lease. Nothing would "
                       "move or fail over until the quorum is back",
               "stop the agent of a surviving server and run " + recover + " there, or use its console"});
    return;
  }

  const std::string& address = own.server.http_address;
  std::string cause = count + (left == needed ? ", which is a quorum with none to spare" : ", which is a quorum");
  if (!address.empty()) cause += ". The API would no longer answer at " + address;
  schema::NodeLossEffect& effect = death.add(kQuorumHolds, about_cluster(), {cause, "join another server"});
  if (!address.empty()) effect.add_addresses(address);
}

std::vector<std::string> static_addresses(const schema::AllocatedSharedResources& shared,
                                          const schema::TaskGroup& group) {
  const std::string floating = model::floating_address_of(group);
  std::vector<std::string> addresses;
  for (const schema::AllocatedPortMapping& port : shared.ports()) {
    const uint16_t number = model::static_port_of(group, port.label());
    const std::string& ip = floating.empty() ? port.host_ip() : floating;
    const std::string host = ip.contains(':') ? "[" + ip + "]" : ip;
    if (number != 0) addresses.push_back(std::format("{}:{}", host, number));
  }
  return addresses;
}

// Requires the effects on the quorum and on the data.
bool returns_by_itself(const Death& death, const state::AllocView& alloc) {
  bool has_its_data = !volumes::is_at_home(death.before, alloc);
  for (const schema::NodeLossEffect& effect : death.out.effects()) {
    const schema::Condition& about = effect.condition();
    if (about.kind() == kQuorumEnds.name || about.kind() == kStateEnds.name) return false;
    if (about.kind() == kFailsOver.name && about.namespace_() == alloc.ns())
      has_its_data = has_its_data || std::ranges::contains(effect.instances(), alloc.name());
  }
  return has_its_data;
}

void add_ingress_names(const Death& death, const Advice& advice) {
  for (const schema::IngressRoutes& row : tables::kIngressRoutes.list(death.before)) {
    std::set<std::string> names;
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.state() == ingress::route_state::kServed) names.insert("https://" + route.host());
    }
    if (names.empty()) continue;

    schema::NodeLossEffect& effect = death.add(
        kAddressEnds, about_job(row.namespace_(), row.job_id()),
        {"the ingress runs on this node, so nothing would answer at " + join({names.begin(), names.end()}, ", "),
         advice});
    effect.mutable_addresses()->Assign(names.begin(), names.end());
  }
}

}  // namespace

void add_member_effects(const Death& death, const std::vector<MemberHealth>& servers) {
  const std::optional<schema::ClusterMember> member = member_of_node(death);
  const auto own = std::ranges::find_if(servers, [&](const MemberHealth& one) {
    if (one.server.member_id.empty()) return one.server.name == death.node.name();
    return member && member->id() == one.server.member_id;
  });
  if (own != servers.end()) add_quorum(death, servers, *own);

  const std::string id = death.node.id().text();
  const Advice removal = member ? steps::remove_member({member->id(), member->name()}, id) : steps::purge_node(id);
  death.add(kStaysListed, {conditions::Subject::node(id), std::format("node {}", death.node.name())},
            {"the node would be listed as down", "recover its jobs, and then remove it with " + removal});
}

void add_address_effects(const Death& death) {
  const Advice follows("the floating address follows the job once that runs again");
  std::optional<Advice> for_names;
  for (const state::AllocView& alloc : death.before.allocs_by_node(death.node.id())) {
    if (alloc.terminal() || alloc.job().type() != state::JobType::kService) continue;
    const schema::Job job = alloc.job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    if (group == nullptr) continue;
    const std::string floating = model::floating_address_of(*group);
    if (!floating.empty() && returns_by_itself(death, alloc)) continue;

    if (alloc.ns() == ingress::kNamespace && alloc.job_id() == ingress::kJob) {
      for_names = "when the ingress runs again, point DNS at the address that " + steps::ingress_status() + " shows";
      if (!floating.empty()) for_names = follows;
    }

    const std::vector<std::string> addresses = static_addresses(alloc.decode_resources().shared(), *group);
    if (addresses.empty()) continue;
    const Advice repoint =
        "point its callers at the node that " + steps::job_status({alloc.ns(), alloc.job_id()}) + " shows";
    schema::NodeLossEffect& effect =
        death.add(kAddressEnds, about_job(alloc.ns(), alloc.job_id()),
                  {std::format("instance {} would no longer answer at {}", alloc.name(), join(addresses, ", ")),
                   floating.empty() ? repoint : follows});
    effect.add_instances(alloc.name());
    effect.mutable_addresses()->Assign(addresses.begin(), addresses.end());
  }
  if (for_names) add_ingress_names(death, *for_names);
}

}  // namespace steppe::node_loss
