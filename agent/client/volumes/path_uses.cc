#include "agent/client/volumes/path_uses.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/volumes/access.h"
#include "agent/volumes/offers.h"
#include "drivers/api/container_config.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::client {
namespace {

using RealPaths = std::map<std::string, std::string>;

std::string normal_host_path(const std::filesystem::path& path) { return (path / "").lexically_normal().parent_path(); }

// (blocks)
Result<RealPaths> follow_links(const std::vector<std::string>& paths) {
  RealPaths real;
  for (const std::string& path : paths) {
    std::error_code failed;
    const std::filesystem::path found = std::filesystem::weakly_canonical(path, failed);
    if (!failed) real[path] = normal_host_path(found);
  }
  return real;
}

}  // namespace

bool PathUse::touches(std::string_view volume, Reach reach) const {
  if (volume == "/" || kernel::path_lies_in(path, volume)) return true;
  return reach == Reach::kAlsoAbove && writes && (path == "/" || kernel::path_lies_in(volume, path));
}

// A task whose configuration does not parse yet has not started, and is checked when it does.
void PathUses::add_container_mounts(const TaskInput& input, std::vector<PathUse>& uses) const {
  for (const auto& [path, name] : input.hook_env.image_volumes)
    uses.push_back({std::format("{}/{}/{}", node_.settings.named_dir, input.alloc->namespace_(), name), true});

  const auto parsed = drivers::ContainerConfig::parse(input.env().config(*input.task), input.task->driver());
  if (!input.container && !parsed.ok()) return;

  for (const drivers::ContainerMount& mount : input.container ? input.container->config->mounts : parsed->mounts) {
    const std::string& source = mount.options.contains("device") ? mount.options.at("device") : mount.source;
    if (source.starts_with('/')) {
      uses.push_back({node_.settings.host_path_root + source, !mount.read_only});
    } else if (mount.type == drivers::ContainerMount::Type::kVolume && !source.empty() && mount.options.empty()) {
      uses.push_back(
          {std::format("{}/{}/{}", node_.settings.named_dir, input.alloc->namespace_(), source), !mount.read_only});
    }
  }
}

std::vector<PathUse> PathUses::uses_of(const AllocRunner& runner) const {
  const schema::TaskGroup* group = runner.finished() ? nullptr : group_of(runner.alloc());
  if (group == nullptr) return {};

  std::vector<PathUse> uses;
  for (const auto& [label, request] : group->volumes()) {
    const auto* volume = volumes::find_own_offer(*node_.client->context.node, runner.alloc().namespace_(),
                                                 volumes::source_of(request, runner.alloc().name()));
    if (request.type() != "csi" && volume != nullptr) uses.push_back({volume->path(), !request.read_only()});
  }

  for (const auto& task : runner.tasks()) {
    if (const TaskInput input = task->input(); input.is_container()) add_container_mounts(input, uses);
  }
  return uses;
}

// While a share hangs, the links that were found before still count.
io::Task<void> PathUses::resolve_links(std::vector<std::string> volumes, std::stop_token stop) {
  if (guard_.stuck()) co_return;
  for (const auto& [id, runner] : node_.client->allocs) {
    for (PathUse& use : uses_of(*runner)) volumes.push_back(std::move(use.path));
  }

  const Result<RealPaths> found =
      co_await guard_.run(std::bind_front(follow_links, std::move(volumes)),
                          io::Deadline::in(node_.loop, MountProbes::kAnswerLimit, std::move(stop)));
  if (!found.ok()) co_return;

  for (const auto& [path, real] : *found) {
    if (path == real) links_.erase(path);
    else links_[path] = real;
  }
}

std::string PathUses::real_path(const std::string& path) const {
  const auto link = links_.find(path);
  return link == links_.end() ? normal_host_path(path) : link->second;
}

bool PathUses::overlap(const std::string& a, const std::string& b) const {
  return PathUse{real_path(a)}.touches(real_path(b), PathUse::Reach::kAlsoAbove);
}

bool PathUses::uses(const std::string& alloc_id, const std::string& volume, PathUse::Reach reach) const {
  const auto runner = node_.client->allocs.find(alloc_id);
  if (runner == node_.client->allocs.end()) return false;

  return std::ranges::any_of(uses_of(*runner->second), [&](const PathUse& use) {
    return PathUse{real_path(use.path), use.writes}.touches(real_path(volume), reach);
  });
}

Result<std::vector<std::string>> PathUses::users_of(const std::string& volume, PathUse::Reach reach) const {
  const auto recovering = [](const auto& entry) { return entry.second->recovering(); };
  if (!node_.allocs_known || std::ranges::any_of(node_.client->allocs, recovering))
    return Error(Code::kUnavailable, "the node is starting: try again");

  std::vector<std::string> ids;
  for (const auto& [id, runner] : node_.client->allocs) {
    if (uses(id, volume, reach)) ids.push_back(id);
  }
  return ids;
}

Result<> PathUses::check_unused(const std::string& volume, PathUse::Reach reach) const {
  STEPPE_TRY(const std::vector<std::string> users, users_of(volume, reach));
  if (users.empty()) return {};
  return {Code::kExists, std::format("allocation {} uses the volume: stop its job first", users[0].substr(0, 8))};
}

}  // namespace steppe::client
