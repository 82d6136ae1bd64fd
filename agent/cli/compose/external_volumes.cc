#include "agent/cli/compose/external_volumes.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {
namespace {

constexpr int kMaxNodesAskedForVolumes = 50;

std::string space_of_volumes(const Context& context) {
  return context.options().space.empty() ? "default" : context.options().space;
}

}  // namespace

io::Task<bool> erase_existing_volumes(Context& context, std::set<std::string>& missing) {
  const std::string space = space_of_volumes(context);
  schema::NodeListReply nodes;
  const Result<> listed = co_await context.get_into("/v1/nodes", {}, &nodes, "Nodes");
  if (!listed.ok() || nodes.nodes_size() > kMaxNodesAskedForVolumes) co_return false;

  int answers = 0;
  for (const auto& node : nodes.nodes()) {
    if (missing.empty() || node.status() != "ready") continue;

    http::Query query;
    query.add("node_id", node.id());
    schema::ContainerVolumesReply reply;
    const Result<> got = co_await context.get_into("/v1/client/containers/volumes", std::move(query), &reply);
    if (!got.ok()) continue;

    ++answers;
    for (const schema::ContainerVolume& volume : reply.volumes()) {
      if (volume.space() == space) missing.erase(volume.name());
    }
  }
  co_return answers == nodes.nodes_size();
}

std::set<std::string> new_external_volumes(std::set<std::string> external, const schema::Job& present) {
  for (const schema::TaskGroup& group : present.task_groups()) {
    for (const model::GroupData& data : model::group_data(group)) {
      if (data.kind == model::kNamedVolume) external.erase(data.name);
    }
  }
  return external;
}

io::Task<Result<>> require_external_volumes(Context& context, std::set<std::string> missing) {
  if (missing.empty()) co_return Result<>();

  const std::string space = space_of_volumes(context);
  const bool is_certain = co_await erase_existing_volumes(context, missing);
  for (const std::string& name : missing) {
    if (!is_certain) {
      context.ui().warn(printable(
          std::format("Not every node can be asked for the external volume {}. It starts empty if none has it", name)));
      continue;
    }

    CommandLine command("volume import");
    command.in(space).option("-kind", "named").option("-node", "NODE").operand(name).placeholder("FILE");
    co_return Error(Code::kNotFound,
                    printable(std::format("no node has the external volume {0}. Bring its data with {1}, or write "
                                          "`name: {0}` in place of `external` to start with an empty one",
                                          name, command.quoted(context.program()))));
  }
  co_return Result<>();
}

}  // namespace steppe::cli
