#include "agent/os/rollout/rollout_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/fleets/selector.h"
#include "agent/os/rollout/behind.h"
#include "agent/os/rollout/forecast.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/readmission.h"
#include "agent/os/rollout/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/upgrade/sha256.h"
#include "init/upgrade/verify/signature.h"

namespace steppe::rollout {
namespace {

using endpoint::Method;
using endpoint::Outcome;
using state::Snapshot;
using state::WatchKey;
using Keys = std::vector<WatchKey>;

constexpr size_t kLargestReport = 48 << 10;
constexpr size_t kLargestCertificate = 8 << 10;
constexpr int kSecondsForFirstReport = 10;

Outcome<uint64_t> show_rollout(const Snapshot& snapshot, std::string_view name, WallTime now,
                               schema::RolloutReply& reply) {
  STEPPE_TRY(*reply.mutable_rollout(), find_rollout(snapshot, name));
  std::vector<schema::RolloutNode> nodes = stored_members(snapshot, reply.rollout().id());
  if (is_open(reply.rollout()) && !reply.rollout().awaits_edge())
    reply.mutable_rollout()->set_time_left(expected_time_left(snapshot, reply.rollout(), nodes, now).count());

  reply.clear_nodes();
  for (schema::RolloutNode& row : nodes) *reply.add_nodes() = std::move(row);
  reply.mutable_meta()->set_index(reply.rollout().modify_index());
  return reply.rollout().modify_index();
}

// A node has it from its turn on, until the rollout ends.
bool read_share(const Snapshot& snapshot, std::string_view node_id, schema::ImageShare& share) {
  schema::RolloutNode member;
  schema::Rollout rollout;
  const bool shares = tables::kImageShares.read(snapshot, kOpenShare, share) &&
                      tables::kRolloutNodes.read(snapshot, member_key(share.rollout_id(), node_id), member) &&
                      !member.lease().empty() && !keeps_slots(member) &&
                      tables::kRollouts.read(snapshot, share.rollout_id(), rollout) && is_open(rollout);
  share.set_digest(digest_for(rollout, member));
  return shares;
}

// A new machine is a ready node some seconds before its first report arrives.
io::Task<void> await_first_reports(server::Core& core, const schema::RolloutSpec& spec, std::stop_token stop) {
  for (int second = 0; second < kSecondsForFirstReport && !stop.stop_requested(); ++second) {
    auto look = [&spec, snapshot = core.store.snapshot()] { return unreported_machines(snapshot, spec).empty(); };
    const bool complete = co_await io::run_blocking(core.loop, std::move(look));
    if (complete) co_return;

    (void)co_await io::sleep_for(core.loop, std::chrono::seconds(1), stop);
  }
}

}  // namespace

io::Task<Outcome<>> RolloutEndpoint::report(const schema::MachineReportRequest& request, const Call&,
                                            schema::GenericReply& reply) {
  server::ItemBatch command;
  {
    const Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node,
                  server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    const std::string value = request.report().SerializeAsString();
    const auto too_long = [](const std::string& der) { return der.size() > kLargestCertificate; };
    if (value.size() > kLargestReport || std::cmp_greater(request.certificates_size(), verify::kMaxTrusted) ||
        std::ranges::any_of(request.certificates(), too_long)) {
      co_return endpoint::too_large(std::format("a machine's report has at most {} bytes, and {} certificates of {}",
                                                kLargestReport, verify::kMaxTrusted, kLargestCertificate));
    }
    std::set<std::string> keys;
    for (const std::string& der : request.certificates()) {
      const std::string key = hex(upgrade::sha256(as_bytes(der)));
      if (keys.insert(key).second && !snapshot.item(tables::kImageCertificates, key))
        command.put(tables::kImageCertificates, key, der);
    }
    const auto stored = snapshot.item(tables::kMachines, node.id().text());
    if (!stored || stored->value() != value) command.put(tables::kMachines, node.id().text(), request.report());
    settle_approval(snapshot, node, request.report(), command);
  }
  if (command.empty()) co_return Outcome<>();
  co_return co_await command.commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> RolloutEndpoint::lease(const schema::LeaseRequest& request, const Call& call,
                                           schema::LeaseReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    const std::string id = node.id().text();
    keys = {WatchKey::item(tables::kLeases, id)};
    if (!tables::kMachines.read(snapshot, id, *reply.mutable_report())) reply.clear_report();
    if (!read_share(snapshot, id, *reply.mutable_share())) reply.clear_share();
    if (tables::kLeases.read(snapshot, id, *reply.mutable_lease()))
      return snapshot.item(tables::kLeases, id)->modify_index();
    reply.clear_lease();
    reply.set_forget_previous(reply.report().profile().has_previous() && !open_rollout(snapshot));
    return snapshot.item_index(tables::kLeases);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> RolloutEndpoint::machines(const schema::EmptyRequest& request, const Call& call,
                                              schema::MachineListReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kMachines, ""), WatchKey::whole(state::Table::kNodes)};
    reply.clear_machines();
    tables::kMachines.each(snapshot, "", [&](const state::ItemView& row, schema::MachineReport& report) {
      const auto node = snapshot.node(NodeId::parse(row.id()).value_or(NodeId()));
      if (!node) return;
      schema::MachineStub& machine = *reply.add_machines();
      machine.set_node_id(std::string(row.id()));
      machine.set_name(std::string(node->name()));
      machine.set_status(std::string(state::text(node->status())));
      machine.set_hardware(fleets::hardware_class(report.hardware()));
      *machine.mutable_report() = std::move(report);
    });
    return std::max(snapshot.item_index(tables::kMachines), snapshot.table_index(state::Table::kNodes));
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> RolloutEndpoint::plan(const schema::RolloutStartRequest& request, const Call& call,
                                          schema::RolloutPlanReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take(call.deadline()));
  const scheduler::Options options{.now = core_.loop.wall(),
                                   .config = server::scheduler_config(core_.store.snapshot())};
  STEPPE_CO_TRY(reply, co_await forecast(core_.loop, core_.store, request.spec(), conductor_.seats(), options));
  co_return Outcome<>();
}

io::Task<Outcome<>> RolloutEndpoint::start(const schema::RolloutStartRequest& request, const Call& call,
                                           schema::RolloutReply& reply) {
  STEPPE_CO_TRY_VOID(check_patterns_match(core_.store.snapshot(), request.spec()));
  co_await await_first_reports(core_, request.spec(), call.deadline().stop);

  if (request.has_cas()) {
    schema::RolloutPlanReply planned;
    STEPPE_CO_TRY_VOID(co_await plan(request, call, planned));
    if (planned.revision() != request.cas())
      co_return endpoint::Failure(409, Code::kExists, "The cluster has changed since the plan: plan again.");
  }

  auto work = [&request, snapshot = core_.store.snapshot()] { return select_nodes(snapshot, request.spec()); };
  STEPPE_CO_TRY(Selection selection, co_await io::run_blocking(core_.loop, std::move(work)));
  STEPPE_CO_TRY(const std::string id, co_await conductor_.start(std::move(selection), call.deadline()));
  STEPPE_CO_TRY_VOID(show_rollout(core_.store.snapshot(), id, core_.loop.wall(), reply));
  co_return Outcome<>();
}

io::Task<Outcome<>> RolloutEndpoint::catch_up(const schema::RolloutCatchUpRequest& request, const Call& call,
                                              schema::RolloutReply& reply) {
  const std::vector<std::string> nodes(request.nodes().begin(), request.nodes().end());
  auto work = [&nodes, snapshot = core_.store.snapshot()] { return requested_catch_up(snapshot, nodes); };
  STEPPE_CO_TRY(Selection selection, co_await io::run_blocking(core_.loop, std::move(work)));
  STEPPE_CO_TRY(const std::string id, co_await conductor_.start(std::move(selection), call.deadline()));
  STEPPE_CO_TRY_VOID(show_rollout(core_.store.snapshot(), id, core_.loop.wall(), reply));
  co_return Outcome<>();
}

io::Task<Outcome<>> RolloutEndpoint::change(const schema::RolloutChangeRequest& request, const Call& call,
                                            schema::RolloutReply& reply) {
  STEPPE_CO_TRY(const schema::Rollout rollout, find_rollout(core_.store.snapshot(), request.rollout_id()));
  const auto afterwards = request.revert() ? Rules::Afterwards::kTurnBack : Rules::Afterwards::kStay;
  auto words = [method = call.row().method, afterwards](Rules& rules, Rules::Now now) {
    if (method == Method::kRolloutAbort) return rules.abort(afterwards, now);
    return method == Method::kRolloutPause ? rules.pause(now) : rules.resume(now);
  };
  STEPPE_CO_TRY_VOID(co_await conductor_.tell(rollout.id(), words, call.deadline()));
  STEPPE_CO_TRY_VOID(show_rollout(core_.store.snapshot(), rollout.id(), core_.loop.wall(), reply));
  co_return Outcome<>();
}

io::Task<Outcome<>> RolloutEndpoint::get(const schema::RolloutRequest& request, const Call& call,
                                         schema::RolloutReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) {
    keys = {WatchKey::item(tables::kRollouts, "")};
    return show_rollout(snapshot, request.rollout_id(), core_.loop.wall(), reply);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> RolloutEndpoint::list(const schema::EmptyRequest& request, const Call& call,
                                          schema::RolloutListReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kRollouts, "")};
    reply.clear_rollouts();
    for (schema::Rollout& rollout : stored_rollouts(snapshot)) *reply.add_rollouts() = std::move(rollout);
    return snapshot.item_index(tables::kRollouts);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

void RolloutEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kRolloutReport>(&RolloutEndpoint::report);
  methods.add<Method::kRolloutLease>(&RolloutEndpoint::lease);
  methods.add<Method::kRolloutMachines>(&RolloutEndpoint::machines);
  methods.add<Method::kRolloutPlan>(&RolloutEndpoint::plan);
  methods.add<Method::kRolloutStart>(&RolloutEndpoint::start);
  methods.add<Method::kRolloutCatchUp>(&RolloutEndpoint::catch_up);
  methods.add<Method::kRolloutPause>(&RolloutEndpoint::change);
  methods.add<Method::kRolloutResume>(&RolloutEndpoint::change);
  methods.add<Method::kRolloutAbort>(&RolloutEndpoint::change);
  methods.add<Method::kRolloutGet>(&RolloutEndpoint::get);
  methods.add<Method::kRolloutList>(&RolloutEndpoint::list);
}

}  // namespace steppe::rollout
