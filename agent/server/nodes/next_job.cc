#include "agent/server/nodes/next_job.h"

#include <algorithm>

#include "agent/fleets/fleet.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"

namespace steppe::server {
namespace {

std::string encode_next_job(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const auto job = snapshot.job(alloc.ns(), alloc.job_id());
  if (!job || job->stop() || job->create_index() != alloc.job().create_index()) return {};
  const auto ordered = model::ordered_version(alloc.decode(state::WithJob::kNo), alloc.job().version());
  if (!ordered) return {};

  // The scheduler withdraws the orders of a fleet. Those of other jobs end with their deployment.
  const schema::Job newest = job->decode();
  const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, newest);
  const auto deployment = snapshot.latest_deployment(alloc.ns(), alloc.job_id());
  const bool has_failed =
      deployment && deployment->job_version() == *ordered && deployment->status() == state::DeploymentStatus::kFailed;
  if (fleet ? fleet->version(*ordered) == nullptr : *ordered != job->version() || has_failed) return {};

  schema::Job spec = fleet ? *fleet->version(*ordered) : newest;
  auto& groups = *spec.mutable_task_groups();
  const auto is_other = [&](const schema::TaskGroup& group) { return group.name() != alloc.task_group(); };
  groups.erase(std::remove_if(groups.begin(), groups.end(), is_other), groups.end());
  return spec.SerializeAsString();
}

io::Task<endpoint::Outcome<>> answer_next_job(Core& core, const schema::NextJobRequest& request,
                                              schema::NextJobReply& reply) {
  const state::Snapshot snapshot = core.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
  STEPPE_CO_TRY(const Uuid id, parse_id("alloc", request.asker()));

  const auto alloc = snapshot.alloc(AllocId(id));
  if (alloc && alloc->node_id() == node.id()) reply.set_job(encode_next_job(snapshot, *alloc));
  set_meta(core, snapshot.index(), reply.mutable_meta());
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_next_job(Core& core, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kAllocNextJob>(core.loop,
                                                  [&core](const auto& request, const endpoint::Call&, auto& reply) {
                                                    return answer_next_job(core, request, reply);
                                                  });
}

}  // namespace steppe::server
