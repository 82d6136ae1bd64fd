#include "agent/endpoint/route.h"

#include <algorithm>
#include <array>
#include <array>
#include <cstring>

#include "init/base/text.h"

namespace steppe::endpoint {
namespace {

constexpr Verbs kGet{1};
constexpr Verbs kPutOnly{2};
constexpr Verbs kPostOnly{4};
constexpr Verbs kWrites{2 | 4};
constexpr Verbs kDelete{8};
constexpr Verbs kGetOrWrite{1 | 2 | 4};
constexpr Verbs kAny{1 | 2 | 4 | 8};

using enum Method;
using enum RequestBody;
using enum ResponseShape;

// clang-format off
constexpr HttpRoute kRoutes[] = {
    // Jobs
    {kGet, "/v1/jobs", kJobList, kNone, kField, "jobs", "", "meta=meta_fields"},
    {kWrites, "/v1/jobs", kJobRegister, kJson},
    {kWrites, "/v1/jobs/parse", kJobParse, kJson, kField, "job"},
    {kWrites, "/v1/validate/job", kJobValidate, kJson},
    {kGet, "/v1/jobs/statuses", kJobStatuses, kNone, kField, "jobs", "", "include_children"},
    {kGet, "/v1/jobs/overview", kJobStatuses, kNone, kReply, "", "", "include_children max_allocs"},
    {kPostOnly, "/v1/jobs/statuses", kJobStatuses, kOptional, kField, "jobs", "", "include_children"},
    {kGet, "/v1/job/:job_id", kJobGetJob, kNone, kField, "job", "job not found"},
    {kWrites, "/v1/job/:job_id", kJobRegister, kJson, kReply, "", "", "", "job.id"},
    {kDelete, "/v1/job/:job_id", kJobDeregister, kNone, kReply, "", "", "purge global eval_priority no_shutdown_delay"},
    {kWrites, "/v1/job/:job_id/evaluate", kJobEvaluate, kOptional, kReply, "", "", "", "job_id"},
    {kGet, "/v1/job/:job_id/allocations", kJobAllocations, kNone, kField, "allocations", "", "all"},
    {kGet, "/v1/job/:job_id/evaluations", kJobEvaluations, kNone, kField, "evaluations"},
    {kWrites, "/v1/job/:job_id/periodic/force", kPeriodicForce, kOptional},
    {kWrites, "/v1/job/:job_id/plan", kJobPlan, kJson, kReply, "", "", "", "job.id"},
    {kAny, "/v1/job/:job_id/summary", kJobSummary, kNone, kField, "job_summary", "job not found"},
    {kGet, "/v1/job/:job_id/versions", kJobGetJobVersions, kNone, kReply, "versions", "job versions not found", "diffs diff_version diff_tag=diff_tag_name"},
    {kWrites, "/v1/job/:job_id/revert", kJobRevert, kJson, kReply, "", "", "", "job_id"},
    {kWrites, "/v1/job/:job_id/stable", kJobStable, kJson, kReply, "", "", "", "job_id"},
    {kGet, "/v1/job/:job_id/deployments", kJobDeployments, kNone, kField, "deployments", "", "all"},
    {kGet, "/v1/job/:job_id/deployment", kJobLatestDeployment, kNone, kField, "deployment"},
    {kGet, "/v1/job/:job_id/submission", kJobGetJobSubmission, kNone, kField, "submission", "job source not found", "version"},
    {kWrites, "/v1/job/:job_id/dispatch", kJobDispatch, kJson, kReply, "", "", "", "job_id"},
    {kWrites, "/v1/job/:job_id/dispatch/payload", kJobDispatch, kData},
    {kGet, "/v1/job/:job_id/scale", kJobScaleStatus, kNone, kField, "job_scale_status", "job not found"},
    {kWrites, "/v1/job/:job_id/scale", kJobScale, kJson},
    {kGet, "/v1/job/:job_id/actions", kJobGetActions, kNone, kField, "actions"},
    {kGet, "/v1/job/:job_id/action", kAllocationsExec, kNone, kWebSocket, "", "", "allocID=alloc_id task action tty"},
    {kWrites, "/v1/job/:job_id/versions/:name/tag", kJobTagVersion, kOptional},
    {kDelete, "/v1/job/:job_id/versions/:name/tag", kJobUntagVersion},
    {kGet, "/v1/scaling/policies", kScalingListPolicies, kNone, kField, "policies", "", "job type"},
    {kGet, "/v1/scaling/policy/:id", kScalingGetPolicy, kNone, kField, "policy", "policy not found"},
    // Nodes
    {kGet, "/v1/nodes", kNodeList, kNone, kField, "nodes", "", "resources os"},
    {kGet, "/v1/node/:node_id", kNodeGetNode, kNone, kField, "node", "node not found"},
    {kWrites, "/v1/node/:node_id/evaluate", kNodeEvaluate, kOptional},
    {kGet, "/v1/node/:node_id/allocations", kNodeGetAllocs, kNone, kField, "allocs"},
    {kWrites, "/v1/node/:node_id/drain", kNodeUpdateDrain, kJson},
    {kWrites, "/v1/node/:node_id/eligibility", kNodeUpdateEligibility, kJson},
    {kWrites, "/v1/node/:node_ids/purge", kNodeDeregister, kOptional},
    {kGet, "/v1/node/pools", kNodePoolList, kNone, kField, "node_pools"},
    {kWrites, "/v1/node/pools", kNodePoolUpsertNodePools, kJson, kEmpty},
    {kGet, "/v1/node/pool/:name", kNodePoolGetNodePool, kNone, kField, "node_pool", "node pool not found"},
    {kWrites, "/v1/node/pool/:name", kNodePoolUpsertNodePools, kJson, kEmpty, "", "", "", "pool.name"},
    {kDelete, "/v1/node/pool/:name", kNodePoolDeleteNodePools, kNone, kEmpty},
    {kGet, "/v1/node/pool/:name/nodes", kNodePoolListNodes, kNone, kField, "nodes", "", "resources os"},
    {kGet, "/v1/node/pool/:name/jobs", kNodePoolListJobs, kNone, kField, "jobs", "", "meta=meta_fields"},
    // Allocations
    {kGet, "/v1/allocations", kAllocList, kNone, kField, "allocations", "", "resources task_states"},
    {kGet, "/v1/allocation/:alloc_id", kAllocGetAlloc, kNone, kField, "alloc", "alloc not found"},
    {kWrites, "/v1/allocation/:alloc_id/stop", kAllocStop, kOptional, kReply, "", "", "no_shutdown_delay reschedule"},
    {kGet, "/v1/client/allocation/:alloc_id/stats", kAllocationsStats, kNone, kField, "stats", "", "task"},
    {kGet, "/v1/client/allocation/:alloc_id/exec", kAllocationsExec, kNone, kWebSocket, "", "", "task command=cmd tty"},
    {kWrites, "/v1/client/allocation/:alloc_id/restart", kAllocationsRestart, kOptional},
    {kWrites, "/v1/client/allocation/:alloc_id/signal", kAllocationsSignal, kJson},
    {kWrites, "/v1/client/allocation/:alloc_id/pause", kAllocationsSetPauseState, kJson},
    {kGet, "/v1/client/allocation/:alloc_id/pause", kAllocationsGetPauseState, kNone, kReply, "", "", "task"},
    {kGetOrWrite, "/v1/client/allocation/:alloc_id/gc", kAllocationsGarbageCollect, kNone, kEmpty},
    // A client's files and numbers
    {kGet, "/v1/client/fs/ls/:alloc_id", kFileSystemList, kNone, kField, "files", "", "path"},
    {kGet, "/v1/client/fs/stat/:alloc_id", kFileSystemStat, kNone, kField, "info", "", "path"},
    {kGet, "/v1/client/fs/readat/:alloc_id", kFileSystemReadAt, kNone, kBytes, "", "", "path offset limit"},
    {kGet, "/v1/client/fs/cat/:alloc_id", kFileSystemReadAt, kNone, kBytes, "", "", "path"},
    {kGet, "/v1/client/fs/stream/:alloc_id", kFileSystemStream, kNone, kFrames, "", "", "path offset origin follow"},
    {kGet, "/v1/client/fs/logs/:alloc_id", kFileSystemLogs, kNone, kFrames, "", "", "task type=log_type follow plain=plain_text offset origin"},
    {kGetOrWrite, "/v1/client/gc", kAllocationsGarbageCollectAll, kNone, kEmpty, "", "", "node_id"},
    {kGet, "/v1/client/stats", kClientStatsStats, kNone, kField, "host_stats", "", "node_id"},
    {kGet, "/v1/client/stats/history", kClientStatsHistory, kNone, kAgent, "", "", "node_id"},
    {kGet, "/v1/client/allocation/:alloc_id/stats/history", kAllocationsHistory, kNone, kAgent},
    {kGet, "/v1/client/metadata", kNodeMetaRead, kNone, kReply, "", "", "node_id"},
    {kPostOnly, "/v1/client/metadata", kNodeMetaApply, kJson, kReply, "", "", "node_id"},
    {kGet, "/v1/client/identity", kNodeIdentityGet, kNone, kReply, "", "", "node_id"},
    {kWrites, "/v1/client/identity/renew", kNodeIdentityRenew, kOptional, kReply, "", "", "node_id"},
    // Evaluations
    {kGet, "/v1/evaluations", kEvalList, kNone, kField, "evaluations", "", "status=filter_eval_status job=filter_job_id"},
    {kDelete, "/v1/evaluations", kEvalDelete, kJson},
    {kGet, "/v1/evaluations/count", kEvalCount, kNone, kReply, "", "", "status=filter_eval_status job=filter_job_id"},
    {kGet, "/v1/evaluation/:eval_id", kEvalGetEval, kNone, kField, "eval", "eval not found", "related=include_related"},
    {kGet, "/v1/evaluation/:eval_id/allocations", kEvalAllocations, kNone, kField, "allocations"},
    // Deployments
    {kGet, "/v1/deployments", kDeploymentList, kNone, kField, "deployments"},
    {kGet, "/v1/deployment/:deployment_id", kDeploymentGetDeployment, kNone, kField, "deployment", "deployment not found"},
    {kGet, "/v1/deployment/allocations/:deployment_id", kDeploymentAllocations, kNone, kField, "allocations"},
    {kWrites, "/v1/deployment/fail/:deployment_id", kDeploymentFail, kOptional},
    {kWrites, "/v1/deployment/pause/:deployment_id", kDeploymentPause, kJson},
    {kWrites, "/v1/deployment/promote/:deployment_id", kDeploymentPromote, kJson},
    {kWrites, "/v1/deployment/allocation-health/:deployment_id", kDeploymentSetAllocHealth, kJson},
    // The agent, the cluster
    {kGet, "/v1/agent/self", kAgentSelf, kNone, kAgent},
    {kGet, "/v1/agent/health", kAgentHealth, kNone, kAgent, "", "", "type"},
    {kGet, "/v1/agent/members", kStatusMembers},
    {kGet, "/v1/agent/host", kAgentHost, kNone, kAgent},
    {kGet, "/v1/agent/monitor", kAgentMonitor, kNone, kFrames, "", "", "log_level log_json log_include_location plain=plain_text node_id server_id"},
    {kGet, "/v1/agent/schedulers", kAgentSchedulers},
    {kGet, "/v1/agent/schedulers/config", kAgentSchedulersConfig},
    {kWrites, "/v1/agent/schedulers/config", kAgentSetSchedulersConfig, kJson},
    {kWrites, "/v1/search", kSearchPrefixSearch, kJson},
    {kWrites, "/v1/search/fuzzy", kSearchFuzzySearch, kJson},
    {kGet, "/v1/event/stream", kEventStream, kNone, kFrames, "", "", "topic=topics"},
    {kGet, "/v1/metrics", kAgentMetrics, kNone, kAgent, "", "", "format"},
    {kGet, "/v1/regions", kRegionList, kNone, kField, "regions"},
    {kGet, "/v1/status/leader", kStatusLeader, kNone, kField, "leader"},
    {kGet, "/v1/status/peers", kStatusPeers, kNone, kField, "peers"},
    {kPutOnly, "/v1/system/gc", kSystemGarbageCollect, kNone, kEmpty},
    {kPutOnly, "/v1/system/reconcile/summaries", kSystemReconcileJobSummaries, kNone, kEmpty},
    {kGet, "/v1/operator/scheduler/configuration", kOperatorSchedulerGetConfiguration},
    {kWrites, "/v1/agent/join", kServerJoinOthers, kNone, kReply, "", "", "address"},
    {kGet, "/v1/agent/keyring/list", kAgentKeyringList},
    {kWrites, "/v1/agent/keyring/list", kAgentKeyringList},
    {kWrites, "/v1/agent/keyring/install", kAgentKeyringInstall, kJson},
    {kWrites, "/v1/agent/keyring/use", kAgentKeyringUse, kJson},
    {kWrites, "/v1/agent/keyring/remove", kAgentKeyringRemove, kJson},
    {kWrites, "/v1/agent/force-leave", kServerForceLeave, kNone, kEmpty, "", "", "node prune"},
    {kPutOnly, "/v1/operator/cluster/finalize", kOperatorClusterFinalize, kNone, kEmpty},
    {kGet, "/v1/operator/keyring/keys", kKeyringList, kNone, kField, "keys"},
    {kWrites, "/v1/operator/keyring/rotate", kKeyringRotate, kNone, kReply, "", "", "full publish_time algo"},
    {kWrites, "/v1/operator/keyring/recover", kKeyringRecover, kJson, kEmpty},
    {kDelete, "/v1/operator/keyring/key/:key_id", kKeyringDelete, kNone, kEmpty, "", "", "force"},
    {kWrites, "/v1/acl/identity/client-introduction-token", kACLCreateClientIntroductionToken, kJson},
    {kGet, "/v1/operator/raft/configuration", kOperatorRaftGetConfiguration},
    {kGet, "/v1/operator/snapshot", kOperatorSnapshotSave, kNone, kFile},
    {kWrites, "/v1/operator/snapshot", kOperatorSnapshotRestore, RequestBody::kStream, kEmpty, "", "", "acls"},
    {kDelete, "/v1/operator/raft/peer", kOperatorRaftRemovePeerByID, kNone, kEmpty, "", "", "id address"},
    {kWrites, "/v1/operator/raft/transfer-leadership", kOperatorTransferLeadershipToPeer, kNone, kReply, "", "", "id address"},
    {kGet, "/v1/operator/autopilot/configuration", kOperatorAutopilotGetConfiguration},
    {kPutOnly, "/v1/operator/autopilot/configuration", kOperatorAutopilotSetConfiguration, kJson, kField, "updated", "", "cas"},
    {kGet, "/v1/operator/autopilot/health", kOperatorServerHealth, kNone, kAgent},
    // The machine
    {kGet, "/v1/machine/info", kMachineInfo},
    {kGet, "/v1/machine/dmesg", kMachineDmesg, kNone, kReply, "", "", "lines"},
    {kGet, "/v1/machine/logs", kMachineLogs, kNone, kReply, "", "", "lines"},
    {kGet, "/v1/machine/services", kMachineServices},
    {kGet, "/v1/machine/disks", kMachineDisks},
    {kGet, "/v1/machine/mounts", kMachineMounts},
    {kGet, "/v1/machine/processes", kMachineProcesses},
    {kGet, "/v1/machine/time", kMachineTime},
    {kWrites, "/v1/machine/time", kMachineSetTime, kJson},
    {kGet, "/v1/machine/debug", kMachineDebug, kNone, kWebSocket, "", "", "command=cmd tty"},
    {kGet, "/v1/machine/slots", kMachineSlots},
    {kWrites, "/v1/machine/reboot", kMachineReboot, kOptional},
    {kWrites, "/v1/machine/poweroff", kMachinePoweroff, kOptional},
    {kWrites, "/v1/machine/upload/:digest", kMachineUpload, kData, kReply, "", "", "offset size keep url"},
    {kWrites, "/v1/machine/stage", kMachineStage, kJson},
    {kWrites, "/v1/machine/try", kMachineTry, kJson},
    {kWrites, "/v1/machine/bless", kMachineBless, kOptional},
    {kWrites, "/v1/machine/revert", kMachineRevert, kOptional},
    {kWrites, "/v1/machine/forgive", kMachineForgive, kJson},
    {kWrites, "/v1/machine/kexec", kMachineKexec, kOptional},
    {kWrites, "/v1/machine/install", kMachineInstall, kJson},
    {kWrites, "/v1/machine/wipe", kMachineWipe, kOptional},
    {kWrites, "/v1/machine/repair", kMachineRepair, kOptional},
    {kGet, "/v1/machine/config", kMachineConfigGet, kNone, kReply, "", "", "origins"},
    {kWrites, "/v1/machine/config", kMachineConfigApply, kData, kReply, "", "", "deadline cas"},
    {kGet, "/v1/agent/servers", kStatusPeers, kNone, kField, "peers"},
    {kWrites, "/v1/operator/scheduler/configuration", kOperatorSchedulerSetConfiguration, kJson},
#include "agent/endpoint/routes_acl.inc"
#include "agent/endpoint/routes_tenancy.inc"
#include "agent/endpoint/routes_services.inc"
#include "agent/endpoint/routes_nodes.inc"
#include "agent/endpoint/routes_conditions.inc"
#include "agent/endpoint/routes_containers.inc"
#include "agent/endpoint/routes_content.inc"
#include "agent/endpoint/routes_data.inc"
#include "agent/endpoint/routes_backups.inc"
#include "agent/endpoint/routes_volumes.inc"
#include "agent/endpoint/routes_homes.inc"
#include "agent/endpoint/routes_standby.inc"
#include "agent/endpoint/routes_rollout.inc"
#include "agent/endpoint/routes_netboot.inc"
#include "agent/endpoint/routes_addresses.inc"
#include "agent/endpoint/routes_power.inc"
#include "agent/endpoint/routes_apps.inc"
#include "agent/endpoint/routes_cluster.inc"
};
// clang-format on

// What only the enterprise product answers: these paths and all below them.
constexpr std::string_view kEnterprise[] = {
    "/v1/deployment/unblock", "/v1/operator/license", "/v1/operator/utilization",
    "/v1/recommendation",     "/v1/recommendations",  "/v1/sentinel",
};

// What Nomad answers and nothing here does yet: these paths and all below them.
constexpr std::string_view kUnbuilt[] = {
    "/v1/acl",             "/v1/agent/monitor/export",
    "/v1/agent/pprof",        "/v1/agent/reload",
    "/v1/operator/upgrade-check",
};

// What the community edition of Nomad says to these, whatever the cluster is like.
constexpr FixedAnswer kFixed[] = {
    {kGet, "/v1/operator/license", 204},
};

// The same below single jobs and allocations. Without their own lines those of jobs would be taken for the ends of greedy
// job ids.
constexpr std::string_view kUnserved[] = {
    "/v1/client/allocation/:alloc_id/snapshot",
};

struct Found {
  size_t literal = 0;  // bytes of the pattern that matched as they stand
  std::vector<Parameter> parameters;
};

bool match_greedy(std::string_view name, std::string_view rest, std::string_view path, Found& found);

// Every pattern begins with "/v1/" and three fixed characters, which tell most of them apart. 0 for a shorter text.
constexpr uint32_t route_start(std::string_view text) {
  constexpr size_t kFrom = 4, kTo = 7;
  if (text.size() < kTo) return 0;

  uint32_t start = 0;
  for (size_t i = kFrom; i < kTo; ++i) start = start << 8 | static_cast<uint8_t>(text[i]);
  return start;
}

constexpr bool has_fixed_start(std::string_view pattern) { return route_start(pattern.substr(0, pattern.find(':'))) != 0; }
static_assert(std::ranges::all_of(kRoutes, has_fixed_start, &HttpRoute::pattern));
static_assert(std::ranges::all_of(kFixed, has_fixed_start, &FixedAnswer::pattern));
static_assert(std::ranges::all_of(kUnserved, has_fixed_start));

// What a path must have to match a route. Apart from the routes, which would cost each request hundreds of cache lines.
struct RouteSieve {
  uint32_t start = 0;
  char last = 0;  // 0: the pattern ends with a parameter
};
constexpr auto kRouteSieves = [] {
  std::array<RouteSieve, std::size(kRoutes)> sieves{};
  for (size_t i = 0; i < sieves.size(); ++i) {
    const std::string_view pattern = kRoutes[i].pattern;
    sieves[i] = {route_start(pattern), pattern.substr(pattern.rfind('/')).contains(':') ? '\0' : pattern.back()};
  }
  return sieves;
}();

// Matches the rest of a path against the rest of a pattern. A parameter takes one segment, `:job_id` and
// `:variable_path` as much as they can.
bool match_rest(std::string_view pattern, std::string_view path, Found& found) {
  const size_t colon = pattern.find(':');
  const std::string_view literal = pattern.substr(0, colon);
  if (!path.starts_with(literal)) return false;
  found.literal += literal.size();
  path.remove_prefix(literal.size());
  if (colon == std::string_view::npos) return path.empty();
  pattern.remove_prefix(colon + 1);
  const size_t end = std::min(pattern.find('/'), pattern.size());
  const std::string_view name = pattern.substr(0, end);
  const std::string_view rest = pattern.substr(end);
  size_t length = path.size();
  const bool ends_with_pool = literal == "/v1/node/pool/" && rest.empty();  // so that "a/b" is a pool that is not found
  if (name != "job_id" && name != "variable_path" && !ends_with_pool) length = std::min(path.find('/'), path.size());
  const bool may_be_host_path = (name == "id" && rest == "/move") || (name == "name" && rest == "/archive");
  if (!rest.empty() && (name == "job_id" || may_be_host_path)) {
    // Job ids and host paths hold slashes: as much as it can is the id, and the rest still matches.
    if (rest.find(':') != std::string_view::npos) return match_greedy(name, rest, path, found);
    if (!path.ends_with(rest)) return false;
    length = path.size() - rest.size();
  }
  if (length == 0) return false;
  found.parameters.push_back({name, std::string(path.substr(0, length))});
  return match_rest(rest, path.substr(length), found);
}

bool match_greedy(std::string_view name, std::string_view rest, std::string_view path, Found& found) {
  for (size_t length = path.rfind('/'); length != std::string_view::npos && length > 0; length = path.rfind('/', length - 1)) {
    Found tried = found;
    tried.parameters.push_back({name, std::string(path.substr(0, length))});
    if (!match_rest(rest, path.substr(length), tried)) continue;
    found = std::move(tried);
    return true;
  }
  return false;
}

// Whether `path` is `top` or below it.
bool is_within(std::string_view path, std::string_view top) { return path.starts_with(top) && (path.size() == top.size() || path[top.size()] == '/'); }

}  // namespace

std::optional<Verb> parse_verb(std::string_view text) {
  if (text == "GET") return Verb::kGet;
  if (text == "PUT") return Verb::kPut;
  if (text == "POST") return Verb::kPost;
  if (text == "DELETE") return Verb::kDelete;
  return std::nullopt;
}

std::span<const HttpRoute> http_routes() { return kRoutes; }

RouteMatch match_route(Verb verb, std::string_view path) {
  RouteMatch best;
  size_t best_literal = 0;
  bool known = false;
  const uint32_t start = route_start(path);
  for (size_t i = 0; i < kRouteSieves.size(); ++i) {
    const RouteSieve& sieve = kRouteSieves[i];
    if (sieve.start != start || (sieve.last != 0 && sieve.last != path.back())) continue;
    const HttpRoute& route = kRoutes[i];
    Found found;
    if (!match_rest(route.pattern, path, found)) continue;
    if (known && found.literal < best_literal) continue;
    if (!known || found.literal > best_literal) {
      best.route = nullptr;
      best_literal = found.literal;
      known = true;
    }
    if (route.verbs.has(verb)) {
      best.route = &route;
      best.parameters = std::move(found.parameters);
    }
  }
  const auto unserved = [&](std::string_view pattern) {
    Found found;
    return route_start(pattern) == start && match_rest(pattern, path, found) && found.literal > best_literal;
  };
  const auto unbuilt = [&](std::string_view top) { return is_within(path, top) && top.size() > best_literal; };
  const auto fixed = std::ranges::find_if(kFixed, [&](const FixedAnswer& answer) { return answer.verbs.has(verb) && unserved(answer.pattern); });
  if (fixed != std::end(kFixed)) return {.fixed = fixed};
  best.unserved = std::ranges::any_of(kUnserved, unserved) || std::ranges::any_of(kUnbuilt, unbuilt);
  if (best.unserved) best.route = nullptr;
  best.wrong_verb = known && best.route == nullptr && !best.unserved;
  best.enterprise = !known && std::ranges::any_of(kEnterprise, [&](std::string_view top) { return is_within(path, top); });
  return best;
}

std::vector<std::pair<std::string_view, std::string_view>> query_fields(const HttpRoute& route) {
  std::vector<std::pair<std::string_view, std::string_view>> fields;
  for (const std::string_view item : split(route.query, ' ')) {
    if (item.empty()) continue;
    const size_t equals = item.find('=');
    fields.emplace_back(item.substr(0, equals), equals == std::string_view::npos ? item : item.substr(equals + 1));
  }
  return fields;
}

}  // namespace steppe::endpoint
