#include "agent/cli/node/commands.h"

#include "agent/cli/core/node_selector.h"
#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> node_drain_rows() {
  return {
      {"node drain",
       "[node]",
       "move a node's allocations elsewhere, or take that back",
       {{"enable", kSwitch, "begin a drain"},
        {"disable", kSwitch, "end it: the node takes allocations again"},
        {"deadline", kText, "how long it may take before all that is left is stopped (default 1h)"},
        {"no-deadline", kSwitch, "as long as it takes"},
        {"force", kSwitch, "stop everything at once"},
        {"ignore-system", kSwitch, "leave allocations of system jobs"},
        {"move-data", kSwitch, "take volumes and host paths along; there is then no default deadline"},
        {"keep-ineligible", kSwitch, "with -disable: the node takes none yet"},
        {"self", kSwitch, "the agent's own node"},
        {"detach", kSwitch, "return at once, do not follow it"},
        {"monitor", kSwitch, "only follow a drain that is under way"},
        {"verbose", kSwitch, "say what it waits for, as on a terminal"},
        {"m", kText, "a message that is kept with the drain"},
        {"meta", kList, "key=value, kept with the drain; may be repeated"},
        {"yes", kSwitch, "do not ask"}},
       node_drain,
       "node-drain"},
  };
}

std::vector<Command> node_rows() {
  return {
      {"node eligibility",
       "[node]",
       "let a node take allocations, or not",
       {{"enable", kSwitch, "it may"}, {"disable", kSwitch, "it may not"}, {"self", kSwitch, "the agent's own node"}},
       node_eligibility},
      {"node list",
       "",
       "list nodes",
       {kVerbose,
        kJson,
        kTemplate,
        kFilter,
        kPerPage,
        kPageToken,
        {"os", kSwitch, "with the operating system"},
        {"quiet", kSwitch, "ids only"},
        {"allocs", kSwitch, "count running allocations"}},
       node_list},
      {"node status",
       "[node]",
       "list nodes, or show one",
       {kVerbose,
        kJson,
        kTemplate,
        {"short", kSwitch, "only the outline"},
        {"os", kSwitch, "with the operating system"},
        {"quiet", kSwitch, "ids only"},
        {"allocs", kSwitch, "count running allocations"},
        {"self", kSwitch, "the agent's own node"},
        {"stats", kSwitch, "resource usage"},
        {"filter", kText, "filter expression"},
        {"per-page", kText, "page size"},
        {"page-token", kText, "where to go on"},
        kUi},
       node_status,
       "node-status"},
  };
}

std::vector<Command> node_meta_rows() {
  return {
      {"node meta apply", "[key=value...]",
       "set metadata on one node, or on all that the selectors match; it is kept over restarts",
       with_selector_flags({{"node-id", kText, "the node (default: the agent's own)"},
                            {"unset", kText, "keys to take away, with commas"},
                            {"dry-run", kSwitch, "with selectors: only list the nodes"}}),
       node_meta_apply},
      {"node meta read",
       "",
       "show it, and where it comes from",
       {{"node", kText, "the node, by its name or ID (default: the agent's own)"},
        {"node-id", kText, "the same as -node"},
        kJson,
        kTemplate},
       node_meta_read},
  };
}

std::vector<Command> node_pool_rows() {
  return {
      {"node pool", "", "node pools: which jobs a node is for"},
      {"node pool apply", "<path>", "make or change a pool", {{"json", kSwitch, "the file is JSON"}}, node_pool_apply},
      {"node pool delete", "<pool>", "delete a pool that nobody uses", {}, node_pool_delete},
      {"node pool info", "<pool>", "show a pool", {kJson, kTemplate}, node_pool_info},
      {"node pool init",
       "[filename]",
       "write an example",
       {{"quiet", kSwitch, "say nothing"}, {"out", kText, "kept for compatibility"}},
       node_pool_init},
      {"node pool jobs",
       "<pool>",
       "list the jobs of a pool",
       {kJson, kTemplate, kFilter, kPerPage, kPageToken},
       node_pool_jobs},
      {"node pool list", "", "list pools", {kJson, kTemplate, kFilter, kPerPage, kPageToken}, node_pool_list},
      {"node pool nodes",
       "<pool>",
       "list the nodes of a pool",
       {kVerbose, kJson, kTemplate, kFilter, kPerPage, kPageToken},
       node_pool_nodes},
  };
}

std::vector<Command> node_replace_rows() {
  return {
      {"node replace",
       "<node>",
       "let the next new machine of a node's name become that node",
       {{"cancel", kSwitch, "take that back"}},
       node_replace},
      {"node rejoin",
       "[<node>]",
       "let a node that has tasks of another cluster stop them and join this one",
       {{"all", kSwitch, "every node that waits for this"}, {"self", kSwitch, "the node of the agent that is asked"}},
       node_rejoin},
      {"node orphans",
       "[<node>]",
       "list the allocations that a node keeps though the servers do not know them",
       {kJson,
        {"delete", kSwitch, "delete them and their directories"},
        {"self", kSwitch, "the node of the agent that is asked"}},
       node_orphans},
  };
}

}  // namespace

void add_node_commands(std::vector<Command>& all) {
  add_rows(all, node_drain_rows());
  add_rows(all, node_rows());
  add_rows(all, node_meta_rows());
  add_rows(all, node_pool_rows());
  add_rows(all, node_replace_rows());
}

}  // namespace steppe::cli
