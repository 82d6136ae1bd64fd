#include "agent/monitoring/conditions/cluster_conditions.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/dns_fault.h"
#include "agent/model/floor/floor.h"
#include "agent/monitoring/conditions/backup_conditions.h"
#include "agent/monitoring/conditions/disk_conditions.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/monitoring/conditions/hardware_conditions.h"
#include "agent/monitoring/conditions/link_conditions.h"
#include "agent/monitoring/conditions/volume_conditions.h"
#include "agent/os/rollout/behind.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/refusals.h"
#include "agent/server/core/servers.h"
#include "agent/server/keyring/members.h"
#include "agent/server/nodes/absent_nodes.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr Duration kPlannedDowntime = std::chrono::minutes(10);  // of a node that was drained first
constexpr Duration kCrashShown = std::chrono::hours(24);
constexpr Duration kCatchUpStart = std::chrono::seconds(20);  // more than the period of the duty "catch-up"
constexpr size_t kMachinesNamed = 8;
constexpr const char* kCheckDownNode = "check its power, its network and its agent";

std::string node_attribute(const schema::Node& node, std::string_view name) {
  const auto found = node.attributes().find(std::string(name));
  return found == node.attributes().end() ? "" : found->second;
}

std::string whole_seconds(WallTime time) { return format_rfc3339({time.unix_ns - time.unix_ns % 1'000'000'000}); }

// A cluster's certificates tend to be made on one day, so they are one condition.
void examine_certificates(const std::vector<server::ExpiringCertificate>& all, WallTime now, Findings& out) {
  if (all.empty()) return;

  const auto first = std::ranges::min_element(all, {}, [](const auto& one) { return one.expires.unix_ns; });
  std::string cause =
      std::format("the certificate of agent {} {} at {}", first->agent,
                  out.before(now, first->expires) ? "expires" : "expired", whole_seconds(first->expires));
  if (all.size() > 1) cause += std::format(", followed by {} more", all.size() - 1);

  const char* step = first->issued ? "see that agent's log for why the renewal fails"
                                   : "replace the agent's `tls.cert_file` and send it SIGHUP";
  out.add(kCertificateExpiring, "", {cause, step}).condition.set_count(std::ssize(all));
}

// Only a driver that works tells its version, and only NVIDIA's has one.
bool lacks_driver(const schema::NodeDeviceResource& model) {
  const char* proof = model.vendor() == "nvidia" ? "driver_version" : "kernel_driver";
  return model.attributes().contains("pci_vendor_id") && !model.attributes().contains(proof);
}

Advice advise_on_device(const state::Snapshot& snapshot, const std::string& node_id,
                        const schema::NodeDeviceResource& model) {
  if (!lacks_driver(model))
    return "check its cooling, power and cables; " + steps::node_details(node_id) + " shows its readings";

  schema::MachineReport machine;
  if (!tables::kMachines.read(snapshot, node_id, machine))
    return "install its driver on that host, or see the kernel's log for why the driver has not loaded";
  return "see " + steps::machine_extensions(node_id) +
         " for whether the machine has its driver, and why that has not loaded";
}

void examine_hardware(const state::Snapshot& snapshot, const schema::Node& node, Findings& out) {
  if (const std::string full = node_attribute(node, "unique.storage.full"); !full.empty())
    out.add(kNodeFull, "",
            {full, "delete data, remove unused images with " + steps::prune_images(node.id()) +
                       ", or delete the files of the node's finished allocations with " +
                       steps::collect_allocs(node.id())});

  for (const schema::NodeDeviceResource& model : node.node_resources().devices()) {
    for (const schema::NodeDevice& device : model.instances()) {
      if (device.healthy()) continue;
      out.add(kDeviceUnhealthy, device.id(),
              {std::format("{} {} ({}) is unhealthy: {}", model.type() == "gpu" ? "GPU" : "device", device.id(),
                           model.name(), device.health_description()),
               advise_on_device(snapshot, node.id(), model)});
    }
  }
}

void examine_agent_version(const schema::Node& node, Findings& out) {
  const std::string version = node_attribute(node, state::kAgentVersionAttribute);
  if (!model::is_below_floor(version)) return;

  out.add(
      kAgentTooOld, "",
      {std::format("its agent {} is older than {}: it keeps its tasks, but gets no new work or versions, and its data "
                   "is not moved, copied or backed up",
                   one_line(version, 40), model::kPreviousRelease),
       "upgrade it: install the current package on a host, or roll a current image out to a machine"});
}

void examine_dns_process(const schema::Node& node, Findings& out) {
  const std::string fault = node_attribute(node, model::kDnsFaultAttribute);
  if (fault.empty()) return;

  out.add(kDnsFailing, "",
          {"the node's DNS process keeps failing, so its tasks cannot resolve services: " + one_line(fault, 300),
           "remove what stops it, such as a system call filter or a limit on the agent's service. Then restart the "
           "tasks that have started meanwhile, which have the host's name servers"});
}

void examine_crash(const state::Snapshot& snapshot, const std::string& node_id, WallTime now, Findings& out) {
  schema::MachineReport machine;
  if (!tables::kMachines.read(snapshot, node_id, machine) || machine.crash().empty()) return;
  if (!out.before(now, WallTime{machine.crash_time()} + kCrashShown)) return;

  out.add(kMachineCrashed, machine.boot_id(),
          {std::format("the machine restarted at {} after a {}", whole_seconds({machine.crash_time()}),
                       one_line(machine.crash(), 300)),
           "see " + steps::machine_logs(node_id) + "; if it recurs, check its memory, cooling and power"});
}

Advice advise_on_silent_node(const char* check, const std::string& node_id, const std::optional<NodeMember>& owner) {
  // A purge of the earlier node would lock the running agent out as well.
  if (owner && !owner->newer_node.empty()) {
    return std::format(
        "its agent has since registered as node {:.8}; this one is collected once no job has its home there",
        owner->newer_node);
  }

  const Advice removal = owner ? steps::remove_member(owner->member, node_id) : steps::purge_node(node_id);
  return Advice(check) + "; if it is gone for good, " + removal + " removes it, and its jobs' data then counts as lost";
}

Findings examine_absent_node(const state::Snapshot& snapshot, const Subject& subject,
                             const std::optional<NodeMember>& owner) {
  const std::optional<std::string> name = server::absent_node_name(snapshot, subject.id);
  if (!name) return {subject};

  Findings out{subject, "node " + *name};
  out.add(kNodeDown, "",
          {"the node has been down for so long that it is no longer listed",
           advise_on_silent_node(kCheckDownNode, subject.id, owner)});
  return out;
}

// A machine that has reverted a stable version stays without it until its owner acts.
void examine_setbacks(const state::Snapshot& snapshot, const schema::Profile& profile, Findings& out) {
  std::map<std::string_view, std::string_view> reasons;  // by machine
  for (const schema::ProfileSetback& setback : profile.setbacks()) {
    if (setback.until() == 0) reasons[setback.name()] = setback.reason();
  }
  if (reasons.empty()) return;

  // A setback outlasts a node that was removed.
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const auto found = reasons.find(node.name());
    if (found == reasons.end()) return true;

    out.add(kProfileFailed, profile.name(),
            {std::format("machine {} is blocked on the profile {}: {}", node.name(), profile.name(), found->second),
             std::format("correct the cause, and {} the profile again", profile.deleted() ? "delete" : "apply")});
    return false;
  });
}

Advice advise_on_lost_server(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members) {
  Advice advice = "start or replace that server; " + steps::server_health() + " lists them all";
  const auto silent = std::ranges::find_if(members, [](const auto& one) { return one.voter && one.unreachable_for; });
  if (silent == members.end()) return advice;

  const server::StoredMember member = server::find_member(snapshot, silent->server.member_id);
  const auto has_lease = [&](const std::string& node_id) {
    return snapshot.item(tables::kLeases, node_id).has_value();
  };
  if (std::ranges::any_of(member.row.node_ids(), has_lease))
    advice = "wait, since a rollout is updating " + as_prose(silent->server.name) + "; " + steps::rollout_status() +
             " shows how far it is";

  const Advice removal = member.present() ? steps::remove_server({member.row.id(), member.row.name()})
                                          : steps::remove_peer(silent->server.id);
  return advice + ". If " + as_prose(silent->server.name) + " is gone for good, " + removal +
         " removes it. Jobs with data there are listed once its node counts as down: recover them first";
}

void examine_servers(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members, Findings& out) {
  size_t voters = 0;
  std::vector<std::string> unreachable, lagging;
  for (const server::MemberHealth& member : members) {
    if (!member.voter) continue;
    ++voters;
    if (member.unreachable_for) unreachable.push_back(member.server.name);
    else if (!member.stable_for) lagging.push_back(member.server.name);
  }

  std::vector<std::string> clauses;
  for (const auto& [names, state] : {std::pair(&unreachable, "unreachable"), {&lagging, "behind with the Raft log"}}) {
    if (names->size() == 1) clauses.push_back(std::format("server {} is {}", names->front(), state));
    if (names->size() > 1) clauses.push_back(std::format("servers {} are {}", join(*names, ", "), state));
  }
  if (clauses.empty()) return;

  const bool at_risk = voters - unreachable.size() - lagging.size() <= voters / 2 + 1;
  if (at_risk) clauses.emplace_back("and the cluster stops if one more fails");
  out.add(at_risk ? kQuorumAtRisk : kServerDown, "", {join(clauses, ", "), advise_on_lost_server(snapshot, members)});
}

void examine_server_pace(const server::MemberHealth& member, Findings& out) {
  using Seconds = std::chrono::duration<double>;
  const Seconds sync = member.delays.sync, lateness = member.delays.lateness;
  if (lateness > Seconds::zero()) {
    out.add(kServerStarved, member.server.id,
            {std::format("server {} runs {:.1f} s late, which slows requests and failover", member.server.name,
                         lateness.count()),
             "check its host for busy processors, a CPU limit on the agent, and swapping"});
  }

  // A starved server also notices late that a sync has ended.
  if (sync > 2 * lateness) {
    out.add(kServerDiskSlow, member.server.id,
            {std::format("server {} takes {:.1f} s to sync its Raft log, which slows writes and failover",
                         member.server.name, sync.count()),
             "move tasks that write much to another disk or node, or put its data directory on a faster disk"});
  }
}

void examine_server_logs(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  for (const server::ServerInfo& one : server::stored_servers(snapshot)) {
    const WallTime found{one.log_damaged_at};
    if (one.log_damaged_at == 0 || !out.before(now, found + kCrashShown)) continue;

    out.add(
        kServerLogDamaged, one.id,
        {std::format("server {} has dropped the garbled end of its Raft log at {}, which may have held its last write",
                     one.name, whole_seconds(found)),
         "if it is the only server, check that your last change is there. Its disk damages data when it loses "
         "power, so consider replacing it"});
  }
}

Advice advise_on_pair(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members) {
  const auto &first = members[0].server, &second = members[1].server;
  if (first.member_id.empty() || second.member_id.empty())
    return "start a third server, and run " + steps::join_server();

  const auto demote = [&](const auto& one) {
    return steps::demote_member({one.member_id, server::find_member(snapshot, one.member_id).row.name()});
  };
  return "add a third server with " + steps::add_server() + ", or go back to one with " + demote(first) + " or " +
         demote(second);
}

void examine_server_pair(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                         Findings& out) {
  if (members.size() != 2) return;

  const bool both_vote =
      std::ranges::all_of(members, [](const auto& one) { return one.voter || !one.server.as_needed; });
  if (both_vote) {
    out.add(kTwoServers, "",
            {"the cluster has two servers, and stops if either of them fails", advise_on_pair(snapshot, members)});
    return;
  }

  const std::string& voter = members[members[0].voter ? 0 : 1].server.name;
  out.add(kTwoServers, "",
          {std::format("of two servers only {} votes, and the cluster stops if it fails", voter),
           "add a third server: then all three vote, and any one of them may fail"});
}

void examine_refusals(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  for (const server::RefusedAgent& agent : server::refused_agents(snapshot)) {
    if (!out.before(now, agent.at + tables::kRefusalShown)) continue;
    out.add(kAgentRefused, agent.name,
            {std::format("agent {} is refused: {}", agent.name, agent.cause), agent.next_step});
  }
}

void examine_backups(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  const auto backup = server::backup_state(snapshot);
  if (!backup || out.before(now, backup->stale_at())) return;

  std::string cause = "no scheduled snapshot has been saved";
  if (backup->last_success.unix_ns != 0) cause += " since " + whole_seconds(backup->last_success);
  if (!backup->error.empty()) cause += ": " + backup->error;
  out.add(kBackupStale, "", {cause, "correct that, and try again with " + steps::save_snapshot()});
}

void examine_upgrade(const state::Snapshot& snapshot, Findings& out) {
  if (!server::awaits_finalize(snapshot)) return;

  out.add(kUpgradeNotFinal, "",
          {std::format("all servers are upgraded, and what needs cluster version {} waits until the upgrade is final",
                       state::newest_cluster_version()),
           "if you will not go back to the earlier release, run " + steps::finalize_upgrade()});
}

Advice advise_on_machine_behind(const state::Snapshot& snapshot, const schema::Rollout& baseline,
                                const rollout::MachineBehind& machine) {
  using enum rollout::MachineBehind::Standing;
  Advice catch_up = steps::catch_up(machine.name);
  if (!machine.refused.empty()) catch_up = steps::forgive_image(machine.node_id, machine.refused) + " and " + catch_up;

  switch (machine.standing) {
    case kOnRequest: return "to update it, run " + catch_up;
    case kTakenBack: return "it stays there until you run " + catch_up;
    case kUnfit: return "correct that, and run " + catch_up;
    case kImageGone: return "run " + steps::publish_image() + " and " + catch_up;
    case kNetworkBoot: return "offer that version by " + steps::enable_netboot() + ", and reboot it";
    case kDue: break;
  }

  const Advice all = steps::catch_up();
  if (!cluster_settings::kCatchUp.is_on(snapshot))
    return "run " + all + "; " + steps::catch_up_automatically() + " makes that automatic";
  if (rollout::open_rollout(snapshot)) return "the cluster runs " + all + " when the open rollout has ended";

  const std::string& window = baseline.spec().window();
  return "the cluster runs " + all + (window.empty() ? " by itself" : " in that rollout's window, " + as_prose(window));
}

// `alike` have the same standing. The first is the example.
void add_machines_behind(const state::Snapshot& snapshot, const schema::Rollout& baseline,
                         const std::vector<rollout::MachineBehind>& alike, Findings& out) {
  using enum rollout::MachineBehind::Standing;
  const rollout::MachineBehind& first = alike.front();
  std::string cause =
      std::format("machine {} runs {}, and is behind the rollout of {}", first.name, first.version, baseline.version());
  if (!first.reason.empty()) cause += ": " + first.reason;

  std::vector<std::string> others;
  for (size_t i = 1; i < std::min(alike.size(), kMachinesNamed); ++i) others.push_back(alike[i].name);
  if (!others.empty()) cause += ". Also behind: " + join(others, ", ");
  if (alike.size() > kMachinesNamed) cause += std::format(" and {} more", alike.size() - kMachinesNamed);

  Finding& finding = out.add(first.standing == kTakenBack ? kMachineTakenBack : kMachineBehind,
                             std::format("{}/{}", baseline.id(), std::to_underlying(first.standing)),
                             {cause, advise_on_machine_behind(snapshot, baseline, first)});
  finding.condition.set_count(std::ssize(alike));
  if (first.standing == kDue && cluster_settings::kCatchUp.is_on(snapshot)) finding.hold = kCatchUpStart;
}

}  // namespace

