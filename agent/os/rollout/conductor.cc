#include "agent/os/rollout/conductor.h"

#include <algorithm>
#include <format>

#include "agent/os/rollout/leftovers.h"
#include "agent/os/rollout/rehearsal.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/sources.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/membership/raft_endpoint.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/rebalance/move_rules.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"

namespace steppe::rollout {
namespace {

using namespace std::chrono_literals;
using endpoint::Outcome;

constexpr Duration kLookAtRollout = 500ms;
constexpr size_t kShareKeyBytes = 32;

NodeId node_of_member(const Member& member) { return NodeId::parse(member.row.node_id()).value_or(NodeId()); }

schema::Lease lease_of(const schema::Rollout& rollout, const schema::RolloutNode& row,
                       const std::vector<std::string>& sources) {
  schema::Lease lease;
  lease.mutable_sources()->Assign(sources.begin(), sources.end());
  lease.set_id(row.lease());
  lease.set_rollout_id(rollout.id());
  lease.set_order(row.order());
  if (!row.keeps_image()) lease.set_digest(digest_for(rollout, row));
  if (row.has_profile()) *lease.mutable_profile() = row.profile();
  lease.set_keeps_slots(keeps_slots(row));
  lease.set_version(version_for(rollout, row));
  lease.set_size(row.digest().empty() ? rollout.size() : row.size());
  lease.set_downgrade(rollout.spec().downgrade());
  lease.set_bandwidth(rollout.spec().bandwidth());
  lease.set_metered(rollout.spec().metered());
  lease.set_boot_id(row.boot_id());

  const auto hardware = std::ranges::find(rollout.hardware(), row.hardware(), &schema::RolloutHardware::name);
  lease.set_is_proven(row.order() == "fetch" && hardware != rollout.hardware().end() && hardware->proven());
  return lease;
}

// A lease keeps the sources that it began with.
Sources sources_in(const state::Snapshot& snapshot, const Rules& rules, const Step& step) {
  if (rules.rollout().spec().servers_only()) return {};
  Sources kept;
  std::set<size_t> beginning;
  schema::Lease lease;
  for (const size_t at : step.members) {
    const schema::RolloutNode& row = rules.members()[at].row;
    if (row.order() != "fetch") continue;
    if (!tables::kLeases.read(snapshot, row.node_id(), lease) || lease.id() != row.lease()) beginning.insert(at);
    else kept[at].assign(lease.sources().begin(), lease.sources().end());
  }
  kept.merge(choose_sources(rules.members(), beginning));
  return kept;
}

// Network boot offers a machine the new image from the order to stage it, unless its turn goes wrong.
void store_diskless(const state::Snapshot& snapshot, const schema::Rollout& rollout, const Member& member,
                    server::ItemBatch& command) {
  const schema::RolloutNode& row = member.row;
  if (!row.former_node_id().empty()) {
    command.erase(tables::kRolloutNodes, member_key(rollout.id(), row.former_node_id()));
    command.erase(tables::kLeases, row.former_node_id());
  }

  const bool reached = row.order() == "stage" || (member.phase >= Phase::kStaged && member.phase <= Phase::kDone);
  const std::string& digest = reached && !row.going_back() ? digest_for(rollout, row) : row.former_pin();
  for (const std::string& id : row.boot_ids()) {
    if (digest.empty()) command.erase(tables::kNetbootPins, id);
    else command.put(tables::kNetbootPins, id, digest);
  }
  if (!row.boot_ids().empty() && !digest.empty() && !snapshot.item(tables::kOfferedImages, digest))
    command.put(tables::kOfferedImages, digest, std::string(kOfferedByPin));
}

schema::ImageShare new_share(const schema::Rollout& rollout, Rng& rng) {
  schema::ImageShare share;
  share.set_rollout_id(rollout.id());
  share.set_digest(rollout.digest());
  share.mutable_key()->resize(kShareKeyBytes);
  rng.fill(std::as_writable_bytes(std::span(*share.mutable_key())));
  return share;
}

// The request is stored with the rollout's end, so that no change of leader loses it. Edge nodes are not waited for.
void request_rebalance(const state::Snapshot& snapshot, const Rules& rules, WallTime now, server::ItemBatch& command) {
  const schema::Rollout& rollout = rules.rollout();
  if ((rollout.status() != "complete" && !rollout.awaits_edge()) || rollout.turning_back()) return;

  const schema::RolloutSpec& spec = rollout.spec();
  const bool is_wanted = !spec.has_rebalance() || spec.rebalance();
  const schema::Rebalance latest = tables::kRebalance.find_or_new(snapshot, rebalance::kLatestRow).row;
  const auto was_drained_since = [&](const Member& member) {
    if (member.phase != Phase::kDone || member.row.live()) return false;
    const auto node = snapshot.node(node_of_member(member));
    return node && !state::is_edge(*node) && member.row.modify_time() > latest.create_time();
  };
  if (!is_wanted || latest.rollout_id() == rollout.id() || std::ranges::none_of(rules.members(), was_drained_since))
    return;

  schema::Rebalance request;
  request.set_id(rollout.id());
  request.set_rollout_id(rollout.id());
  request.set_status(rebalance::kPlanning);
  request.set_create_time(now.unix_ns);
  command.put(tables::kRebalance, rebalance::kLatestRow, request);
}

}  // namespace

Conductor::Conductor(server::Replica& replica) : replica_(replica), core_(replica.core()), turn_(core_.loop, 1) {}

// Raft's own mark of an active peer is cleared once in each election timeout, so it would be false now and then.
std::vector<Seat> Conductor::seats() const {
  std::vector<Seat> all;
  for (const server::MemberHealth& one : replica_.member_health()) {
    Seat seat{.server_id = one.server.id, .name = one.server.name, .leads = one.server.id == replica_.identity().id};
    seat.votes = one.voter;
    seat.well = seat.leads || one.stable_for.has_value();
    all.push_back(std::move(seat));
  }
  return all;
}

bool Conductor::load() {
  const state::Snapshot snapshot = core_.store.snapshot();
  if (rules_ && is_open(rules_->rollout())) {
    const auto row = snapshot.item(tables::kRollouts, rules_->rollout().id());
    if (row && row->modify_index() == stored_at_) return true;
  }
  rules_.reset();
  if (std::optional<schema::Rollout> open = open_rollout(snapshot)) {
    stored_at_ = open->modify_index();
    std::vector<schema::RolloutNode> nodes = stored_members(snapshot, open->id());
    rules_.emplace(*std::move(open), std::move(nodes), now());
  }
  tell_schedulers();
  return rules_.has_value();
}

void Conductor::tell_schedulers() {
  const size_t count = rules_ && rules_->rollout().status() == "running" ? rules_->pending().size() : 0;
  if (count == 0) return core_.leaving.reset();
  auto leaving = std::make_shared<std::vector<NodeId>>();
  leaving->reserve(count);
  for (const size_t at : rules_->pending()) leaving->push_back(node_of_member(rules_->members()[at]));
  core_.leaving = std::move(leaving);
}

// A copy of the spec's job that can run on this node alone, once.
io::Task<Outcome<>> Conductor::start_check(size_t member) {
  const schema::Rollout& rollout = rules_->rollout();
  const schema::RolloutNode& row = rules_->members()[member].row;
  schema::LogJobRegister command;
  schema::Job& job = *command.mutable_job();
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto parent = snapshot.job(rollout.spec().check_namespace(), rollout.spec().check_job());
    const auto node = snapshot.node(node_of_member(rules_->members()[member]));
    if (!parent || !node) co_return Outcome<>();
    job = parent->spec().decode();
    job.set_node_pool(std::string(node->pool()));
    job.clear_datacenters();
    job.add_datacenters(std::string(node->datacenter()));
  }
  job.set_parent_id(job.id());
  job.set_id(check_job_id(rollout, row));
  job.set_name(job.id());
  job.set_dispatched(true);
  job.set_stop(false);
  job.set_submit_time(core_.loop.wall().unix_ns);
  schema::Constraint& here = *job.add_constraints();
  here.set_l_target("${node.unique.id}");
  here.set_operand("=");
  here.set_r_target(row.node_id());
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    group.mutable_reschedule_policy()->set_attempts(0);
    group.mutable_reschedule_policy()->set_unlimited(false);
  }
  *command.mutable_eval() =
      server::new_eval(core_, job.namespace_(), job.id(), job.type(), job.priority(), "job-register");
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_REGISTER, command));
  server::note_version(core_, {job.namespace_(), job.id(), done.index, "dispatched"});
  co_return Outcome<>();
}

