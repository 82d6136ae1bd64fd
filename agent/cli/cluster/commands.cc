#include "agent/cli/cluster/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> cluster_rows() {
  return {
      {"ui",
       "[id]",
       "open the web UI, or its page for what the id names",
       {{"show-url", kSwitch, "only print the address"},
        {"authenticate", kSwitch, "put a one-time token into the address, which signs the browser in"}},
       web_address},
      {"deployment list",
       "",
       "list deployments",
       {kVerbose, kJson, kTemplate, {"filter", kText, "filter expression"}},
       deployment_list},
      {"deployment status",
       "[deployment]",
       "show a deployment",
       {kVerbose,
        kJson,
        kTemplate,
        kUi,
        {"monitor", kSwitch, "follow it to its end"},
        {"wait", kText, "kept for compatibility: changes are told as they come"}},
       deployment_status},
      {"server members",
       "",
       "list servers",
       {kVerbose, kJson, kTemplate, {"detailed", kSwitch, "kept for compatibility"}, kUi},
       server_members,
       "server-members"},
      {"status",
       "[id]",
       "show a job at a glance, or the node, allocation or other object with this id",
       {kVerbose,
        kJson,
        {"short", kSwitch, "only the outline"},
        {"evals", kSwitch, "with evaluations"},
        {"all-allocs", kSwitch, "also of earlier jobs of the name"},
        kUi},
       status},
      {"system", "", "the cluster as a whole"},
      {"system gc", "", "collect garbage now", {}, system_gc},
      {"system reconcile", "", "repairs"},
      {"system reconcile summaries", "", "compute the jobs' summaries anew", {}, system_reconcile},
      {"version", "", "print the version", {}, version},
  };
}

std::vector<Command> eval_rows() {
  return {
      {"eval", "", "inspect evaluations, the scheduler's decisions"},
      {"eval delete",
       "[evaluation]",
       "delete evaluations while the scheduler is paused",
       {kFilter, {"yes", kSwitch, "do not ask"}},
       eval_delete},
      {"eval list",
       "",
       "list evaluations",
       {kVerbose,
        kJson,
        kTemplate,
        {"job", kText, "only of this job"},
        {"status", kText, "only with this status"},
        {"filter", kText, "filter expression"},
        {"per-page", kText, "page size"},
        {"page-token", kText, "where to go on"},
        kUi},
       eval_list},
      {"eval status",
       "<evaluation>",
       "show an evaluation",
       {kVerbose, kJson, kTemplate, {"monitor", kSwitch, "follow it to its end"}, kUi},
       eval_status,
       "eval-status"},
  };
}

}  // namespace

void add_cluster_commands(std::vector<Command>& all) {
  add_rows(all, cluster_rows());
  add_rows(all, eval_rows());
}

}  // namespace steppe::cli