Findings examine_node(const state::Snapshot& snapshot, const Subject& subject, const std::optional<NodeMember>& owner,
                      WallTime now) {
  const Result<NodeId> id = NodeId::parse(subject.id);
  const auto view = id.ok() ? snapshot.node(*id) : std::nullopt;
  if (!view) return examine_absent_node(snapshot, subject, owner);

  const schema::Node node = view->decode();
  Findings out{subject, "node " + node.name()};
  if (const std::optional<WallTime> excused = absence_excused_until(*view)) {
    if (!out.before(now, *excused)) {
      out.add(kNodeDisconnected, "",
              {"the edge node is offline since " + whole_seconds(offline_since(*view).value_or(now)),
               advise_on_silent_node("check its power and its link, or raise its `client.edge_alert_after`", subject.id,
                                     owner)});
    }
  } else if (view->status() == state::NodeStatus::kDown) {
    Finding& down = out.add(kNodeDown, "",
                            {"the node is down: the servers get no heartbeats from it",
                             advise_on_silent_node(kCheckDownNode, subject.id, owner)});
    if (!view->eligible()) down.hold = kPlannedDowntime;
  } else if (view->status() == state::NodeStatus::kDisconnected) {
    out.add(kNodeDisconnected, "",
            {"the node is cut off from the servers, and its tasks may still run", "check its network and its agent"});
  }

  // What a silent node has last reported still counts: its fault has not ended.
  examine_agent_version(node, out);
  examine_hardware(snapshot, node, out);
  examine_disks(snapshot, node, out);
  examine_parts(snapshot, node, out);
  examine_crash(snapshot, subject.id, now, out);
  examine_full_volumes(snapshot, node, now, out);
  examine_log_receivers(node, out);
  examine_dns_process(node, out);
  examine_idle_pings(node, out);
  examine_restic(snapshot, node, out);
  return out;
}

