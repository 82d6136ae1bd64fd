#include "agent/os/rollout/rollout_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/os/rollout/forecast.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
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

Outcome<uint64_t> show_rollout(const Snapshot& snapshot, std::string_view name, schema::RolloutReply& reply) {
  STEPPE_TRY(*reply.mutable_rollout(), find_rollout(snapshot, name));
  reply.clear_nodes();
  for (schema::RolloutNode& row : stored_members(snapshot, reply.rollout().id())) *reply.add_nodes() = std::move(row);
  reply.mutable_meta()->set_index(reply.rollout().modify_index());
  return reply.rollout().modify_index();
}

// A node has it from its turn on, until the rollout ends.
bool read_share(const Snapshot& snapshot, std::string_view node_id, schema::ImageShare& share) {
  schema::RolloutNode member;
  schema::Rollout rollout;
  const bool shares = read_row(snapshot, kShareItems, kOpenShare, share) &&
                      read_row(snapshot, kMemberItems, member_key(share.rollout_id(), node_id), member) &&
                      !member.lease().empty() && !keeps_slots(member) &&
                      read_row(snapshot, kRolloutItems, share.rollout_id(), rollout) && is_open(rollout);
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
    std::string value = request.report().SerializeAsString();
    const auto too_long = [](const std::string& der) { return der.size() > kLargestCertificate; };
    if (value.size() > kLargestReport || std::cmp_greater(request.certificates_size(), verify::kMaxTrusted) ||
        std::ranges::any_of(request.certificates(), too_long)) {
      co_return endpoint::too_large(std::format("a machine's report has at most {} bytes, and {} certificates of {}",
                                                kLargestReport, verify::kMaxTrusted, kLargestCertificate));
    }
    std::set<std::string> keys;
    for (const std::string& der : request.certificates()) {
      const std::string key = hex(upgrade::sha256(as_bytes(der)));
      if (keys.insert(key).second && !snapshot.item(kCertificateItems, key)) command.put(kCertificateItems, key, der);
    }
    const auto stored = snapshot.item(kMachineItems, node.id().text());
    if (!stored || stored->value() != value) command.put(kMachineItems, node.id().text(), std::move(value));
  }
  if (command.empty()) co_return Outcome<>();
  co_return co_await command.commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> RolloutEndpoint::lease(const schema::LeaseRequest& request, const Call& call,
                                           schema::LeaseReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
    const std::string id = node.id().text();
    keys = {WatchKey::item(kLeaseItems, id)};
    if (!read_row(snapshot, kMachineItems, id, *reply.mutable_report())) reply.clear_report();
    if (!read_share(snapshot, id, *reply.mutable_share())) reply.clear_share();
    if (read_row(snapshot, kLeaseItems, id, *reply.mutable_lease()))
      return snapshot.item(kLeaseItems, id)->modify_index();
    reply.clear_lease();
    reply.set_forget_previous(reply.report().profile().has_previous() && !open_rollout(snapshot));
    return snapshot.item_index(kLeaseItems);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> RolloutEndpoint::machines(const schema::EmptyRequest& request, const Call& call,
                                              schema::MachineListReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(kMachineItems, ""), WatchKey::whole(state::Table::kNodes)};
    reply.clear_machines();
    snapshot.each_item(kMachineItems, {}, state::Order::kForward, [&](const state::ItemView& row) {
      const auto node = snapshot.node(NodeId::parse(row.id()).value_or(NodeId()));
      if (!node) return true;
      schema::MachineStub& machine = *reply.add_machines();
      machine.set_node_id(std::string(row.id()));
      machine.set_name(std::string(node->name()));
      machine.set_status(std::string(state::text(node->status())));
      if (machine.mutable_report()->ParseFromString(row.value()))
        machine.set_hardware(hardware_class(machine.report().hardware()));
      return true;
    });
    return std::max(snapshot.item_index(kMachineItems), snapshot.table_index(state::Table::kNodes));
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
  co_await await_first_reports(core_, request.spec(), call.deadline().stop);

  auto work = [&request, snapshot = core_.store.snapshot()] { return select_nodes(snapshot, request.spec()); };
  STEPPE_CO_TRY(Selection selection, co_await io::run_blocking(core_.loop, std::move(work)));
  STEPPE_CO_TRY(const std::string id, co_await conductor_.start(std::move(selection), call.deadline()));
  STEPPE_CO_TRY_VOID(show_rollout(core_.store.snapshot(), id, reply));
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
  STEPPE_CO_TRY_VOID(show_rollout(core_.store.snapshot(), rollout.id(), reply));
  co_return Outcome<>();
}

io::Task<Outcome<>> RolloutEndpoint::get(const schema::RolloutRequest& request, const Call& call,
                                         schema::RolloutReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) {
    keys = {WatchKey::item(kRolloutItems, "")};
    return show_rollout(snapshot, request.rollout_id(), reply);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> RolloutEndpoint::list(const schema::EmptyRequest& request, const Call& call,
                                          schema::RolloutListReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(kRolloutItems, "")};
    reply.clear_rollouts();
    for (schema::Rollout& rollout : stored_rollouts(snapshot)) *reply.add_rollouts() = std::move(rollout);
    return snapshot.item_index(kRolloutItems);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

void RolloutEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return server::led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<Method::kRolloutReport>(&RolloutEndpoint::report);
  add.operator()<Method::kRolloutLease>(&RolloutEndpoint::lease);
  add.operator()<Method::kRolloutMachines>(&RolloutEndpoint::machines);
  add.operator()<Method::kRolloutPlan>(&RolloutEndpoint::plan);
  add.operator()<Method::kRolloutStart>(&RolloutEndpoint::start);
  add.operator()<Method::kRolloutPause>(&RolloutEndpoint::change);
  add.operator()<Method::kRolloutResume>(&RolloutEndpoint::change);
  add.operator()<Method::kRolloutAbort>(&RolloutEndpoint::change);
  add.operator()<Method::kRolloutGet>(&RolloutEndpoint::get);
  add.operator()<Method::kRolloutList>(&RolloutEndpoint::list);
}

}  // namespace steppe::rollout
