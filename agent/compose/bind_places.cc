#include "agent/compose/bind_places.h"

#include <algorithm>
#include <format>

#include "agent/compose/long_forms.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::compose {
namespace {

using kernel::path_lies_in;
using BoundPaths = std::map<std::string, Bind>;  // by local path

constexpr size_t kMaxBoundPaths = 500;
// The volume's top has the records of its seeds, which no service may see.
constexpr std::string_view kFilesInVolume = "files";

void add_cache_names(const Node& owner, std::set<std::string>& names) {
  const Node* own = owner.find("x-steppe");
  const Node* caches = own == nullptr ? nullptr : own->find(job_settings::kCache.name());
  if (caches == nullptr) return;

  for (const Node& item : caches->is_list() ? std::span(caches->items) : std::span(caches, 1)) {
    for (std::string_view name : split(item.text, ',')) {
      name = trim(name);
      names.emplace(name.size() > 2 && name.ends_with('/') ? name.substr(0, name.size() - 1) : name);
    }
  }
}

// A folder of the system's logs that nobody writes to is there to be read from the host.
bool stays_on_node(const Translator& all, const Bind& bind) {
  return all.options.storage.host_paths == HostPaths::kNode || is_system_path(bind.name) ||
         (!bind.is_written && path_lies_in(bind.name, "/var/log"));
}

void add_bound_path(Translator& all, const Node& mount, const std::set<std::string>& caches, BoundPaths& paths) {
  const std::string source = mount.text_at("source"), mark = mount.text_at(kLocalMark);
  if (mount.text_at("type") != "bind" || source.empty()) return;

  const bool is_local = is_local_bind(all.project, mount);
  const bool is_at_home = mark.starts_with('~') && !path_lies_in(source, all.project.directory);
  const std::string relative = all.relative(source);
  const Bind first{is_at_home ? mark
                   : is_local ? relative
                              : source,
                   source, is_local && !is_at_home ? Bind::Kind::kTree : Bind::Kind::kFolder};
  Bind& bind = paths.try_emplace(source, first).first->second;

  const std::string read_only = lower(mount.text_at("read_only"));
  bind.is_written =
      bind.is_written || (read_only != "true" && read_only != "yes" && read_only != "y" && read_only != "on");
  if (!is_local) {
    all.out.has_host_paths = all.out.has_host_paths || !is_system_path(source) || model::is_time_zone_file(source) ||
                             model::is_daemon_socket(source) || source == "/dev/shm";
    return;
  }

  // Copies and backups take whole volumes, so a cache cannot be in the tree.
  const std::string own = own_volume_name(all.project.name, relative);
  const bool is_cache = bind.is_written && (caches.contains(relative) || caches.contains(mount.text_at("target")));
  if (all.options.storage.bind_volumes.contains(own) || (is_cache && !all.files.is_file(source))) {
    bind.kind = Bind::Kind::kOwnVolume;
    bind.place = {own};
  }
}

BoundPaths bound_paths(Translator& all) {
  const Node& services = *all.project.root.find("services");
  std::set<std::string> caches;
  add_cache_names(all.project.root, caches);
  for (const Node& service : services.items) add_cache_names(service, caches);

  BoundPaths paths;
  for (const Node& service : services.items) {
    const Node* mounts = service.find("volumes");
    for (size_t i = 0; mounts != nullptr && i < mounts->items.size(); ++i)
      add_bound_path(all, mounts->items[i], caches, paths);
    if (paths.size() <= kMaxBoundPaths) continue;

    all.report.refuse(service, std::format("a project can bind {} paths at most", kMaxBoundPaths));
    return {};
  }
  return paths;
}

void note_withheld_env(Translator& all, const BoundPaths& paths) {
  const std::string env_file = all.project.directory + "/.env";
  const auto holds_it = [&](const auto& entry) {
    return entry.second.kind == Bind::Kind::kTree && path_lies_in(env_file, entry.first);
  };
  const auto outer = std::ranges::find_if(paths, holds_it);
  if (outer == paths.end() || paths.contains(env_file) || all.options.is_pasted || !all.files.is_file(env_file)) return;

  all.report.note(
      *all.project.root.find("services"),
      std::format("{} is sent without .env. If a service reads that file, bind ./.env too", outer->second.name));
}

bool meets_writer(const BoundPaths& paths, const Bind& bind) {
  return std::ranges::any_of(paths, [&](const auto& entry) {
    const auto& [path, other] = entry;
    return other.is_written && other.kind == bind.kind &&
           (path_lies_in(path, bind.local_path) || path_lies_in(bind.local_path, path));
  });
}

// A reader must see what a writer writes.
bool is_versioned(const Translator& all, const Bind& bind) {
  if (bind.meets_writer) return false;

  const Files::Kind kind = all.files.kind(bind.local_path);
  return kind == Files::Kind::kFile || kind == Files::Kind::kFolder;
}

// "./data" is "files/data", and "../../data" is "above-2/data".
std::string path_in_tree(const std::string& relative) {
  size_t levels = 0;
  std::string below;
  for (const std::string_view part : split(relative, '/')) {
    if (part == "..") ++levels;
    else if (!part.empty() && part != ".") below += std::format("/{}", part);
  }
  return (levels == 0 ? std::string(kFilesInVolume) : std::format("above-{}", levels)) + below;
}

// The innermost of the `roots` has its data. Without one, it becomes a root.
VolumePath place_folder(const std::string& path, std::set<std::string>& roots) {
  std::string root = path;
  for (const std::string& known : roots) {
    if (path_lies_in(path, known)) root = known;
  }
  roots.insert(root);
  return {model::folder_volume(root), std::string(kFilesInVolume) + path.substr(root.size())};
}

// A folder that is bound now must show the older ones in it.
void add_inner_roots(const std::set<std::string>& roots, BoundPaths& paths) {
  for (const auto& [path, outer] : BoundPaths(paths)) {
    for (const std::string& root : roots) {
      if (outer.kind != Bind::Kind::kFolder || !path_lies_in(root, outer.name)) continue;

      const std::string local = path + root.substr(outer.name.size());
      paths.try_emplace(local,
                        Bind{.name = root, .local_path = local, .kind = outer.kind, .is_written = outer.is_written});
    }
  }
}

}  // namespace