io::Task<Outcome<>> Conductor::end_check(size_t member) {
  schema::LogJobDeregister command;
  command.set_namespace_(rules_->rollout().spec().check_namespace());
  command.set_job_id(check_job_id(rules_->rollout(), rules_->members()[member].row));
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto job = snapshot.job(command.namespace_(), command.job_id());
    if (!job || job->status() == state::JobStatus::kDead) co_return Outcome<>();
    *command.mutable_eval() = server::new_eval(core_, job->ns(), job->id(), "batch", job->priority(), "job-deregister");
  }
  command.set_unix_ns(core_.loop.wall().unix_ns);
  command.set_submit_time(command.unix_ns());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_DEREGISTER, command));
  server::note_version(core_, {command.namespace_(), command.job_id(), done.index, "stopped"});
  co_return Outcome<>();
}

// Whoever takes over goes on with the rollout; where nobody does, the rules ask again.
io::Task<Outcome<>> Conductor::hand_over() {
  std::vector<Seat> fit = seats();
  std::erase_if(fit, [](const Seat& seat) { return seat.leads || !seat.votes || !seat.well; });
  if (fit.empty()) co_return Outcome<>();
  const server::ServerInfo* next = server::find_server(replica_.servers(), fit[core_.rng.below(fit.size())].server_id);
  core_.log.info("this server hands the lead over before a rollout updates it", {{"to", next->name}});
  const Outcome<> handed = co_await replica_.hand_over(*next);
  if (!handed.ok()) core_.log.warn("no other server took the lead", {{"error", handed.error()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> Conductor::cycle_power(size_t member) {
  Outcome<> cycled = endpoint::rpc_error("this server switches no machines");
  if (power_cycle) cycled = co_await power_cycle(rules_->members()[member].row.node_id());
  if (cycled.ok()) co_return cycled;
  co_return co_await carry_out(rules_->power_cycle_failed(member, cycled.error().message(), now()));
}

io::Task<Outcome<>> Conductor::drain(NodeId node, size_t member) {
  const scheduler::Options options{.now = core_.loop.wall(),
                                   .config = server::scheduler_config(core_.store.snapshot())};
  Rehearsal rehearsal(core_.loop, core_.store, options);
  STEPPE_CO_TRY(std::vector<AllocId> staying, co_await rehearsal.staying(node));

  const bool has_begun = server::holding_rollout(core_.store.snapshot(), node) == rules_->rollout().id();
  if (rehearsal.left_unplaced() && !has_begun && rules_->may_await_room(member)) {
    Rehearsal alone(core_.loop, core_.store, options);
    STEPPE_CO_TRY(const auto staying_alone, co_await alone.staying_without_other_turns(node, rules_->rollout().id()));
    if (staying_alone.size() < staying.size()) {
      crowded_.push_back(member);
      co_return Outcome<>();
    }
  }
  if (rules_->members()[member].row.diskless()) staying.clear();  // It returns as another node.

  const schema::RolloutSpec& spec = rules_->rollout().spec();
  const Duration deadline(spec.drain_force() ? spec.drain_deadline() : 0);
  co_return co_await server::hold_node(core_, node, rules_->rollout().id(), deadline, std::move(staying));
}

// The gates of a soak test only a node that takes work, so a new machine's wait ends before them.
io::Task<Outcome<>> Conductor::release(NodeId node, size_t member) {
  const Member& turn = rules_->members()[member];
  if (turn.phase == Phase::kSoaking && turn.row.has_profile())
    STEPPE_CO_TRY_VOID(co_await server::end_wait_for_profiles(core_, node));
  co_return co_await server::release_node(core_, node);
}

io::Task<Outcome<>> Conductor::act(Act act) {
  const NodeId node = node_of_member(rules_->members()[act.member]);
  switch (act.kind) {
    case Act::Kind::kDrain: return drain(node, act.member);
    case Act::Kind::kRelease: return release(node, act.member);
    case Act::Kind::kFault: return server::fault_node(core_, node);
    case Act::Kind::kCheck: return start_check(act.member);
    case Act::Kind::kEndCheck: return end_check(act.member);
    case Act::Kind::kPowerCycle: return cycle_power(act.member);
    case Act::Kind::kHandOver: break;
  }
  return hand_over();
}

// The rollout's own row goes first, and with every entry: where a leader dies between two of them, what an operator said
// is stored, and saying it again does the rest.
io::Task<Outcome<>> Conductor::store(const Step& step) {
  const schema::Rollout& rollout = rules_->rollout();
  Sources sources = sources_in(core_.store.snapshot(), *rules_, step);
  auto next = step.members.begin();
  do {
    server::ItemBatch command;
    command.put(tables::kRollouts, rollout.id(), rollout).if_index(stored_at_);
    request_rebalance(core_.store.snapshot(), *rules_, core_.loop.wall(), command);
    for (size_t bytes = 0; next != step.members.end() && bytes < server::kMaxCommand.count / 2; ++next) {
      const schema::RolloutNode& row = rules_->members()[*next].row;
      const int first = command.size();
      if (row.diskless()) store_diskless(core_.store.snapshot(), rollout, rules_->members()[*next], command);
      command.put(tables::kRolloutNodes, member_key(rollout.id(), row.node_id()), row);
      for (int i = first; i < command.size(); ++i) bytes += command.write(i).ByteSizeLong();

      const auto stored = core_.store.snapshot().item(tables::kLeases, row.node_id());
      const schema::Lease lease = row.order().empty() ? schema::Lease() : lease_of(rollout, row, sources[*next]);
      if (row.order().empty() && stored) command.erase(tables::kLeases, row.node_id());
      if (!row.order().empty() && (!stored || stored->value() != lease.SerializeAsString())) {
        command.put(tables::kLeases, row.node_id(), lease);
        bytes += command.write(command.size() - 1).ByteSizeLong();
        core_.log.info("a node has reached the next step of its rollout",
                       {{"node", row.name()}, {"state", row.state()}, {"order", row.order()}});
      }
    }
    STEPPE_CO_TRY(stored_at_, co_await command.commit(core_));
  } while (next != step.members.end());
  co_return Outcome<>();
}

io::Task<Outcome<>> Conductor::carry_out(Step step) {
  Outcome<> done;
  // After a hand-over this server stores nothing any more.
  const auto last = std::ranges::stable_partition(step.acts, [](Act one) { return one.kind != Act::Kind::kHandOver; });
  const auto cycles = std::ranges::stable_partition(step.acts.begin(), last.begin(),
                                                    [](Act one) { return one.kind != Act::Kind::kPowerCycle; });
  for (auto one = step.acts.begin(); done.ok() && one != cycles.begin(); ++one) done = co_await act(*one);
  if (done.ok() && (step.rollout || !step.members.empty())) done = co_await store(step);
  if (done.ok() && step.rollout) tell_schedulers();
  if (const auto crowded = std::exchange(crowded_, {}); done.ok() && !crowded.empty())
    done = co_await carry_out(rules_->await_room(crowded, now()));
  for (auto one = cycles.begin(); done.ok() && one != cycles.end(); ++one) done = co_await act(*one);
  if (done.ok() && !last.empty()) done = co_await act(last.front());
  if (!done.ok()) rules_.reset();
  co_return done;
}

io::Task<Outcome<bool>> Conductor::turn() {
  if (!load()) co_return false;
  const std::string status = rules_->rollout().status();
  Step step;
  {
    ClusterFleet fleet(core_.store.snapshot(), rules_->rollout(), seats());
    step = rules_->step(fleet, now());
  }
  const bool changed = !step.members.empty();
  STEPPE_CO_TRY_VOID(co_await carry_out(std::move(step)));
  if (const schema::Rollout& rollout = rules_->rollout(); rollout.status() != status) {
    core_.log.info("rollout " + rollout.status(), {{"rollout", rollout.id()}, {"why", rollout.status_description()}});
  }
  co_return changed;
}

io::Task<Outcome<>> Conductor::tidy_up(server::DutyPass& pass) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await turn_.take({.stop = pass.stop}));
  Leftovers left = find_leftovers(core_.store.snapshot(), core_.loop.wall());
  for (const NodeId& node : left.held) STEPPE_CO_TRY_VOID(co_await server::release_node(core_, node));
  if (!left.rows.empty()) STEPPE_CO_TRY_VOID(co_await left.rows.commit(core_));
  co_return Outcome<>();
}

io::Task<Outcome<>> Conductor::conduct(server::DutyPass& pass) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await turn_.take({.stop = pass.stop}));
  if (!core_.leader) co_return endpoint::no_cluster_leader();
  STEPPE_CO_TRY(const bool changed, co_await turn());

  if (changed) pass.again_in(Duration::zero());
  if (rules_) pass.again_in(kLookAtRollout);
  co_return Outcome<>();
}

