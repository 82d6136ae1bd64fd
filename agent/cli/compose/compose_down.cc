#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/ingress/commands.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kStopLimit = std::chrono::minutes(2), kStopPoll = std::chrono::milliseconds(250);

using NodeNames = std::map<std::string, std::string>;  // by id

// Returns the nodes that the project has run on.
io::Task<Result<NodeNames>> stop_project(Context& context, std::string name) {
  STEPPE_CO_TRY_VOID(co_await context.request("DELETE", project_path(name), {}));

  const MonoTime limit = context.loop().now() + kStopLimit;
  while (true) {
    schema::JobAllocationsReply reply;
    STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(name) + "/allocations", {}, &reply, "Allocations"));
    NodeNames nodes;
    std::string busy;
    for (const schema::AllocListStub& alloc : reply.allocations()) {
      nodes[alloc.node_id()] = alloc.node_name();
      if (alloc.client_status() == "running" || alloc.client_status() == "pending") busy = alloc.node_name();
    }

    if (busy.empty()) co_return nodes;
    if (context.loop().now() > limit)
      co_return Error(Code::kUnavailable,
                      std::format("node {} has not stopped it yet: run the command again later", busy));
    (void)co_await io::sleep_for(context.loop(), kStopPoll, {});
  }
}

io::Task<Result<>> delete_unless_missing(Context& context, std::string path, http::Query query, std::string what) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("DELETE", std::move(path), std::move(query)));
  if (answer.status == 404) co_return Result<>();
  if (answer.status / 100 != 2) co_return refusal(answer).wrap(what);
  context.ui().line("Removed " + printable(what));
  co_return Result<>();
}

// Those of services that the file no longer has go too.
io::Task<Result<>> delete_variables(Context& context, std::string name) {
  STEPPE_CO_TRY(const auto use, co_await item_use_of_project(context, name));
  for (const auto& [path, items] : use) {
    // Deleting a variable that is gone succeeds too.
    STEPPE_CO_TRY(const http::Response found, co_await context.exchange("GET", "/v1/var/" + path, {}));
    if (found.status == 404) continue;
    STEPPE_CO_TRY_VOID(co_await delete_unless_missing(context, "/v1/var/" + path, {}, "the variable " + path));
  }
  co_return Result<>();
}

// A volume that the file does not list may be external or another project's, so it is only named.
io::Task<void> tell_left_volumes(Context& context, const schema::Job& job, std::string node_id, std::string node) {
  http::Query query;
  query.add("node_id", node_id);
  schema::ContainerVolumesReply reply;
  if (!(co_await context.get_into("/v1/client/containers/volumes", std::move(query), &reply)).ok()) co_return;

  for (const schema::ContainerVolume& volume : reply.volumes()) {
    if (volume.space() != job.namespace_() || !volume.name().starts_with(job.id() + "_") || !volume.alloc_ids().empty())
      continue;
    context.ui().warn(printable(
        std::format("The volume {0} stays on node {1}, since the file does not have it as its own. To delete it: {2} "
                    "container volume remove -namespace {3} -node-id {4} {0}",
                    volume.name(), node, context.program(), volume.space(), node_id)));
  }
}

io::Task<Result<>> delete_volumes(Context& context, std::string name, std::set<std::string> volumes, NodeNames nodes) {
  schema::HomeListReply homes;
  STEPPE_CO_TRY_VOID(co_await context.get_into(project_path(name) + "/homes", {}, &homes));
  for (const schema::Home& home : homes.homes()) {
    for (const schema::HomeCopy& copy : home.copies()) {
      if (copy.status() != "removed") nodes[copy.node_id()] = copy.node_name();
    }
  }

  // A node that is away must not keep the others' volumes.
  Result<> out;
  for (const auto& [id, node] : nodes) {
    http::Query query;
    query.add("node_id", id);
    for (const std::string& volume : volumes) {
      Result<> removed =
          co_await delete_unless_missing(context, "/v1/client/containers/volume/" + http::percent_encode(volume), query,
                                         std::format("the volume {} on node {}", volume, node));
      if (out.ok()) out = std::move(removed);
    }
  }
  co_return out;
}

// Only the file says which volumes are external.
Result<std::set<std::string>> volumes_of_project(const Context& context, const Flags& flags) {
  STEPPE_TRY(const compose::Project project, read_project(context, flags));
  ProjectFiles files;
  STEPPE_TRY(const compose::Translation translation, compose::translate(project, {}, files));
  return translation.volumes;
}

}  // namespace

io::Task<int> compose_down(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const bool with_volumes = flags.on("v") || flags.on("volumes");
  const Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return refuse_project(context, name.error());
  const Result<std::set<std::string>> volumes =
      with_volumes ? volumes_of_project(context, flags) : std::set<std::string>();
  if (!volumes.ok()) co_return refuse_project(context, volumes.error());

  const Result<std::optional<schema::Job>> job = co_await find_project_job(context, *name);
  if (!job.ok()) co_return fail(context, "looking for the project's job", job.error());
  Result<NodeNames> nodes = NodeNames();
  if (*job) {
    co_await warn_of_waiting_namespaces(context, **job);
    nodes = co_await stop_project(context, *name);
    if (!nodes.ok()) co_return fail(context, "stopping the project", nodes.error());
    const Result<> deleted = co_await delete_variables(context, *name);
    if (!deleted.ok()) co_return fail(context, "deleting the project's variables", deleted.error());
  }

  if (with_volumes) {
    const Result<> deleted = co_await delete_volumes(context, *name, *volumes, *nodes);
    if (!deleted.ok()) co_return fail(context, "deleting the project's volumes", deleted.error());
  }
  if (with_volumes && *job) {
    for (const auto& [id, node] : *nodes) co_await tell_left_volumes(context, **job, id, node);

    http::Query purge;
    purge.add("purge", "true");
    const Result<http::Response> purged = co_await context.request("DELETE", project_path(*name), std::move(purge));
    if (!purged.ok()) co_return fail(context, "purging the project's job", purged.error());
  }

  if (!*job) context.ui().line(std::format("The project {} does not run", printable(*name)));
  else
    context.ui().line(
        std::format("The project {} is down{}", printable(*name), with_volumes ? "" : ". Its volumes stay"));
  co_return 0;
}

}  // namespace steppe::cli