Findings examine_cluster(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                         const std::vector<server::ExpiringCertificate>& certificates, WallTime now) {
  Findings out{{}, "cluster"};
  examine_servers(snapshot, members, out);
  examine_server_pair(snapshot, members, out);
  for (const server::MemberHealth& member : members) examine_server_pace(member, out);
  examine_upgrade(snapshot, out);
  examine_server_logs(snapshot, now, out);
  examine_refusals(snapshot, now, out);
  examine_certificates(certificates, now, out);
  examine_backups(snapshot, now, out);
  examine_moves(snapshot, now, out);
  examine_notification_targets(snapshot, out);

  for (const schema::Profile& profile : rollout::stored_profiles(snapshot)) {
    const schema::ProfileVersion& newest = *profile.versions().rbegin();
    if (newest.status() == rollout::kStableVersion) examine_setbacks(snapshot, profile, out);
    if (profile.deleted() || newest.status() != rollout::kFailedVersion) continue;

    const auto has_failed = [](const schema::ProfileVersion& one) { return one.status() == rollout::kFailedVersion; };
    const auto undo =
        std::ranges::all_of(profile.versions(), has_failed) ? steps::delete_profile : steps::revert_profile;
    out.add(
        kProfileFailed, profile.name(),
        {std::format("version {} of the profile {} has failed: {}", newest.version(), profile.name(), newest.failure()),
         "apply a corrected one, or run " + undo(profile.name())});
  }

  if (const auto open = rollout::open_rollout(snapshot); open && open->status() == "paused") {
    out.add(kRolloutPaused, "",
            {std::format("the rollout of version {} is paused: {}", open->version(), open->status_description()),
             "see " + steps::rollout_status() + ", then resume, abort or revert it"});
  }
  return out;
}

Findings examine_machines_behind(const state::Snapshot& snapshot) {
  Findings out{{}, "cluster"};
  for (const rollout::Stragglers& group : rollout::find_stragglers(snapshot)) {
    std::map<rollout::MachineBehind::Standing, std::vector<rollout::MachineBehind>> by_standing;
    for (const rollout::MachineBehind& machine : group.machines) {
      if (!machine.in_open_rollout) by_standing[machine.standing].push_back(machine);
    }
    for (const auto& [standing, alike] : by_standing) add_machines_behind(snapshot, group.baseline, alike, out);
  }
  return out;
}

void examine_elections(const server::ElectionHistory& elections, MonoTime now, Findings& out) {
  if (!elections.is_unstable(now)) return;

  out.add(kLeaderUnstable, "",
          {std::format("the servers have elected a leader at least {} times in {} minutes, and each election "
                       "interrupts backups, restores and standby copies",
                       server::ElectionHistory::kTooMany, server::ElectionHistory::kWindow.count()),
           "check the servers for crashes, busy processors, slow disks and packet loss"});
}

}  // namespace steppe::conditions
