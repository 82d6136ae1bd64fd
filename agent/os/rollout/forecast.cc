#include "agent/os/rollout/forecast.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/endpoint/edit_conflict.h"
#include "agent/ingress/ingress_job.h"
#include "agent/os/rollout/pace.h"
#include "agent/os/rollout/rehearsal.h"
#include "agent/os/rollout/rows.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/sets/handover.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::rollout {
namespace {

// Machines that do at once whatever they are told, in a cluster that otherwise stays as it is.
class WillingFleet final : public Fleet {
 public:
  WillingFleet(ClusterFleet& cluster, const schema::Rollout& rollout) : cluster_(cluster), rollout_(rollout) {}

  Sight look(const Member& member) override {
    // Nothing more is to be learnt from such a machine, and the rules look at hundreds in each round.
    if (member.phase == Phase::kDone && rollout_.hardware(static_cast<int>(member.hardware)).proven()) return {};

    auto [known, first] = seen_.try_emplace(member.row.position());
    if (first) known->second = cluster_.look(member);
    Sight sight = known->second;
    sight.held = member.phase < Phase::kSoaking;
    sight.empty = true;
    sight.ready = sight.ready || sight.edge;
    sight.draining = sight.has_successor = false;
    sight.report = &report_;
    report_.set_lease(member.row.lease());
    report_.set_version(member.phase >= Phase::kRebooting ? rollout_.version() : member.row.from_version());
    report_.set_fetched(true);
    const std::string& digest = digest_for(rollout_, member.row);
    report_.set_next(digest);
    report_.set_digest(member.phase >= Phase::kRebooting ? digest : "");
    report_.set_boot_id(member.phase >= Phase::kRebooting ? "after" : "before");
    return sight;
  }
  Gates gates(const Member&) override { return {}; }
  std::string why_drain_cannot_end(const Member& member) override { return cluster_.why_drain_cannot_end(member); }
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const Member&) override { return {}; }

 private:
  ClusterFleet& cluster_;
  const schema::Rollout& rollout_;
  std::map<int64_t, Sight> seen_;
  schema::MachineReport report_;
};

// Turns take equally long here, so those that begin in one step go together.
std::vector<std::vector<NodeId>> find_batches(const state::Snapshot& snapshot, Selection selection,
                                              std::vector<Seat> seats, schema::RolloutPlanReply& reply) {
  schema::RolloutSpec& spec = *selection.rollout.mutable_spec();
  spec.clear_window();
  const Duration turn = usual_turn(spec);
  spec.set_soak(turn.count());
  spec.set_wave_pause(0);
  const Duration patience(spec.lease_deadline());
  for (schema::RolloutHardware& hardware : *selection.rollout.mutable_hardware()) hardware.set_paused(false);
  Rules::Now now;
  Rules rules(std::move(selection.rollout), std::move(selection.nodes), now);
  ClusterFleet cluster(snapshot, rules.rollout(), std::move(seats));
  WillingFleet fleet(cluster, rules.rollout());
  std::vector<std::vector<NodeId>> batches;
  while (rules.rollout().status() == "running") {
    const Step step = rules.step(fleet, now);
    if (step.idle()) now.mono = now.mono + (rules.rollout().nodes().contains("soaking") ? turn : patience);
    bool first = true;
    for (const size_t at : step.members) {
      const Member& member = rules.members()[at];
      if (member.phase != Phase::kLeased) continue;
      if (std::exchange(first, false)) {
        reply.add_batches()->set_wave(rules.rollout().wave());
        batches.emplace_back();
      }
      reply.mutable_batches()->rbegin()->add_nodes(member.row.name());
      batches.back().push_back(NodeId::parse(member.row.node_id()).value_or(NodeId()));
    }
  }
  if (is_open(rules.rollout())) reply.add_warnings("it would pause: " + rules.rollout().status_description());
  for (const Member& member : rules.members()) {
    if (member.phase != Phase::kSkipped && member.phase != Phase::kPending) continue;
    schema::RolloutNode& left_out = *reply.add_skipped() = member.row;
    if (member.phase == Phase::kPending) left_out.set_reason("the rollout would pause before its update");
  }
  return batches;
}

void name_other_nodes(const state::Snapshot& snapshot, const Selection& selection, schema::RolloutPlanReply& reply) {
  std::set<std::string> named;
  for (const schema::RolloutNode& row : selection.nodes) named.insert(row.node_id());
  each_machine(snapshot, [&](const KnownMachine& machine) {
    if (!named.insert(machine.id).second) return;
    const bool is_selected = selects(selection.rollout.spec(), machine);
    *(is_selected ? reply.add_up_to_date() : reply.add_not_selected()) = machine.node.name();
  });

  // The former nodes of machines are left out.
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (named.contains(node.id().text()) || snapshot.item(tables::kMachines, node.id().text())) return true;
    *(runs_on_machine(node.decode()) ? reply.add_not_selected() : reply.add_not_machines()) = node.name();
    return true;
  });
}

void warn_of_sites(const state::Snapshot& snapshot, const std::vector<NodeId>& rebooting,
                   schema::RolloutPlanReply& reply) {
  for (const state::AllocView& alloc :
       snapshot.allocs_by_job(ingress::kNamespace, ingress::kJob, state::Incarnation::kCurrent)) {
    if (alloc.terminal() || !std::ranges::contains(rebooting, alloc.node_id())) continue;
    const volumes::DataSet set = volumes::data_set(snapshot, alloc);
    if (volumes::can_hand_over(snapshot, set)) continue;

    reply.add_warnings(std::format("all sites of the ingress will be down while node {} reboots: {}",
                                   snapshot.node(alloc.node_id())->name(),
                                   set.policy.overlaps ? "no other node has a copy of its certificates"
                                                       : "it moves only if it has a floating address"));
  }
}