bool is_local_bind(const Project& project, const Node& mount) {
  return mount.find(kLocalMark) != nullptr ||
         (project.directory != "/" && path_lies_in(mount.text_at("source"), project.directory));
}

bool is_system_path(std::string_view path) {
  constexpr std::string_view kTops = "/ /etc /etc/ssl /usr /usr/local /usr/share /var /var/lib /var/log";
  constexpr std::string_view kTrees =
      "/bin /boot /dev /lib /lib32 /lib64 /proc /run /sbin /sys /tmp/.X11-unix "
      "/etc/ca-certificates /etc/docker /etc/fstab /etc/group /etc/gshadow /etc/hostname /etc/hosts /etc/localtime "
      "/etc/machine-id /etc/mtab /etc/nsswitch.conf /etc/os-release /etc/pam.d /etc/passwd /etc/pki /etc/resolv.conf "
      "/etc/shadow /etc/ssh /etc/ssl/certs /etc/sudoers /etc/sudoers.d /etc/systemd /etc/timezone /etc/udev "
      "/usr/bin /usr/include /usr/lib /usr/lib64 /usr/libexec /usr/local/bin /usr/local/lib /usr/local/sbin /usr/sbin "
      "/usr/share/ca-certificates /usr/share/zoneinfo /usr/src "
      "/var/lib/containerd /var/lib/containers /var/lib/dbus /var/lib/docker /var/lib/kubelet /var/lock "
      "/var/log/auth.log /var/log/journal /var/log/syslog /var/run";
  return path.ends_with(".sock") || std::ranges::contains(split(kTops, ' '), path) ||
         std::ranges::any_of(split(kTrees, ' '), [&](std::string_view tree) { return path_lies_in(path, tree); });
}

std::string own_volume_name(std::string_view project, std::string_view path) {
  return std::format("{}_dir_{}", project, model::name_for_path(path));
}

void place_binds(Translator& all) {
  std::set<std::string> roots;
  for (const std::string& volume : all.options.storage.bind_volumes) {
    if (const auto root = model::folder_of_volume(volume); root && roots.size() < kMaxBoundPaths) roots.insert(*root);
  }

  BoundPaths bound = bound_paths(all);
  note_withheld_env(all, bound);
  BoundPaths kept;
  for (auto& [path, bind] : bound) {
    bind.meets_writer = meets_writer(bound, bind);
    if (bind.name.starts_with('/') ? !stays_on_node(all, bind) : !is_versioned(all, bind)) kept[path] = bind;
  }
  add_inner_roots(roots, kept);

  for (auto& [path, bind] : kept) {
    if (bind.kind == Bind::Kind::kTree) bind.place = {model::tree_volume(all.project.name), path_in_tree(bind.name)};
    if (bind.kind == Bind::Kind::kFolder) bind.place = place_folder(bind.name, roots);
    all.out.binds.push_back(std::move(bind));
  }
}

Bind* find_bind(Translator& all, const std::string& local_path) {
  const auto found = std::ranges::lower_bound(all.out.binds, local_path, {}, &Bind::local_path);
  return found != all.out.binds.end() && found->local_path == local_path ? &*found : nullptr;
}

std::span<const Bind> binds_below(const Translator& all, const Bind& outer) {
  const auto first_from = [&](char after) {
    return std::ranges::lower_bound(all.out.binds, outer.local_path + after, {}, &Bind::local_path);
  };
  return {first_from('/'), first_from('/' + 1)};
}

void record_binds(const Translator& all, HclBlock& meta) {
  const StorageOptions& storage = all.options.storage;
  if (all.out.has_host_paths || storage.host_paths != HostPaths::kUndecided)
    meta.set_text(job_settings::kHostPaths.key, storage.host_paths == HostPaths::kNode ? "node" : "namespace");

  std::set<std::string> volumes = storage.bind_volumes;
  for (const Bind& bind : all.out.binds) {
    if (bind.kind != Bind::Kind::kTree) volumes.insert(bind.place.volume);
  }
  if (!volumes.empty()) meta.set_text(job_settings::kBindVolumes.key, join({volumes.begin(), volumes.end()}, ", "));
}

}  // namespace steppe::compose
