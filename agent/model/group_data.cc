#include "agent/model/group_data.h"

#include <algorithm>
#include <array>
#include <format>
#include <set>

#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::model {
namespace {

using ConfigFields = google::protobuf::Map<std::string, schema::Value>;

constexpr const char* kTaskPath = "task path";

constexpr std::array kTransientTrees{"/dev",
                                     "/proc",
                                     "/sys",
                                     "/run",
                                     "/var/run",
                                     "/var/lock",
                                     "/tmp",
                                     "/var/tmp",
                                     "/var/log",
                                     "/var/cache",
                                     "/lib/modules",
                                     "/usr/lib",
                                     "/usr/bin",
                                     "/usr/share/zoneinfo",
                                     "/etc/ssl/certs",
                                     "/etc/localtime",
                                     "/etc/timezone",
                                     "/etc/hosts",
                                     "/etc/resolv.conf",
                                     "/etc/machine-id",
                                     "/etc/passwd",
                                     "/etc/group"};

// Some databases keep their files below /tmp by default, so only /tmp itself counts. Many images declare a VOLUME for
// their sockets.
bool is_transient_target(std::string_view target) {
  constexpr std::array kTrees{"/var/log", "/var/cache", "/run", "/var/run"};
  return target == "/tmp" || target == "/var/tmp" ||
         std::ranges::any_of(kTrees, [&](const char* tree) { return kernel::path_lies_in(target, tree); });
}

const schema::Value& config_field(const ConfigFields& fields, const char* key) {
  const auto found = fields.find(key);
  return found == fields.end() ? schema::Value::default_instance() : found->second;
}

// A job in JSON may have a single value where HCL gives a list.
std::vector<const schema::Value*> config_items(const schema::Value& value) {
  if (value.has_object() || value.has_text()) return {&value};

  std::vector<const schema::Value*> items;
  for (const schema::Value& item : value.list().items()) items.push_back(&item);
  return items;
}

const char* kind_of_bind(std::string_view source) {
  const bool unknown = source.starts_with("${") && !source.contains("_DIR}");
  return source.starts_with('/') || unknown ? kHostPath : kTaskPath;
}

// The driver's parser needs values that only a node can interpolate. This reads just what a mount is of.
std::vector<GroupData> written_mounts(const schema::Task& task) {
  std::vector<GroupData> mounts;
  if (!drivers::is_container_driver(task.driver())) return mounts;

  const bool named = config_field(task.config(), "volume_driver").text() == "local";
  for (const schema::Value* entry : config_items(config_field(task.config(), "volumes"))) {
    const std::vector<std::string_view> parts = split(entry->text(), ':');
    if (parts.size() < 2) continue;

    const bool read_only = parts.size() > 2 && std::ranges::contains(split(parts[2], ','), std::string_view("ro"));
    const char* kind = named && !parts[0].contains('/') ? kNamedVolume : kind_of_bind(parts[0]);
    mounts.push_back({kind, std::string(parts[0]), std::string(parts[1]), !read_only});
  }

  for (const char* key : {"mount", "mounts"}) {
    for (const schema::Value* entry : config_items(config_field(task.config(), key))) {
      const ConfigFields& fields = entry->object().fields();
      const std::string& type = config_field(fields, "type").text();
      const std::string& source = config_field(fields, "source").text();
      if (type == "tmpfs" || source.empty()) continue;

      const schema::Value& read_only = config_field(fields, "readonly");
      mounts.push_back({type == "bind" ? kind_of_bind(source) : kNamedVolume, source,
                        config_field(fields, "target").text(), !read_only.boolean() && read_only.text() != "true"});
    }
  }
  return mounts;
}

bool names_data(std::string_view pattern, const GroupData& data) {
  return glob_match(pattern, data.name) || glob_match(pattern, data.target);
}

template <class Owner>
bool marks_as_cache(const Owner& owner, const GroupData& data) {
  return std::ranges::any_of(job_settings::kCache.of(owner).list(),
                             [&](std::string_view pattern) { return names_data(pattern, data); });
}

template <class Owner>
void warn_of_unused_caches(const Owner& owner, const std::vector<GroupData>& mounted, std::set<std::string>& warnings) {
  for (const std::string_view pattern : job_settings::kCache.of(owner).list()) {
    // Only a node knows what an interpolated name stands for.
    const auto may_match = [&](const GroupData& data) {
      return names_data(pattern, data) || data.name.contains("${") || data.target.contains("${");
    };
    if (pattern == "*" || std::ranges::any_of(mounted, may_match)) continue;
    warnings.insert(std::format("meta {}: \"{}\" matches no volume or path that the job mounts there",
                                job_settings::kCache.key, pattern));
  }
}

std::set<std::string> cache_warnings(const schema::Job& job) {
  std::set<std::string> warnings;
  if (keeps_image_volumes(job)) return warnings;  // A pattern may be for a VOLUME of an image.

  std::vector<GroupData> of_job;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const std::vector<GroupData> mounted = group_data(group);
    warn_of_unused_caches(group, mounted, warnings);
    for (const schema::Task& task : group.tasks()) warn_of_unused_caches(task, mounted, warnings);
    of_job.insert(of_job.end(), mounted.begin(), mounted.end());
  }

  warn_of_unused_caches(job, of_job, warnings);
  return warnings;
}