io::Task<void> Conductor::run(std::stop_token stop) {
  io::Scope duties(core_.loop);
  duties.spawn(core_.duties.run(server::Duty::kRollout, std::bind_front(&Conductor::conduct, this), stop,
                                [this] { core_.leaving.reset(); }));
  duties.spawn(core_.duties.run(server::Duty::kRolloutLeftovers, std::bind_front(&Conductor::tidy_up, this), stop));
  co_await duties.join();
}

// Its nodes first: those of a rollout that never came to be are leftovers.
io::Task<Outcome<std::string>> Conductor::start(Selection selection, io::Deadline deadline) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await turn_.take(std::move(deadline)));
  if (load()) {
    // Profiles start a rollout only beside one whose machines get another later.
    const std::vector<schema::RolloutNode> covered =
        selection.rollout.profiles().empty() ? selection.nodes
                                             : stored_members(core_.store.snapshot(), rules_->rollout().id());
    STEPPE_CO_TRY_VOID(co_await carry_out(rules_->give_way(covered, now())));
  }

  if (load()) {
    co_return endpoint::Failure(
        409, Code::kExists,
        std::format("rollout {} of {} is {}, and one goes at a time. `steppe rollout status` shows it, and "
                    "`steppe rollout abort` ends it early",
                    rules_->rollout().id().substr(0, 8), rules_->rollout().version(), rules_->rollout().status()));
  }
  schema::Rollout& rollout = selection.rollout;
  rollout.set_id(Uuid::random(core_.rng).text());
  rollout.set_create_time(core_.loop.wall().unix_ns);
  server::ItemBatch command;
  for (const schema::RolloutNode& row : selection.nodes) {
    command.put(tables::kRolloutNodes, member_key(rollout.id(), row.node_id()), row);
    if (command.size() >= kWritesOfAnEntry) STEPPE_CO_TRY_VOID(co_await command.commit(core_));
  }
  command.put(tables::kRollouts, rollout.id(), rollout);
  if (!rollout.spec().servers_only()) command.put(tables::kImageShares, kOpenShare, new_share(rollout, core_.rng));
  STEPPE_CO_TRY_VOID(co_await command.commit(core_));
  core_.log.info("rollout started", {{"rollout", rollout.id()}, {"version", rollout.version()}});
  core_.duties.wake(server::Duty::kRollout);
  co_return rollout.id();
}

io::Task<Outcome<>> Conductor::tell(std::string id, Words words, io::Deadline deadline) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await turn_.take(std::move(deadline)));
  if (!load() || rules_->rollout().id() != id) {
    co_return endpoint::bad_request(
        std::format("rollout {} is over: `steppe rollout start` begins another", id.substr(0, 8)));
  }
  core_.duties.wake(server::Duty::kRollout);
  co_return co_await carry_out(words(*rules_, now()));
}

}  // namespace steppe::rollout
