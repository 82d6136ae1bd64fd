#include "agent/cli/compose/cluster_probes.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/local_project.h"
#include "agent/compose/hcl_block.h"
#include "agent/jobspec/parse.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/together.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {
namespace {

struct NodeProbe {
  std::string pool, attribute, value;
  bool has_subpath = false;  // Servers of release 0.2.0 refuse that key.
};

std::string job_of_probe(const NodeProbe& probe) {
  compose::HclBlock job("job \"compose.probe\"");
  if (!probe.pool.empty()) job.set_text("node_pool", probe.pool);
  compose::HclBlock& group = job.add("group \"probe\"");
  group.add("constraint")
      .set("attribute", std::format("\"${{attr.{}}}\"", probe.attribute))
      .set_text("set_contains", probe.value);

  // No registry is asked for an image whose name only a node knows.
  compose::HclBlock& config = group.add("task \"probe\"").set_text("driver", "docker").add("config");
  config.set("image", "\"${node.class}\"");
  if (probe.has_subpath)
    config.add("mount")
        .set_text("source", "compose.probe")
        .set_text("target", "/probe")
        .add("volume_options")
        .set_text("subpath", "probe");
  return job.text();
}

enum class ProbeAnswer : uint8_t { kSomeNodeHasIt, kNodesLackIt, kNoNodes };

io::Task<Result<ProbeAnswer>> plan_probe(Context& context, const NodeProbe& probe) {
  schema::JobPlanRequest request;
  STEPPE_CO_TRY(*request.mutable_job(), jobspec::parse("probe.nomad.hcl", job_of_probe(probe), {}));
  schema::JobPlanReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(project_path(request.job().id()) + "/plan", {}, request, &reply));
  if (reply.failed_tg_allocs().empty()) co_return ProbeAnswer::kSomeNodeHasIt;

  const auto& metric = reply.failed_tg_allocs().begin()->second;
  if (metric.nodes_evaluated() > metric.nodes_filtered()) co_return ProbeAnswer::kSomeNodeHasIt;
  const auto is_its = [&](const auto& filtered) { return filtered.first.contains(probe.attribute); };
  co_return std::ranges::any_of(metric.constraint_filtered(), is_its) ? ProbeAnswer::kNodesLackIt
                                                                      : ProbeAnswer::kNoNodes;
}

}  // namespace

io::Task<Result<bool>> some_node_allows_host_paths(Context& context, std::string pool) {
  const NodeProbe probe{std::move(pool), "driver.docker.volumes.enabled", "true"};
  STEPPE_CO_TRY(const ProbeAnswer answer, co_await plan_probe(context, probe));
  co_return answer == ProbeAnswer::kSomeNodeHasIt;
}

io::Task<bool> has_only_first_edition(Context& context, std::string pool) {
  const NodeProbe plain{std::move(pool), model::kJobFeaturesAttribute, model::kDockerFeature};
  const Result<ProbeAnswer> of_nodes = co_await plan_probe(context, plain);
  if (!of_nodes.ok()) co_return false;  // The project's own plan says why.
  if (*of_nodes == ProbeAnswer::kNodesLackIt) co_return true;

  NodeProbe newer = plain;
  newer.has_subpath = true;
  const Result<ProbeAnswer> of_servers = co_await plan_probe(context, newer);
  co_return !of_servers.ok();
}

}  // namespace steppe::cli