// Docker would take such a source for a named volume, and nothing in the task makes a file of that name.
bool looks_like_volume_name(const schema::Task& task, const GroupData& mount) {
  constexpr std::array<std::string_view, 6> kOwnDirectories{"local", "secrets", "alloc", "tmp", ".", ".."};
  if (mount.kind != kTaskPath || !mount.writable || mount.name.find_first_of("/$") != std::string::npos) return false;
  if (std::ranges::contains(kOwnDirectories, mount.name)) return false;

  const auto makes_it = [&](const std::string& path) { return std::ranges::contains(split(path, '/'), mount.name); };
  return std::ranges::none_of(task.templates(), makes_it, &schema::Template::dest_path) &&
         std::ranges::none_of(task.artifacts(), makes_it, &schema::TaskArtifact::relative_dest);
}

}  // namespace

bool has_sticky_disk(const schema::TaskGroup& group) {
  return group.ephemeral_disk().sticky() || group.ephemeral_disk().migrate();
}

bool has_sticky_volume(const schema::TaskGroup& group) {
  return std::ranges::any_of(group.volumes(), [](const auto& entry) { return entry.second.sticky(); });
}

std::vector<GroupData> group_data(const schema::TaskGroup& group) {
  std::vector<GroupData> all;
  if (has_sticky_disk(group)) all.push_back({kStickyDisk});

  for (const schema::Task& task : group.tasks()) {
    for (GroupData& mount : written_mounts(task)) {
      if (mount.kind != kTaskPath) all.push_back(std::move(mount));
    }

    for (const schema::VolumeMount& mount : task.volume_mounts()) {
      const auto found = group.volumes().find(mount.volume());
      if (found == group.volumes().end() || found->second.type() == "csi") continue;

      const schema::VolumeRequest& block = found->second;
      all.push_back({.kind = kHostVolume,
                     .name = block.source(),
                     .target = mount.destination(),
                     .writable = !block.read_only() && !mount.read_only(),
                     .sticky = block.sticky(),
                     .per_alloc = block.per_alloc()});
    }
  }
  return all;
}

std::optional<GroupData> image_volume_data(const schema::Job& job, const schema::TaskGroup& group,
                                           const std::string& name) {
  if (!keeps_image_volumes(job)) return std::nullopt;

  for (const schema::Task& task : group.tasks()) {
    const ServiceOfProject owner{job.id(), task.name()};
    const std::optional<std::string> path = image_volume_path(owner, name);

    // A name does not give every path back, so a mount's target takes the same way.
    const auto covers_it = [&](const GroupData& mount) {
      return image_volume_path(owner, image_volume_name(owner, 0, mount.target)) == path;
    };
    if (path && std::ranges::none_of(written_mounts(task), covers_it)) return GroupData{kNamedVolume, name, *path};
  }
  return std::nullopt;
}

bool may_have_data(const schema::Job& job, const schema::TaskGroup& group) {
  return keeps_image_volumes(job) || !group_data(group).empty();
}

bool is_transient_path(std::string_view path) {
  return path == "/" ||
         std::ranges::any_of(kTransientTrees, [&](const char* tree) { return kernel::path_lies_in(path, tree); });
}

bool is_worth_keeping(const schema::Job& job, const schema::TaskGroup& group, const GroupData& data) {
  if (data.sticky || data.kind == kStickyDisk) return true;
  if (data.kind == kHostPath && is_transient_path(data.name)) return false;
  if (is_transient_target(data.target) && image_volume_data(job, group, data.name)) return false;

  return !marks_as_cache(job, data) && !marks_as_cache(group, data) &&
         std::ranges::none_of(group.tasks(), [&](const schema::Task& task) { return marks_as_cache(task, data); });
}

bool is_lasting(const schema::Job& job, const schema::TaskGroup& group, const GroupData& data) {
  if (!is_worth_keeping(job, group, data)) return false;
  return instance_count(job) == 1 || (!is_tree_of(job, data.name) && !image_volume_data(job, group, data.name));
}

bool writes_lasting_files(const schema::Job& job, const schema::TaskGroup& group) {
  return std::ranges::any_of(group_data(group), [&](const GroupData& data) {
    return data.writable && data.kind != kStickyDisk && is_lasting(job, group, data);
  });
}

std::vector<std::string> data_warnings(const schema::Job& job) {
  std::set<std::string> warnings = cache_warnings(job);
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const GroupData& mount : written_mounts(task)) {
        if (!looks_like_volume_name(task, mount)) continue;
        warnings.insert(std::format(
            "task \"{0}\": \"{1}:{2}\" is a directory of the allocation, and is empty after each update. For a named "
            "volume, write mount {{ source = \"{1}\" target = \"{2}\" }}, or set volume_driver = \"local\"",
            task.name(), mount.name, mount.target));
      }
    }

    if (job.type() != "service" || group.update().canary() <= 0) continue;
    for (const GroupData& data : group_data(group)) {
      if (!data.writable || data.kind == kStickyDisk || !is_lasting(job, group, data)) continue;
      warnings.insert(std::format(
          "group \"{}\": a canary runs beside the old version, and both can write to {} {}. Remove `canary` unless the "
          "program allows that",
          group.name(), data.kind, data.name));
    }
  }
  return {warnings.begin(), warnings.end()};
}

bool has_held_disk(const schema::Allocation& alloc) {
  const auto says_no = [](const schema::TaskEvent& event) { return event.details().contains(kDiskNotTaken); };
  const auto task_says_no = [&](const auto& entry) { return std::ranges::any_of(entry.second.events(), says_no); };
  return !alloc.task_states().empty() && std::ranges::none_of(alloc.task_states(), task_says_no);
}

}  // namespace steppe::model
