#include "agent/server/hosts/host_methods.h"

#include <algorithm>
#include <format>

#include "agent/schema/hosts.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/access/recovery_tokens.h"
#include "agent/server/core/led.h"
#include "agent/server/enrollment/member_removal.h"
#include "agent/server/keyring/members.h"
#include "agent/server/nodes/drain_rules.h"
#include "agent/server/nodes/leave_drain.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/nodes/node_harms.h"
#include "agent/volumes/homes.h"
#include "init/machine/join_token.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr Duration kLongestLeaveDeadline = std::chrono::days(365);
constexpr int kMostWaitsShown = 50;

void describe_kept_data(const state::Snapshot& snapshot, const state::NodeView& node, schema::MemberLeaveReply& reply) {
  const schema::Node whole = node.decode();
  for (const auto& [name, volume] : whole.host_volumes()) (*reply.mutable_volumes())[volume.path()] = name;

  for (const schema::Home& home : volumes::homes_on(snapshot, whole.id())) {
    const schema::HomeCopy* newest = volumes::home_copy(snapshot, home);
    if (newest != nullptr && newest->node_id() == whole.id() && snapshot.job(home.namespace_(), home.job_id()))
      reply.add_jobs(home.name());
  }
}

class HostMethods {
 public:
  using Done = io::Task<Outcome<>>;

  explicit HostMethods(Replica& replica) : replica_(replica), core_(replica.core()) {}

  Done leave(const schema::MemberLeaveRequest& request, const endpoint::Call&, schema::MemberLeaveReply& reply) {
    const std::string id = member_id(request.member_secret());
    const StoredMember member = find_member(core_.store.snapshot(), id);
    if (member.index == 0)
      co_return endpoint::Failure(403, Code::kDenied,
                                  "the cluster does not know this member: run `steppe cluster leave -force`");
    reply.set_removed(member.row.removed());
    if (reply.removed()) co_return Outcome<>();

    if (request.deadline() <= 0 || request.deadline() > kLongestLeaveDeadline.count())
      co_return endpoint::bad_request("the deadline of the drain is above 0s and at most 8760h");
    if (core_.servers.size() == 1 && seat_of_member(core_, member.row)) {
      co_return endpoint::bad_request(std::format(
          "{} is the last server: add another one first, or end the cluster with -force", member.row.name()));
    }
    STEPPE_CO_TRY_VOID(check_departure(replica_, member.row));

    schema::Harms harms = harms_of_departure(core_, member.row);
    for (const NodeId& node : nodes_of_member(core_, member.row))
      std::ranges::move(harms_of_drain(core_.store.snapshot(), node), std::back_inserter(harms));
    if (request.dry_run()) reply.mutable_harms()->Add(harms.begin(), harms.end());
    else STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms));

    for (const NodeId& node : nodes_of_member(core_, member.row)) {
      if (!request.dry_run()) STEPPE_CO_TRY_VOID(co_await begin_drain(node, request.deadline()));
      describe_node(node, reply);
    }
    if (request.dry_run() || !reply.waits().empty()) co_return Outcome<>();

    if (!reply.jobs().empty()) STEPPE_CO_TRY_VOID(co_await keep_node_of(id));
    STEPPE_CO_TRY_VOID(co_await remove_member(replica_, id));
    core_.log.info("a member has left the cluster", {{"name", member.row.name()}});
    reply.set_removed(true);
    reply.set_servers(static_cast<uint32_t>(stored_servers(core_.store.snapshot()).size()));
    co_return Outcome<>();
  }

  // Whoever reads a server's files has the keys to the whole state anyway.
  Done admin_token(const schema::AdminTokenRequest& request, const endpoint::Call&, schema::AdminTokenReply& reply) {
    const StoredMember member = find_member(core_.store.snapshot(), member_id(request.member_secret()));
    if (member.index == 0 || member.row.removed() || member.row.role() != machine::kServerRole)
      co_return endpoint::Failure(403, Code::kDenied, "this host is not one of the cluster's servers");
    if (!core_.settings.acl.enabled) co_return endpoint::bad_request("ACL support disabled");

    STEPPE_CO_TRY(const schema::ACLToken token, co_await create_admin_token(core_, "root on " + member.row.name()));
    core_.log.warn("root on a server has created an administrator's token",
                   {{"server", member.row.name()}, {"accessor_id", token.accessor_id()}});
    reply.set_accessor_id(token.accessor_id());
    reply.set_token(token.secret_id());
    co_return Outcome<>();
  }

 private:
  // A drain that an operator has begun keeps its own deadline.
  Done begin_drain(NodeId id, int64_t deadline) {
    {
      const state::Snapshot snapshot = core_.store.snapshot();
      const auto node = snapshot.node(id);
      if (!node || node->draining()) co_return Outcome<>();
      const auto is_given_up = [](const state::AllocView& alloc) { return alloc.terminal() || alloc.migrate(); };
      if (!node->eligible() && std::ranges::all_of(snapshot.allocs_by_node(id), is_given_up)) co_return Outcome<>();
    }

    schema::LogNodeDrain command = drain_command(core_, id, "Node drains to leave the cluster");
    (*command.mutable_meta())["message"] = kLeaveDrainMessage;
    (*command.mutable_meta())[kLeaveDrainMeta] = "true";
    schema::DrainStrategy& strategy = *command.mutable_drain_strategy();
    strategy.set_deadline(deadline);
    strategy.set_started_at(command.unix_ns());
    strategy.set_force_deadline(command.unix_ns() + deadline);
    STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_NODE_DRAIN, command));
    co_return Outcome<>();
  }

  void describe_node(const NodeId& id, schema::MemberLeaveReply& reply) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(id);
    if (!node) return;

    describe_kept_data(snapshot, *node, reply);
    if (node->draining()) reply.add_waits("Draining the node");
    for (const DrainWait& wait : drain_waits(snapshot, id, *core_.suspects.nodes())) {
      if (reply.waits_size() < kMostWaitsShown)
        reply.add_waits(std::format("  {}: {}", wait.alloc.name(), wait.reason));
    }
  }

  // A purge of the node would make the data of its homes count as lost, although the host may return.
  Done keep_node_of(std::string id) {
    STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core_.member_changes.take());
    StoredMember member = find_member(core_.store.snapshot(), id);
    member.row.set_replaced(true);
    STEPPE_CO_TRY_VOID(co_await store_member(core_, std::move(member)));
    co_return Outcome<>();
  }

  Replica& replica_;
  Core& core_;
};

template <endpoint::Method M, class Handler>
void add_host_method(Replica& replica, endpoint::Dispatcher& dispatcher, Handler handler) {
  Core& core = replica.core();
  dispatcher.add<M>(core.loop, [&core, handler, methods = HostMethods(replica)](
                                   const auto& request, const endpoint::Call& call, auto& reply) mutable {
    return led(core, methods, handler, request, call, reply);
  });
}

}  // namespace

void serve_hosts(Replica& replica, endpoint::Dispatcher& dispatcher) {
  add_host_method<endpoint::Method::kClusterLeave>(replica, dispatcher, &HostMethods::leave);
  add_host_method<endpoint::Method::kClusterAdminToken>(replica, dispatcher, &HostMethods::admin_token);
}

}  // namespace steppe::server
