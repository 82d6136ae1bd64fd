// Lists and removes the named volumes of a node's containers, which are DATA_ROOT/volumes/NAMESPACE/NAME.
// Tells the usage of those and of its host volumes.
#include <filesystem>
#include <format>

#include "agent/client/container_tools/container_tools.h"
#include "agent/client/context/task_group.h"
#include "agent/endpoint/data_rights.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/volumes/access.h"
#include "agent/volumes/offers.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using endpoint::Call;
using endpoint::Outcome;
using kernel::Beneath;

struct Use {
  std::string alloc_id, space;
  std::string pattern;  // of the volume's name
};

// A bind or a host volume may lead into a named volume.
void add_path_use(const std::string& root, const std::string& alloc_id, const std::string& path,
                  std::vector<Use>& uses) {
  const std::string normal = std::filesystem::path(path).lexically_normal();
  if (!normal.starts_with(root)) return;

  const auto parts = split(std::string_view(normal).substr(root.size()), '/');
  if (parts.size() >= 2) uses.push_back({alloc_id, std::string(parts[0]), std::string(parts[1])});
}

bool asks_for_host_volume(const schema::Allocation& alloc, const schema::Node& node,
                          const schema::ClientHostVolumeConfig& volume) {
  const schema::TaskGroup* group = group_of(alloc);
  return group != nullptr && std::ranges::any_of(group->volumes(), [&](const auto& entry) {
           return entry.second.type() != "csi" &&
                  volumes::find_own_offer(node, alloc.namespace_(), volumes::source_of(entry.second, alloc.name())) ==
                      &volume;
         });
}

// A task whose configuration still waits for a variable may mean any volume of its namespace.
void add_uses(const std::string& root, const TaskInput& input, std::vector<Use>& uses) {
  if (!input.is_container()) return;

  const auto add = [&](const std::string& name) {
    uses.push_back({input.alloc->id(), input.alloc->namespace_(), name});
  };
  for (const auto& [path, name] : input.hook_env.image_volumes) add(name);

  const auto config = drivers::ContainerConfig::parse(input.env().config(*input.task), input.task->driver());
  if (!config.ok()) return add("*");

  for (const drivers::ContainerMount& mount : config->mounts) {
    if (mount.type == drivers::ContainerMount::Type::kVolume) add(mount.source.contains("${") ? "*" : mount.source);
    else add_path_use(root, input.alloc->id(), mount.source, uses);
  }
}

std::vector<Use> all_uses(const ContainerTools& tools) {
  const std::string root = tools.host.data_root() + "/volumes/";
  std::vector<Use> uses;
  for (const auto& [session, input] : tools.stand_ins) add_uses(root, input, uses);
  for (const auto& [id, alloc] : tools.client.allocs()) {
    if (alloc->finished()) continue;
    for (const auto& task : alloc->tasks()) add_uses(root, task->input(), uses);
    for (const auto& [name, volume] : tools.client.context().node->host_volumes()) {
      if (asks_for_host_volume(alloc->alloc(), *tools.client.context().node, volume))
        add_path_use(root, id, volume.path(), uses);
    }
  }
  return uses;
}

std::set<std::string> users_of(const std::vector<Use>& uses, const std::string& space, const std::string& name) {
  std::set<std::string> out;
  for (const Use& use : uses) {
    if (use.space == space && glob_match(use.pattern, name)) out.insert(use.alloc_id);
  }
  return out;
}

Result<std::vector<schema::ContainerVolume>> read_volumes(const std::string& path) {
  std::vector<schema::ContainerVolume> out;
  const Result<Beneath> root = Beneath::at(path);
  if (!root.ok() && root.error().code() == Code::kNotFound) return out;
  if (!root.ok()) return root.error();

  STEPPE_TRY(const auto spaces, root->list(""));
  for (const kernel::DirectoryEntry& space : spaces) {
    if (space.type != kernel::FileType::kDirectory) continue;

    STEPPE_TRY(const auto names, root->list(space.name));
    for (const kernel::DirectoryEntry& name : names) {
      schema::ContainerVolume& volume = out.emplace_back();
      volume.set_name(name.name);
      volume.set_space(space.name);
      volume.set_path(std::format("{}/{}/{}", path, space.name, name.name));
    }
  }
  return out;
}

