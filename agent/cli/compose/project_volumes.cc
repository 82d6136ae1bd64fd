#include "agent/cli/compose/project_volumes.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/project_tree.h"
#include "agent/schema/containers.pb.h"

namespace steppe::cli {
namespace {

// No volume has this name, and a node checks the right before it looks.
constexpr const char* kImpossibleVolume = "(any)";

std::string named_volume_path(const std::string& name) {
  return "/v1/client/containers/volume/" + http::percent_encode(name);
}

http::Query query_for_node(const std::string& node_id) {
  http::Query query;
  query.add("node_id", node_id);
  return query;
}

struct VolumesOnNode {
  std::set<std::string> doomed, left;
  bool is_silent = false;
};

// Homes do not list caches and the volumes of a system job, so the node is asked too.
io::Task<VolumesOnNode> volumes_on_node(Context& context, const ProjectVolumes& volumes, std::string node_id) {
  VolumesOnNode out{.doomed = volumes.own};
  schema::ContainerVolumesReply reply;
  const Result<http::Response> listed =
      co_await context.exchange("GET", "/v1/client/containers/volumes", query_for_node(node_id));
  // The servers answer 404 for a node that they cannot reach, as a node does for a volume that is gone.
  if (listed.ok() && listed->status == 404) {
    const Result<http::Response> node = co_await context.exchange("GET", "/v1/node/" + node_id, {});
    out.is_silent = !node.ok() || node->status != 404;
  }
  // A node that has just started refuses to list them.
  if (!listed.ok() || listed->status >= 500) out.is_silent = true;
  if (!listed.ok() || listed->status != 200 || !read_answer(listed->body, &reply).ok()) co_return out;

  for (const schema::ContainerVolume& volume : reply.volumes()) {
    if (volume.space() != volumes.space || volumes.own.contains(volume.name()) || volumes.kept.contains(volume.name()))
      continue;

    const bool has_its_name =
        volume.name().starts_with(volumes.project + "_") || volume.name() == model::tree_volume(volumes.project);
    if (volumes.is_of_image(volume.name())) out.doomed.insert(volume.name());
    else if (has_its_name && volume.alloc_ids().empty()) out.left.insert(volume.name());
  }
  co_return out;
}

}  // namespace

bool ProjectVolumes::is_of_image(const std::string& volume) const {
  const auto has_it = [&](const std::string& service) {
    return model::image_volume_path({project, service}, volume).has_value();
  };
  return !external.contains(volume) && std::ranges::any_of(services, has_it);
}

void ProjectVolumes::add_home(const schema::Home& home) {
  space = home.namespace_();
  for (const schema::HomeCopy& copy : home.copies()) {
    if (copy.status() == "removed") continue;

    nodes[copy.node_id()] = copy.node_name();
    for (const schema::HomeData& data : copy.data()) {
      if (is_of_image(data.name())) own.insert(data.name());
    }
  }
}

io::Task<Result<>> check_right_to_delete(Context& context, const ProjectVolumes& volumes) {
  for (const auto& [id, node] : volumes.nodes) {
    const VolumesOnNode found = co_await volumes_on_node(context, volumes, id);
    if (found.doomed.empty() || found.is_silent) continue;

    STEPPE_CO_TRY(const http::Response answer,
                  co_await context.exchange("DELETE", named_volume_path(kImpossibleVolume), query_for_node(id)));
    if (answer.status == 403) co_return refusal(answer);
    if (answer.status == 404) break;
  }
  co_return Result<>();
}

// A node that is away must not keep the others' volumes.
io::Task<Result<>> delete_volumes(Context& context, const ProjectVolumes& volumes) {
  Result<> out;
  for (const auto& [id, node] : volumes.nodes) {
    const VolumesOnNode found = co_await volumes_on_node(context, volumes, id);
    if (found.is_silent && (!found.doomed.empty() || volumes.may_have_unlisted)) {
      out = Error(
          Code::kUnavailable,
          std::format("node {} does not answer, so its volumes stay: run the command again when it is back or removed",
                      node));
      continue;
    }

    for (const std::string& name : found.doomed) {
      Result<> removed = co_await delete_unless_missing(context, named_volume_path(name), query_for_node(id),
                                                        std::format("the volume {} on node {}", name, node));
      if (out.ok()) out = std::move(removed);
    }

    // A volume that the file does not list may be external or another project's, so it is only named.
    for (const std::string& name : found.left) {
      const std::string command = CommandLine("container volume remove")
                                      .in(volumes.space)
                                      .option("-node-id", id)
                                      .operand(name)
                                      .text(context.program());
      context.ui().warn(printable(
          std::format("The volume {} stays on node {}, since the file does not have it as its own. To delete it: {}",
                      name, node, command)));
    }
  }
  co_return out;
}

io::Task<Result<>> delete_unless_missing(Context& context, std::string path, http::Query query, std::string what) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("DELETE", std::move(path), std::move(query)));
  if (answer.status == 404) co_return Result<>();
  if (answer.status / 100 != 2) co_return refusal(answer).wrap(what);
  context.ui().line("Removed " + printable(what));
  co_return Result<>();
}

}  // namespace steppe::cli