void warn_of_jobs(const state::Snapshot& snapshot, const std::vector<NodeId>& rebooting,
                  schema::RolloutPlanReply& reply) {
  std::set<std::string> batch, system;
  for (const NodeId& node : rebooting) {
    for (const state::AllocView& alloc : snapshot.allocs_by_node(node)) {
      if (alloc.terminal() || alloc.job().type() == state::JobType::kService) continue;
      (alloc.job().type() == state::JobType::kBatch ? batch : system).emplace(alloc.job_id());
    }
  }

  const auto some_of = [](const std::set<std::string>& jobs) {
    constexpr size_t kNamed = 5;
    const std::string more = jobs.size() > kNamed ? std::format(" and {} more", jobs.size() - kNamed) : "";
    return join({jobs.begin(), std::ranges::next(jobs.begin(), kNamed, jobs.end())}, ", ") + more;
  };
  const schema::RolloutSpec& spec = reply.rollout().spec();
  if (!system.empty()) reply.add_warnings("system jobs are down on each machine while it reboots: " + some_of(system));
  if (batch.empty()) return;
  reply.add_warnings(
      std::format("a node waits up to {} for batch jobs, which the expected time leaves out, and then {}: {}",
                  format_duration(Duration(spec.drain_deadline())),
                  spec.drain_force() ? "stops them" : "pauses the rollout", some_of(batch)));
}

// The order of the turns and the targets of moves are left out: they vary with the load, and harm nobody.
uint64_t plan_revision(const schema::RolloutPlanReply& plan) {
  std::set<std::string> facts{"image " + plan.rollout().digest()};
  for (const std::string& digest : plan.rollout().other_digests()) facts.insert("image " + digest);
  for (const schema::RolloutBatch& batch : plan.batches()) {
    for (const std::string& node : batch.nodes()) facts.insert("node " + node);
    for (const schema::RolloutMove& move : batch.moves()) {
      if (move.to().empty()) facts.insert(std::format("down {} {}", move.namespace_(), move.name()));
    }
  }
  return endpoint::revision_of(join({facts.begin(), facts.end()}, "\n"));
}

}  // namespace

Duration expected_time_left(const state::Snapshot& snapshot, const schema::Rollout& rollout,
                            std::span<const schema::RolloutNode> nodes, WallTime now) {
  const std::vector<server::ServerInfo> servers = server::stored_servers(snapshot);
  const auto is_waiting_server = [&](const schema::RolloutNode& node) {
    return node.state() == "pending" && std::ranges::contains(servers, node.name(), &server::ServerInfo::name);
  };
  return time_left(rollout, nodes, std::ranges::count_if(nodes, is_waiting_server), now);
}

io::Task<endpoint::Outcome<schema::RolloutPlanReply>> forecast(io::Loop& loop, state::Store& store,
                                                               schema::RolloutSpec spec, std::vector<Seat> seats,
                                                               scheduler::Options options) {
  const state::Snapshot snapshot = store.snapshot();
  Rehearsal rehearsal(loop, store, std::move(options));
  schema::RolloutPlanReply reply;
  auto order = [&]() -> endpoint::Outcome<std::vector<std::vector<NodeId>>> {
    STEPPE_TRY_VOID(check_patterns_match(snapshot, spec));
    STEPPE_TRY(Selection selection, select_nodes(snapshot, std::move(spec)));
    *reply.mutable_rollout() = selection.rollout;
    reply.mutable_rollout()->set_time_left(
        expected_time_left(snapshot, selection.rollout, selection.nodes, {}).count());
    name_other_nodes(snapshot, selection, reply);
    reply.mutable_warnings()->Assign(selection.warnings.begin(), selection.warnings.end());
    return find_batches(snapshot, std::move(selection), std::move(seats), reply);
  };
  STEPPE_CO_TRY(const auto batches, co_await io::run_blocking(loop, order));
  std::vector<NodeId> leaving;  // the next ones last
  for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch)
    leaving.insert(leaving.end(), batch->begin(), batch->end());
  if (const std::optional<schema::Rollout> open = open_rollout(snapshot)) {
    const bool may_give_way = open->awaits_edge() || !open->catches_up_with().empty();
    reply.add_warnings(std::format(
        "rollout {} of {} is still {}, and one goes at a time{}", open->id().substr(0, 8), open->version(),
        open->status(), may_give_way ? ". It gives way to a rollout that has all the machines that it waits for" : ""));
  }
  warn_of_sites(snapshot, leaving, reply);
  warn_of_jobs(snapshot, leaving, reply);
  if (!reply.rollout().spec().window().empty())
    reply.add_warnings("the expected time leaves out the waits for its window");

  const size_t most = std::max<size_t>(1, kNodesScheduledOver / std::max<size_t>(1, snapshot.node_count()));
  for (size_t i = 0; i < batches.size(); ++i) {
    leaving.resize(leaving.size() - batches[i].size());
    STEPPE_CO_TRY(const bool whole,
                  co_await rehearsal.replace(batches[i], leaving, most, *reply.mutable_batches(static_cast<int>(i))));
    if (!whole) break;
  }

  reply.set_revision(plan_revision(reply));
  co_return reply;
}

}  // namespace steppe::rollout
