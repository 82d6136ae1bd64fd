#include "agent/server/cluster_endpoint.h"

#include <format>

#include "agent/schema/agent.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/jobs/garbage.h"
#include "agent/server/core/led.h"
#include "agent/server/jobs/periodic.h"
#include "agent/server/core/query.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using state::Table;

io::Task<Outcome<>> ClusterEndpoint::leader(const schema::EmptyRequest&, const Call&, schema::StatusLeaderReply& reply) {
  if (core_.leader_address.empty()) co_return endpoint::no_cluster_leader();
  reply.set_leader(core_.leader_address);
  reply.mutable_meta()->set_known_leader(true);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::peers(const schema::EmptyRequest&, const Call&, schema::StatusPeersReply& reply) {
  for (const ServerInfo& server : core_.servers) reply.add_peers(server.rpc_address);
  if (core_.servers.empty()) reply.add_peers(core_.settings.rpc_address);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::ping(const schema::EmptyRequest&, const Call&, schema::StatusPingReply&) { co_return Outcome<>(); }

void show_member(const ServerInfo& server, bool reached, schema::ServerMember& member) {
  const size_t colon = server.rpc_address.rfind(':');
  std::string host = server.rpc_address.substr(0, colon);
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  member.set_name(server.name + "." + server.region);
  member.set_addr(host);
  member.set_port(server.serf_port);
  member.set_status(reached ? "alive" : "failed");
  member.set_protocol_min(1);
  member.set_protocol_max(5);
  member.set_protocol_cur(2);
  member.set_delegate_min(2);
  member.set_delegate_max(5);
  member.set_delegate_cur(4);
  auto& tags = *member.mutable_tags();
  tags["role"] = "nomad";
  tags["region"] = server.region;
  tags["dc"] = server.datacenter;
  tags["id"] = server.id;
  tags["build"] = kNomadVersion;
  if (!server.version.empty()) tags["steppe_version"] = server.version;
  tags["raft_vsn"] = "3";
  tags["vsn"] = "1";
  tags["rpc_addr"] = host;
  tags["port"] = server.rpc_address.substr(colon + 1);
  tags["revision"] = "";
  if (!server.zone.empty()) tags["ap_zone"] = server.zone;
}

io::Task<Outcome<>> ClusterEndpoint::members(const schema::EmptyRequest&, const Call&, schema::ServerMembersReply& reply) {
  const Settings& settings = core_.settings;
  reply.set_server_name(settings.name);
  reply.set_server_region(settings.region);
  reply.set_server_dc(settings.datacenter);
  for (const ServerInfo& server : core_.servers) show_member(server, core_.reaches(server), *reply.add_members());
  if (reply.members_size() == 1) {  // it founded the cluster by itself
    (*reply.mutable_members(0)->mutable_tags())["bootstrap"] = "1";
    (*reply.mutable_members(0)->mutable_tags())["expect"] = "1";
  }
  for (const FarServer& far : core_.abroad) show_member(far.server, far.alive, *reply.add_members());
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::regions(const schema::EmptyRequest&, const Call&, schema::RegionListReply& reply) {
  for (const std::string& region : known_regions(core_)) reply.add_regions(region);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::get_scheduler(const schema::EmptyRequest& request, const Call& call, schema::SchedulerConfigurationReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::whole(Table::kSchedulerConfig)};
    *reply.mutable_scheduler_config() = scheduler_config(snapshot);
    return snapshot.table_index(Table::kSchedulerConfig);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ClusterEndpoint::set_scheduler(const schema::SchedulerSetConfigurationRequest& request, const Call&, schema::SchedulerSetConfigurationReply& reply) {
  schema::LogSchedulerConfig command;
  *command.mutable_config() = request.config();
  const std::string& algorithm = request.config().scheduler_algorithm();
  if (algorithm.empty()) command.mutable_config()->set_scheduler_algorithm("binpack");
  if (!algorithm.empty() && algorithm != "binpack" && algorithm != "spread") {
    co_return endpoint::bad_request(std::format("invalid scheduler algorithm \"{}\": binpack or spread", algorithm));
  }
  command.set_cas(request.cas());
  command.set_cas_index(request.config().modify_index());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_SCHEDULER_CONFIG, command));
  if (done.updated && request.config().node_limit_for_feasibility_checks() != 0) {
    core_.log.warn("NodeLimitForFeasibilityChecks is stored and has no effect: every feasible node is scored");
  }
  reply.set_updated(done.updated);
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::reconcile_summaries(const schema::SystemRequest&, const Call&, schema::GenericReply& reply) {
  schema::LogReconcileSummaries command;
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_RECONCILE_SUMMARIES, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::garbage_collect(const schema::SystemRequest&, const Call&, schema::GenericReply& reply) {
  STEPPE_CO_TRY(const uint64_t index, co_await collect_garbage(core_, GcScope::kForced));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ClusterEndpoint::force_periodic(const schema::PeriodicForceRequest& request, const Call& call, schema::PeriodicForceReply& reply) {
  if (request.job_id().empty()) co_return endpoint::rpc_error("missing job ID for evaluation");
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto job = snapshot.job(call.space(), request.job_id());
    if (!job) co_return endpoint::rpc_error("job not found");
    if (!job->periodic()) co_return endpoint::rpc_error("can't force launch non-periodic job");
  }
  STEPPE_CO_TRY(const PeriodicLauncher::Launched launched, co_await periodic_.force(call.space(), request.job_id()));
  note_version(core_, {call.space(), launched.job_id, launched.index, "launched", &call.identity()});
  reply.set_eval_id(launched.eval_id);
  reply.set_eval_create_index(launched.index);
  reply.mutable_meta()->set_index(launched.index);
  co_return Outcome<>();
}

void ClusterEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) { return (this->*member)(request, call, reply); });
  };
  const LedMethods methods{dispatcher, core_, *this};
  add.operator()<Method::kStatusLeader>(&ClusterEndpoint::leader);
  add.operator()<Method::kStatusPeers>(&ClusterEndpoint::peers);
  add.operator()<Method::kStatusPing>(&ClusterEndpoint::ping);
  add.operator()<Method::kStatusMembers>(&ClusterEndpoint::members);
  add.operator()<Method::kRegionList>(&ClusterEndpoint::regions);
  methods.add<Method::kOperatorSchedulerGetConfiguration>(&ClusterEndpoint::get_scheduler);
  methods.add<Method::kOperatorSchedulerSetConfiguration>(&ClusterEndpoint::set_scheduler);
  methods.add<Method::kSystemReconcileJobSummaries>(&ClusterEndpoint::reconcile_summaries);
  methods.add<Method::kSystemGarbageCollect>(&ClusterEndpoint::garbage_collect);
  methods.add<Method::kPeriodicForce>(&ClusterEndpoint::force_periodic);
}

}  // namespace steppe::server
