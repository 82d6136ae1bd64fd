#include "agent/cli/container/commands.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/shared_flags.h"
#include "agent/schema/containers.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr Spec kNodeId{"node-id", kText, "the node (default: the agent's own)"};
constexpr Spec kNode{"node", kText, "the same as -node-id"};
constexpr size_t kShortDigest = 19;  // "sha256:" and twelve digits

std::string path_of(std::string_view rest) { return std::format("/v1/client/containers/{}", rest); }

io::Task<Result<http::Query>> node_query(Context& context, const Flags& flags) {
  const char* flag = flags.given("node") ? "node" : "node-id";
  io::Task<Result<std::string>> lookup = flags.given(flag) ? find_node(context, flags.text(flag)) : own_node(context);
  STEPPE_CO_TRY(std::string id, co_await std::move(lookup));

  http::Query query;
  query.add("node_id", std::move(id));
  co_return query;
}

io::Task<Result<>> get_from_node(Context& context, const Flags& flags, std::string_view what,
                                 google::protobuf::Message& reply) {
  STEPPE_CO_TRY(http::Query query, co_await node_query(context, flags));
  co_return co_await context.get_into(path_of(what), std::move(query), &reply);
}

io::Task<Result<>> put_to_node(Context& context, const Flags& flags, std::string_view what,
                               const google::protobuf::Message& request, google::protobuf::Message& reply) {
  STEPPE_CO_TRY(http::Query query, co_await node_query(context, flags));
  co_return co_await context.put_into(path_of(what), std::move(query), request, &reply);
}

io::Task<int> list_images(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ContainerImagesReply reply;
  const Result<> got = co_await get_from_node(context, flags, "images", reply);
  if (!got.ok()) co_return fail(context, "listing container images", got.error());
  if (flags.on("json")) co_return print_json(context, reply);

  const bool verbose = flags.on("verbose");
  std::vector<Row> rows{{"Image", "Digest", "Namespace", "Download Size", "Tasks", "Last Used"}};
  for (const schema::ContainerImage& image : reply.images()) {
    rows.push_back({image.name().substr(0, image.name().find('@')),
                    verbose ? image.digest() : image.digest().substr(0, kShortDigest),
                    image.space().empty() ? "*" : image.space(), size_text(image.download_bytes()),
                    std::to_string(image.tasks()),
                    image.tasks() > 0 ? "now" : age(image.last_used(), context.now_ns(), verbose)});
  }
  context.ui().line(reply.images().empty() ? "No container images" : table(rows));
  co_return 0;
}

io::Task<int> pull_images(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes at least one argument: <image>");

  for (const std::string& image : flags.words()) {
    schema::ContainerPullRequest request;
    request.set_image(image);
    schema::ContainerImageReply reply;
    const Result<> pulled = co_await put_to_node(context, flags, "images/pull", request, reply);
    if (!pulled.ok()) co_return fail(context, "pulling " + image, pulled.error());

    context.ui().line(printable(std::format("Pulled {}: {}", reply.image().name(), reply.image().digest())));
  }
  co_return 0;
}

io::Task<int> prune_images(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<Duration> unused_for = parse_duration(flags.text("unused-for", "0"));
  if (!unused_for.ok()) co_return fail(context, "parsing -unused-for", unused_for.error());

  schema::ContainerPruneRequest request;
  request.set_unused_for(unused_for->count());
  schema::ContainerPruneReply reply;
  const Result<> pruned = co_await put_to_node(context, flags, "images/prune", request, reply);
  if (!pruned.ok()) co_return fail(context, "pruning container images", pruned.error());

  for (const std::string& name : reply.removed()) context.ui().line("Removed " + printable(name));
  if (reply.removed().empty()) context.ui().line("No unused container images");
  co_return 0;
}

io::Task<int> list_volumes(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  schema::ContainerVolumesReply reply;
  const Result<> got = co_await get_from_node(context, flags, "volumes", reply);
  if (!got.ok()) co_return fail(context, "listing named volumes", got.error());
  if (flags.on("json")) co_return print_json(context, reply);

  std::vector<Row> rows{{"Name", "Namespace", "Allocations", "Path"}};
  for (const schema::ContainerVolume& volume : reply.volumes()) {
    std::vector<std::string> users;
    for (const std::string& id : volume.alloc_ids()) users.push_back(short_id(id, flags.on("verbose")));
    rows.push_back({volume.name(), volume.space(), join(users, ","), volume.path()});
  }
  const std::string named = flags.text(flags.given("node") ? "node" : "node-id");
  const std::string node = named.empty() ? "the agent's own node; -node asks another" : "node " + printable(named);
  context.ui().line(reply.volumes().empty() ? "No named volumes on " + node : table(rows));
  if (named.empty() && !reply.volumes().empty()) context.ui().warn("These are the named volumes on " + node);
  co_return 0;
}

// Fails for the first of the named volumes that is missing or in use.
io::Task<Result<>> check_removable(Context& context, const Flags& flags, http::Query query) {
  schema::ContainerVolumesReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into(path_of("volumes"), std::move(query), &reply));
  const std::string space = context.options().space.empty() ? "default" : context.options().space;

  for (const std::string& name : flags.words()) {
    const auto is_it = [&](const auto& volume) { return volume.name() == name && volume.space() == space; };
    const auto volume = std::ranges::find_if(reply.volumes(), is_it);
    if (volume == reply.volumes().end())
      co_return Error(Code::kNotFound, std::format(R"(volume "{}" of namespace "{}" not found)", name, space));
    if (!volume->alloc_ids().empty())
      co_return Error(Code::kInvalid,
                      std::format(R"(volume "{}" is in use by allocation {:.8})", name, volume->alloc_ids(0)));
  }
  co_return Result<>();
}

io::Task<int> remove_volumes(Context& context, const Flags& flags) {
  if (flags.words().empty()) co_return misused(context, "This command takes at least one argument: <name>");
  const Result<http::Query> query = co_await node_query(context, flags);
  if (!query.ok()) co_return fail(context, "looking up node", query.error());

  if (flags.words().size() > 1) {
    const Result<> removable = co_await check_removable(context, flags, *query);
    if (!removable.ok()) co_return fail(context, "removing volumes", removable.error().wrap("none was removed"));
  }

  for (const std::string& name : flags.words()) {
    const auto removed = co_await context.request("DELETE", path_of("volume/" + http::percent_encode(name)), *query);
    if (!removed.ok()) co_return fail(context, "removing volume " + name, removed.error());
    context.ui().line("Removed " + name);
  }
  co_return 0;
}

}  // namespace

void add_container_commands(std::vector<Command>& all) {
  const std::vector<Spec> listing{kNodeId, kNode, kVerbose, kJson, kTemplate};
  const Spec unused_for{"unused-for", kText, "only those that no task has used for so long, such as 24h"};

  add_rows(
      all,
      {
          {"container", "", "a node's container images and named volumes"},
          {"container image", "", "the images of docker and podman tasks"},
          {"container image list", "", "list a node's container images", listing, list_images},
          {"container image prune", "", "remove those that no task uses", {kNodeId, kNode, unused_for}, prune_images},
          {"container image pull", "<image>...", "pull images before a job needs them", {kNodeId, kNode}, pull_images},
          {"container volume", "", "the named volumes of docker and podman tasks"},
          {"container volume list", "", "list a node's named volumes", listing, list_volumes},
          {"container volume remove",
           "<name>...",
           "remove unused volumes and their data",
           {kNodeId, kNode},
           remove_volumes},
      });
}

}  // namespace steppe::cli
