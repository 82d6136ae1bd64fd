#include "agent/cli/node/fleet_view.h"

#include <format>
#include <map>

#include "agent/schema/nodes.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

Row fleet_cells(const schema::FleetNode& node) {
  std::vector<std::string> versions{node.os_version().empty() ? "agent " + node.agent_version()
                                                              : "OS " + node.os_version()};
  std::vector<std::string> behind;
  if (!node.os_latest().empty()) behind.push_back("OS " + node.os_latest());

  for (const schema::FleetJob& job : node.jobs()) {
    const bool is_troubled = job.state() == "failing" || job.state() == "not-running" || job.state() == "left-behind";
    const uint64_t wanted = job.state() == "left-behind" ? job.latest() : job.target();
    if (job.runs()) versions.push_back(std::format("{} v{}", job.id(), job.version()));
    if (is_troubled) behind.push_back(std::format("{} v{} ({})", job.id(), wanted, job.state()));
    else if (job.version() != wanted) behind.push_back(std::format("{} v{}", job.id(), wanted));
  }
  return {node.offline_since() == 0 ? "online" : "offline since " + date(node.offline_since()), join(versions, ", "),
          join(behind, ", ")};
}

}  // namespace

io::Task<void> add_fleet_columns(Context& context, const schema::NodeListReply& nodes, std::vector<Row>& rows) {
  // Nomad lacks the route.
  schema::FleetReply fleet;
  const Result<> got = co_await context.get_into("/v1/nodes/edge", {}, &fleet, "Nodes");
  if (!got.ok() || fleet.nodes().empty()) co_return;

  std::map<std::string, Row> cells;
  for (const schema::FleetNode& node : fleet.nodes()) cells[node.id()] = fleet_cells(node);

  auto row = rows.begin();
  row->insert(row->end(), {"Edge", "Versions", "Behind"});
  for (const schema::NodeListStub& node : nodes.nodes()) {
    ++row;
    const Row& own = cells[node.id()];
    row->insert(row->end(), own.begin(), own.end());
    row->resize(rows.front().size());
  }
}

}  // namespace steppe::cli