io::Task<Outcome<>> list_volumes(ContainerTools& tools, const schema::ContainerListRequest&, const Call& call,
                                 schema::ContainerVolumesReply& reply) {
  const auto read = [&] { return read_volumes(tools.host.data_root() + "/volumes"); };
  STEPPE_CO_TRY(auto volumes, co_await io::run_blocking(tools.client.loop(), read));
  STEPPE_CO_TRY_VOID(tools.require_settled());

  const std::vector<Use> uses = all_uses(tools);
  for (schema::ContainerVolume& volume : volumes) {
    const endpoint::DataPiece piece{endpoint::DataKind::kNamedVolume, volume.space(), volume.name()};
    if (!endpoint::data_lacks(call.identity(), endpoint::DataUse::kList, piece).empty()) continue;
    for (const std::string& id : users_of(uses, volume.space(), volume.name())) volume.add_alloc_ids(id);
    *reply.add_volumes() = std::move(volume);
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> volume_usage(ContainerTools& tools, const schema::ContainerListRequest& request, const Call& call,
                                 schema::VolumeUsageReply& reply) {
  schema::ContainerVolumesReply named;
  STEPPE_CO_TRY_VOID(co_await list_volumes(tools, request, call, named));

  const auto add = [&](const std::string& name, const std::string& path, const auto& is_user) {
    schema::VolumeUsage* out = reply.add_volumes();
    out->set_name(name);
    out->set_path(path);
    for (const auto& [id, runner] : tools.client.allocs()) {
      const schema::Allocation& alloc = runner->alloc();
      const bool visible = call.identity().allows(endpoint::Capability::kReadJob, alloc.namespace_());
      if (visible && !runner->finished() && is_user(alloc)) (*out->mutable_users())[id] = alloc.name();
    }
    return out;
  };
  for (const auto& [name, volume] : tools.client.context().node->host_volumes())
    add(name, volume.path(),
        [&](const auto& alloc) { return asks_for_host_volume(alloc, *tools.client.context().node, volume); });
  for (const schema::ContainerVolume& volume : named.volumes()) {
    const auto is_user = [&](const auto& alloc) { return std::ranges::contains(volume.alloc_ids(), alloc.id()); };
    add(volume.name(), volume.path(), is_user)->set_namespace_(volume.space());
  }

  for (schema::VolumeUsage& volume : *reply.mutable_volumes()) {
    const auto usage = co_await tools.volume_sizes->of(volume.path(), call.deadline().stop);
    if (usage.ok()) {
      volume.set_used_bytes(usage->disk.count);
      volume.set_partial(!usage->complete);
    } else {
      volume.set_error(usage.error().message());
    }
  }
  co_return Outcome<>();
}

Outcome<> require_unused(const ContainerTools& tools, const std::string& space, const std::string& name) {
  STEPPE_TRY_VOID(tools.require_settled());

  const std::set<std::string> users = users_of(all_uses(tools), space, name);
  if (users.empty()) return {};
  return endpoint::Failure(
      409, Code::kExists,
      std::format("volume \"{}\" is in use by allocation {}: stop its job first", name, *users.begin()));
}

// The volume is renamed first, so that no task ever starts on half of it. What a crash leaves is listed under that name.
io::Task<Outcome<>> remove_volume(ContainerTools& tools, const schema::ContainerVolumeRemoveRequest& request,
                                  const Call& call, schema::GenericReply&) {
  const std::string& name = request.name();
  STEPPE_CO_TRY(const std::string space, namespace_of(request.write().namespace_(), call));
  const endpoint::DataPiece piece{endpoint::DataKind::kNamedVolume, space, name};
  STEPPE_CO_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kDelete, piece));
  if (name.empty() || name.starts_with('.') || name.contains('/') || name.contains('\0'))
    co_return endpoint::bad_request(std::format("\"{}\" is not the name of a volume", name));
  STEPPE_CO_TRY_VOID(require_unused(tools, space, name));

  io::Loop& loop = tools.client.loop();
  const std::string doomed = "removed-" + tools.new_holder();
  const Result<Beneath> parent = co_await io::run_blocking(loop, [&]() -> Result<Beneath> {
    STEPPE_TRY(Beneath found, Beneath::at(tools.host.data_root() + "/volumes/" + space));
    STEPPE_TRY_VOID(found.move(name, found, doomed));
    return found;
  });
  if (!parent.ok() && parent.error().code() == Code::kNotFound) {
    co_await tools.client.note_removed_volume(space, name);  // Its directory may have vanished.
    co_return endpoint::not_found(std::format("volume \"{}\" of namespace \"{}\"", name, space));
  }
  if (!parent.ok()) co_return parent.error();

  // A task may have mounted it just before the rename.
  const Outcome<> unused = require_unused(tools, space, name);
  const auto finish = [&] { return unused.ok() ? parent->remove_tree(doomed) : parent->move(doomed, *parent, name); };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop, finish));
  if (unused.ok()) co_await tools.client.note_removed_volume(space, name);
  co_return unused;
}

}  // namespace

void serve_volumes(endpoint::Dispatcher& dispatcher, ContainerTools& tools) {
  io::Loop& loop = tools.client.loop();
  dispatcher.add<endpoint::Method::kClientVolumeUsage>(loop, std::bind_front(volume_usage, std::ref(tools)));
  dispatcher.add<endpoint::Method::kContainersVolumes>(loop, std::bind_front(list_volumes, std::ref(tools)));
  dispatcher.add<endpoint::Method::kClientContainersVolumes>(loop, std::bind_front(list_volumes, std::ref(tools)));
  dispatcher.add<endpoint::Method::kContainersRemoveVolume>(loop, std::bind_front(remove_volume, std::ref(tools)));
}

}  // namespace steppe::client
