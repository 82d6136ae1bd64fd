// Nodes whose servers have another history than before: `node rejoin`, `node orphans`.
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/node/commands.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {
namespace {

constexpr const char* kHistoryPath = "/v1/client/history";

// An empty id is the agent's own node.
io::Task<Result<std::vector<std::string>>> nodes_meant(Context& context, const Flags& flags, bool all) {
  std::vector<std::string> ids;
  if (flags.on("self")) {
    ids.emplace_back();
  } else if (all) {
    schema::NodeListReply reply;
    STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/nodes", {}, &reply, "Nodes"));
    for (const schema::NodeListStub& node : reply.nodes()) {
      if (node.status() == "initializing" && !node.status_description().empty()) ids.push_back(node.id());
    }
  } else {
    STEPPE_CO_TRY(std::string id, co_await find_node(context, flags.words()[0]));
    ids.push_back(std::move(id));
  }
  co_return ids;
}

}  // namespace

io::Task<int> node_rejoin(Context& context, const Flags& flags) {
  if (flags.words().size() + (flags.on("self") ? 1 : 0) + (flags.on("all") ? 1 : 0) != 1)
    co_return misused(context, "This command takes one of: <node>, -self, -all");
  const Result<std::vector<std::string>> ids = co_await nodes_meant(context, flags, flags.on("all"));
  if (!ids.ok()) co_return fail(context, "looking up node", ids.error());
  if (ids->empty()) context.ui().line("No node waits to rejoin");
  int code = 0;
  for (const std::string& id : *ids) {
    const std::string name = id.empty() ? "This node" : std::format("Node \"{}\"", id);
    schema::ClientHistoryResolveRequest request;
    request.set_node_id(id);
    request.set_rejoin(true);
    schema::ClientHistoryReply reply;
    const Result<> put = co_await context.put_into(kHistoryPath, {}, request, &reply);
    if (!put.ok()) {
      code = fail(context, id.empty() ? "rejoining" : "rejoining node " + id, put.error());
      continue;
    }
    context.ui().line(std::format("{} works for cluster {}. Orphaned allocations that it keeps: {}", name,
                                  reply.cluster_id(), reply.orphans_size()));
  }
  co_return code;
}

io::Task<int> node_orphans(Context& context, const Flags& flags) {
  if (flags.on("json") && flags.on("delete")) co_return misused(context, "-json cannot be used with -delete");
  if (flags.words().size() + (flags.on("self") ? 1 : 0) != 1)
    co_return misused(context, "This command takes one of: <node>, -self");
  const Result<std::vector<std::string>> ids = co_await nodes_meant(context, flags, false);
  if (!ids.ok()) co_return fail(context, "looking up node", ids.error());
  http::Query query;
  if (!ids->front().empty()) query.add("node_id", ids->front());
  schema::ClientHistoryReply reply;
  const Result<> got = co_await context.get_into(kHistoryPath, std::move(query), &reply);
  if (!got.ok()) co_return fail(context, "listing orphaned allocations", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "orphans");
  if (reply.orphans().empty()) {
    context.ui().line("No orphaned allocations");
    co_return 0;
  }
  std::vector<Row> rows{{"ID", "Directory"}};
  for (const schema::OrphanedAlloc& orphan : reply.orphans()) rows.push_back({orphan.id(), orphan.directory()});
  context.ui().line(table(rows));
  if (!flags.on("delete")) co_return 0;
  schema::ClientHistoryResolveRequest request;
  request.set_node_id(ids->front());
  request.set_delete_orphans(true);
  const Result<> put = co_await context.put_into(kHistoryPath, {}, request, nullptr);
  if (!put.ok()) co_return fail(context, "deleting orphaned allocations", put.error());
  context.ui().line(std::format("Deleted: {}", reply.orphans_size()));
  co_return 0;
}

}  // namespace steppe::cli
