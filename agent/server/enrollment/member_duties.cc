#include "agent/server/enrollment/member_duties.h"

#include <tuple>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/led.h"
#include "agent/server/enrollment/member_removal.h"
#include "agent/server/enrollment/member_sweep.h"
#include "agent/server/enrollment/member_update.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/nodes/node_harms.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr Duration kLookAtMembers = std::chrono::seconds(1);
constexpr Duration kMaxSweepInterval = std::chrono::minutes(1);

endpoint::Failure member_not_found() {
  return {404, Code::kNotFound, "member not found: give its whole ID, from `steppe cluster member list`"};
}

}  // namespace

MemberDuties::MemberDuties(Replica& replica, connections::Pool& pool, endpoint::Dispatcher& dispatcher)
    : replica_(replica), core_(replica.core()), pool_(pool), scope_(core_.loop) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kClusterUpdateMember>(&MemberDuties::update);
  methods.add<endpoint::Method::kClusterRemoveMember>(&MemberDuties::remove);
}

void MemberDuties::start() {
  scope_.spawn(guard_connections(scope_.token()));
  scope_.spawn(core_.duties.run(Duty::kMembers, std::bind_front(&MemberDuties::sweep, this), scope_.token()));
}

io::Task<Outcome<>> MemberDuties::update(const schema::MemberUpdateRequest& request, const endpoint::Call& call,
                                         schema::GenericReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core_.member_changes.take(call.deadline()));
  const StoredMember before = find_member(core_.store.snapshot(), request.id());
  if (!before.present()) co_return member_not_found();
  STEPPE_CO_TRY(const StoredMember after, updated_member(core_, before, request));

  schema::Harms harms;
  for (const NodeId& node : request.node_pool().empty() ? std::vector<NodeId>() : nodes_of_member(core_, before.row))
    std::ranges::move(harms_of_pool_change(core_.store.snapshot(), node, request.node_pool()),
                      std::back_inserter(harms));
  STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms));

  // The seat goes first: one of two voters is needed to agree to its own removal.
  if (!after.is_server()) STEPPE_CO_TRY_VOID(co_await release_seat(replica_, before.row));

  MemberChange change(core_);
  change.put(after);
  change.notify(after.row);
  STEPPE_CO_TRY(const uint64_t index, co_await change.commit());
  core_.log.info("an operator has changed a member",
                 {{"name", after.row.name()}, {"role", after.row.role()}, {"node_pool", after.row.node_pool()}});

  reply.mutable_meta()->set_index(index);
  co_return co_await align_member_nodes(core_, after.row);
}

io::Task<Outcome<>> MemberDuties::remove(const schema::ClusterChangeRequest& request, const endpoint::Call&,
                                         schema::GenericReply& reply) {
  const StoredMember member = find_member(core_.store.snapshot(), request.id());
  if (member.index == 0) co_return member_not_found();
  if (member.present()) {
    STEPPE_CO_TRY_VOID(check_departure(replica_, member.row));
    STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_of_departure(core_, member.row)));
  }

  STEPPE_CO_TRY_VOID(co_await remove_member(replica_, request.id()));
  reply.mutable_meta()->set_index(core_.store.snapshot().item_index(tables::kMembers));
  co_return Outcome<>();
}

io::Task<void> MemberDuties::guard_connections(std::stop_token stop) {
  std::tuple<uint64_t, uint64_t, std::string> judged;
  while ((co_await io::sleep_for(core_.loop, kLookAtMembers, stop)).ok()) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const std::tuple now(snapshot.item_index(tables::kMembers), snapshot.item_index(tables::kServers),
                         core_.leader_address);
    if (std::exchange(judged, now) != now) pool_.drop_refused();
  }
}

io::Task<Outcome<>> MemberDuties::sweep(DutyPass& pass) {
  STEPPE_CO_TRY_VOID(co_await sweep_members(core_));

// The first sweeps come sooner, so that an early snapshot of a new cluster links its first server to its node.
  pass.again_in(sweep_interval_);
  sweep_interval_ = std::min(2 * sweep_interval_, kMaxSweepInterval);
  co_return Outcome<>();
}

}  // namespace steppe::server
