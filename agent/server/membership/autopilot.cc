#include "agent/server/membership/autopilot.h"

#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kShortestDeath = std::chrono::seconds(5);  // a broken connection is made again sooner
constexpr Duration kDeadNonVoter = std::chrono::minutes(1);
constexpr Duration kNotComingBack = std::chrono::minutes(10);
constexpr size_t kFewestTolerantVoters = 3;

size_t quorum_of(size_t voters) { return voters / 2 + 1; }

bool unreachable(const MemberHealth& member, Duration time) {
  return member.unreachable_for && *member.unreachable_for >= time;
}

AutopilotStep removal(const MemberHealth& member, std::string why) {
  return {.kind = AutopilotStep::Kind::kRemove, .server = member.server, .why = std::move(why)};
}

// `spare`: how many voters min_quorum lets go.
std::optional<AutopilotStep> retire_replaced(const std::vector<MemberHealth>& members, size_t spare) {
  for (const MemberHealth& old : members) {
    for (const MemberHealth& newer : members) {
      if (!old.unreachable_for || newer.server.raft_id <= old.server.raft_id) continue;
      if (newer.server.rpc_address == old.server.rpc_address && !newer.unreachable_for)
        return removal(old, "a new server has its address");
      const bool takes_over = newer.server.name == old.server.name && !newer.voter && newer.stable_for;
      if (takes_over && unreachable(old, kShortestDeath) && (spare > 0 || !old.voter))
        return removal(old, "a new server has its name");
    }
  }
  return std::nullopt;
}

std::optional<AutopilotStep> remove_dead(const std::vector<MemberHealth>& members, const AutopilotRules& rules,
                                         Vacancy vacancy, size_t spare) {
  const auto is_dead_voter = [&](const MemberHealth& member) {
    return member.voter && unreachable(member, std::max(rules.server_stabilization_time, kShortestDeath));
  };
  const auto voters = static_cast<size_t>(std::ranges::count_if(members, &MemberHealth::voter));
  const auto dead = static_cast<size_t>(std::ranges::count_if(members, is_dead_voter));
  // Without a living quorum, a removal would commit only when a dead server is back.
  const size_t removable = voters - dead < quorum_of(voters) ? 0 : std::min(spare, dead);
  for (const MemberHealth& member : members) {
    if (!member.voter && unreachable(member, kDeadNonVoter)) return removal(member, "it is dead and has no vote");
    if (!is_dead_voter(member) || removable == 0) continue;
    if (quorum_of(voters - removable) < quorum_of(voters))
      return removal(member, "it is dead, and the cluster tolerates more failures without it");
    const bool wanted = vacancy == Vacancy::kMachineWaits && member.server.as_needed;
    if (unreachable(member, kNotComingBack) && (voters > kFewestTolerantVoters || wanted))
      return removal(member, "it has been dead for ten minutes");
  }
  return std::nullopt;
}

}  // namespace

schema::AutopilotConfiguration autopilot_config(const state::Snapshot& snapshot, const AutopilotRules& configured) {
  if (auto stored = tables::kAutopilot.find(snapshot, "autopilot")) return *std::move(stored);

  schema::AutopilotConfiguration out;
  out.set_cleanup_dead_servers(configured.cleanup_dead_servers);
  out.set_last_contact_threshold(format_duration(configured.last_contact_threshold));
  out.set_max_trailing_logs(configured.max_trailing_logs);
  out.set_min_quorum(configured.min_quorum);
  out.set_server_stabilization_time(format_duration(configured.server_stabilization_time));
  return out;
}

AutopilotRules autopilot_rules(const state::Snapshot& snapshot, const AutopilotRules& configured) {
  const schema::AutopilotConfiguration config = autopilot_config(snapshot, configured);
  // A request may leave fields out. With no trailing entries allowed, no busy follower would ever be healthy.
  return {
      .cleanup_dead_servers = config.cleanup_dead_servers(),
      .last_contact_threshold =
          parse_duration(config.last_contact_threshold()).value_or(configured.last_contact_threshold),
      .max_trailing_logs = config.max_trailing_logs() == 0 ? configured.max_trailing_logs : config.max_trailing_logs(),
      .min_quorum = config.min_quorum(),
      .server_stabilization_time =
          parse_duration(config.server_stabilization_time()).value_or(configured.server_stabilization_time)};
}

std::optional<AutopilotStep> next_autopilot_step(const std::vector<MemberHealth>& members, const AutopilotRules& rules,
                                                 Vacancy vacancy) {
  const auto voters = static_cast<size_t>(std::ranges::count_if(members, &MemberHealth::voter));
  const size_t spare = voters - std::min<size_t>(voters, rules.min_quorum);
  if (auto step = retire_replaced(members, spare)) return step;
  const auto candidates =
      std::ranges::count_if(members, [](const MemberHealth& one) { return !one.voter && one.stable_for; });
  for (const MemberHealth& member : members) {
    if (member.voter || !member.stable_for) continue;
    if (member.server.as_needed && voters == 1 && candidates == 1) continue;
    // A vote that does not raise the quorum can only help, even if its server flaps.
    if (quorum_of(voters + 1) > quorum_of(voters) && *member.stable_for < rules.server_stabilization_time) continue;
    return AutopilotStep{.kind = AutopilotStep::Kind::kPromote, .server = member.server, .why = "it is stable"};
  }
  if (!rules.cleanup_dead_servers) return std::nullopt;
  return remove_dead(members, rules, vacancy, spare);
}

int64_t failure_tolerance(const std::vector<MemberHealth>& members, size_t voters) {
  const auto counts = [](const MemberHealth& member) { return member.voter && member.healthy; };
  return std::max<int64_t>(0, std::ranges::count_if(members, counts) - static_cast<int64_t>(quorum_of(voters)));
}

}  // namespace steppe::server
