#include "agent/client/volumes/host_volumes.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/volumes/host_tools.h"
#include "agent/client/volumes/mkdir_plugin.h"
#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "agent/volumes/access.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/offers.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

constexpr Duration kVolumeCheckPeriod = std::chrono::seconds(10);
constexpr Duration kFingerprintLimit = std::chrono::seconds(5), kPluginLimit = std::chrono::seconds(60);
constexpr size_t kLongestPluginFault = 1000;

// A key of the JSON object that a plugin has printed; unset when there is none.
schema::Value plugin_says(const std::string& out, const std::string& key) {
  schema::Value all;
  if (!schema::read_json(out, &all).ok() || !all.object().fields().contains(key)) return {};
  return all.object().fields().at(key);
}

std::vector<std::string> volume_environment(const schema::HostVolume& volume) {
  schema::Value parameters;
  auto& fields = *parameters.mutable_object()->mutable_fields();
  for (const auto& [key, value] : volume.parameters()) fields[key].set_text(value);
  return {"DHV_NAMESPACE=" + volume.namespace_(),
          "DHV_VOLUME_NAME=" + volume.name(),
          "DHV_VOLUME_ID=" + volume.id(),
          "DHV_NODE_ID=" + volume.node_id(),
          "DHV_NODE_POOL=" + volume.node_pool(),
          std::format("DHV_CAPACITY_MIN_BYTES={}", volume.requested_capacity_min_bytes()),
          std::format("DHV_CAPACITY_MAX_BYTES={}", volume.requested_capacity_max_bytes()),
          "DHV_PARAMETERS=" + schema::write_json(parameters),
          "DHV_CREATED_PATH=" + volume.host_path()};
}

}  // namespace

io::Task<Result<std::string>> HostVolumes::run_plugin(std::string plugin, std::string operation,
                                                      const schema::HostVolume* volume, std::stop_token stop) {
  ProgramRun run{.program = node_.settings.plugin_dir + "/" + plugin,
                 .arguments = {operation},
                 .limit = volume == nullptr ? kFingerprintLimit : kPluginLimit};
  if (volume != nullptr) {
    auto make = [directory = node_.settings.volumes_dir] { return private_directory(directory); };
    STEPPE_CO_TRY_VOID(co_await on_volume_disk(node_.loop, std::move(make), stop));
    run.environment = volume_environment(*volume);
  }
  run.environment.insert(run.environment.end(),
                         {"DHV_OPERATION=" + operation, "DHV_PLUGIN_DIR=" + node_.settings.plugin_dir,
                          "DHV_VOLUMES_DIR=" + node_.settings.volumes_dir});
  STEPPE_CO_TRY(const ProgramResult result, co_await run_program(node_.loop, std::move(run), stop));
  if (result.failure.empty()) co_return result.out;
  std::string why = plugin_says(result.out, "error").text();
  if (why.empty()) why = trim(result.err);
  why.erase(0, why.size() - std::min(why.size(), kLongestPluginFault));
  co_return Error(Code::kDenied,
                  std::format("plugin {}: {} failed with {}: {}", plugin, operation, result.failure, to_utf8(why)));
}

io::Task<void> HostVolumes::find_plugins(std::stop_token stop) {
  const Result<std::vector<std::string>> names = io::list_path(node_.settings.plugin_dir);
  if (!names.ok()) co_return;
  for (const std::string& name : *names) {
    const std::string path = node_.settings.plugin_dir + "/" + name;
    if (name == "mkdir" || io::kind_of_path(path) != io::PathKind::kFile || ::access(path.c_str(), X_OK) != 0) continue;
    const Result<std::string> out = co_await run_plugin(name, "fingerprint", nullptr, stop);
    const std::string version = out.ok() ? plugin_says(*out, "version").text() : "";
    if (!version.empty()) plugins_[name] = version;
    else
      node_.logger.warn("a host volume plugin is not used",
                        {{"plugin", name}, {"why", out.ok() ? "it printed no version" : out.error().message()}});
  }
  if (!plugins_.empty()) node_.client->refresh_node();
}

io::Task<Result<>> HostVolumes::provision(schema::HostVolume& volume, std::stop_token stop) {
  const std::string plugin = volume.plugin_id();
  if (plugin == "mkdir") {
    STEPPE_CO_TRY_VOID(co_await mkdir_create(node_.loop, node_.settings.volumes_dir, volume, stop));
  } else if (!plugin.empty()) {
    if (!plugins_.contains(plugin)) co_return Error(Code::kNotFound, "the node has no host volume plugin " + plugin);
    STEPPE_CO_TRY(const std::string out, co_await run_plugin(plugin, "create", &volume, stop));
    const std::string path = plugin_says(out, "path").text();
    if (!path.starts_with('/') || (!volume.host_path().empty() && path != volume.host_path())) {
      co_return Error(Code::kCorrupt, std::format(R"(plugin {}: expected {{"path": "{}", "bytes": N}} as its output)",
                                                  plugin, volume.host_path().empty() ? "/..." : volume.host_path()));
    }
    volume.set_host_path(path);
    volume.set_capacity_bytes(
        std::max<int64_t>(0, parse_int(schema::write_json(plugin_says(out, "bytes"))).value_or(0)));
  }
  STEPPE_CO_TRY_VOID(co_await node_.probes->open_directory(volume.host_path(), stop));
  co_return Result<>();
}

// A record has the key as the volume's name, so that an earlier release does not mistake one namesake for another.
io::Task<Result<>> HostVolumes::store(std::string key, schema::HostVolume volume) {
  volume.set_name(std::move(key));
  return io::run_blocking(node_.loop, [this, id = volume.id(), bytes = volume.SerializeAsString()] {
    return write_record(node_.settings.records_dir, id, bytes);
  });
}

io::Task<Result<>> HostVolumes::destroy(schema::HostVolume volume, std::stop_token stop) {
  if (volume.plugin_id() == "mkdir") {
    auto work = [directory = node_.settings.volumes_dir, id = volume.id()] { return mkdir_delete(directory, id); };
    STEPPE_CO_TRY_VOID(co_await on_volume_disk(node_.loop, std::move(work), stop));
  } else if (!volume.plugin_id().empty()) {
    STEPPE_CO_TRY_VOID(co_await run_plugin(volume.plugin_id(), "delete", &volume, stop));
  }
  co_return co_await io::run_blocking(node_.loop,
                                      [&] { return remove_record(node_.settings.records_dir, volume.id()); });
}

std::string HostVolumes::key_of(std::string_view space, const std::string& name) const {
  const std::string namesake = volumes::namesake_key(space, name);
  return entries_.contains(namesake) ? namesake : name;
}

Result<std::optional<schema::HostVolume>> HostVolumes::find(std::string_view space, const std::string& name) const {
  if (!loaded_) return Error(Code::kUnavailable, "the node is starting: try again");
  const auto known = entries_.find(key_of(space, name));
  const bool is_own = known != entries_.end() && (space.empty() || known->second.volume.namespace_() == space);
  return is_own ? std::optional(known->second.volume) : std::nullopt;
}

io::Task<Result<>> HostVolumes::create(schema::HostVolume& volume, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(Uuid::parse(volume.id()));
  if (!volume.plugin_id().empty()) STEPPE_CO_TRY_VOID(volumes::check_name("plugin_id", volume.plugin_id()));
  if (!loaded_) co_return Error(Code::kExhausted, "the node is starting: try again");
  STEPPE_CO_TRY(const auto turn, co_await turns_.take(volume.name(), deadline));
  std::string key = key_of(volume.namespace_(), volume.name());
  if (entries_.contains(key) && entries_.at(key).volume.namespace_() != volume.namespace_())
    key = volumes::namesake_key(volume.namespace_(), volume.name());
  const auto known = entries_.find(key);
  if ((known != entries_.end() && known->second.volume.id() != volume.id()) || node_.client->declared.contains(key) ||
      node_.client->declared.contains(volume.name()) || node_.settings.mounts.contains(volume.name()))
    co_return Error(Code::kExists, "the node has another volume of this name");
  if (known != entries_.end() && !volume.plugin_id().empty()) {
    volume.set_host_path(known->second.volume.host_path());
    volume.set_capacity_bytes(known->second.volume.capacity_bytes());
  }
  // By the servers' row too: this node may have lost its record of a volume that holds data.
  const bool fresh = known == entries_.end() && volume.create_index() == 0;
  Result<> made = co_await provision(volume, deadline.stop);
  if (made.ok()) made = co_await store(key, volume);
  if (!made.ok() && fresh) {
    const Result<> undone = co_await destroy(volume, deadline.stop);
    if (!undone.ok()) co_return Error(Code::kUncertain, made.error().message() + "; then " + undone.error().message());
    co_return Error(made.error().code() == Code::kInvalid ? Code::kInvalid : Code::kDenied, made.error().message());
  }
  if (!made.ok()) co_return made;
  Entry& entry = entries_[key];
  entry.volume = volume;
  entry.fault.clear();
  made_.set();
  node_.client->refresh_node();
  co_return Result<>();
}

io::Task<Result<>> HostVolumes::remove(schema::HostVolume volume, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(Uuid::parse(volume.id()));
  if (!volume.plugin_id().empty()) STEPPE_CO_TRY_VOID(volumes::check_name("plugin_id", volume.plugin_id()));
  if (!loaded_ || !node_.allocs_known) co_return Error(Code::kUnavailable, "the node is starting: try again");
  STEPPE_CO_TRY(const auto turn, co_await turns_.take(volume.name(), deadline));
  const auto known = entries_.find(key_of(volume.namespace_(), volume.name()));
  if (known == entries_.end() || known->second.volume.id() != volume.id())
    co_return co_await destroy(volume, deadline.stop);
  if (const auto others = users(known->second, ""); !others.empty())
    co_return Error(Code::kExists, std::format("allocation {} still uses the volume", others[0]->id().substr(0, 8)));
  known->second.fault = "it is being deleted";
  node_.client->refresh_node();
  Result<> destroyed = co_await destroy(known->second.volume, deadline.stop);
  if (!destroyed.ok()) {
    if (volume.state() != volumes::kForgotten) co_return destroyed;
    const auto forget = [&] { return remove_record(node_.settings.records_dir, volume.id()); };
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(node_.loop, forget));
  }

  entries_.erase(known);
  if (entries_.empty()) made_.reset();
  co_return destroyed;
}

io::Task<void> HostVolumes::check(std::string key, std::stop_token stop) {
  const auto turn = co_await turns_.take(volumes::name_in_key(key), {.stop = stop});
  if (!turn.ok() || !entries_.contains(key)) co_return;
  Entry& entry = entries_.at(key);
  schema::HostVolume volume = entry.volume;
  Result<> there;
  if (entry.fault.empty() || volume.plugin_id() == "mkdir") {
    const auto restore_and_open = [directory = node_.settings.volumes_dir, volume]() -> Result<kernel::Fd> {
      if (volume.plugin_id() == "mkdir") STEPPE_TRY_VOID(mkdir_restore(directory, volume));
      return kernel::open_host(volume.host_path(), O_PATH | O_DIRECTORY);
    };
    const Result<kernel::Fd> opened = co_await node_.probes->open(volume.host_path(), restore_and_open, stop);
    if (!opened.ok()) there = opened.error();
    // One that hangs stays offered: its tasks wait, and are not moved for that.
    if (!opened.ok() && opened.error().code() == Code::kUnavailable && entry.fault.empty()) co_return;
  } else {
    there = co_await provision(volume, stop);  // an external plugin restores by creating again
  }
  const std::string fault = there.ok() ? "" : there.error().message();
  if (stop.stop_requested() || fault == entry.fault) co_return;
  if (!there.ok()) node_.logger.error("a host volume is unavailable", {{"volume", key}, {"why", fault}});
  entry.fault = fault;
  node_.client->refresh_node();
}

io::Task<void> HostVolumes::run(io::Event& settled, std::stop_token stop) {
  const auto records =
      co_await io::run_blocking(node_.loop, [this] { return read_records(node_.settings.records_dir); });
  if (!records.ok()) node_.logger.error("host volumes are not restored", {{"error", records.error()}});
  for (const std::string& bytes : records.value_or(std::vector<std::string>())) {
    schema::HostVolume volume;
    if (!volume.ParseFromString(bytes) || !Uuid::parse(volume.id()).ok()) {
      node_.logger.error("a host volume's record is damaged; `volume create -id` brings the volume back");
      continue;
    }

    const std::string key = volume.name();
    volume.set_name(volumes::name_in_key(key));
    entries_[key].volume = volume;
  }
  if (!entries_.empty()) made_.set();
  loaded_ = true;
  co_await find_plugins(stop);
  do {
    std::vector<std::string> names;
    names.reserve(entries_.size());
    for (const auto& [name, entry] : entries_) names.push_back(name);
    // The built-in ones first: they take a moment, and an external plugin may take its whole minute.
    std::ranges::stable_partition(names,
                                  [&](const auto& name) { return entries_.at(name).volume.plugin_id() == "mkdir"; });
    for (const std::string& name : names) co_await check(name, stop);
    settled.set();
    (void)co_await made_.wait({.stop = stop});
  } while ((co_await io::sleep_for(node_.loop, kVolumeCheckPeriod, stop)).ok());
}

void HostVolumes::describe(schema::Node& node) const {
  auto& offered = *node.mutable_host_volumes();
  for (auto at = offered.begin(); at != offered.end();)
    at = at->second.id().empty() ? std::next(at) : offered.erase(at);
  for (const auto& [key, entry] : entries_) {
    const std::string& name = entry.volume.name();
    const bool is_configured = offered.contains(name) && offered.at(name).id().empty();
    if (!entry.fault.empty() || offered.contains(key) || is_configured) continue;
    offered[key].set_name(name);
    offered[key].set_namespace_(entry.volume.namespace_());
    offered[key].set_id(entry.volume.id());
    offered[key].set_path(entry.volume.host_path());
  }
  // UPGRADE-FROM(0.3.0): its servers put two namespaces' volumes of one name only on a node with this.
  (*node.mutable_attributes())[volumes::kNamesakesAttribute] = "true";
  (*node.mutable_attributes())["plugins.host_volume.mkdir.version"] = "0.0.1";
  for (const auto& [name, version] : plugins_)
    (*node.mutable_attributes())[std::format("plugins.host_volume.{}.version", name)] = version;
}

std::vector<const schema::Allocation*> HostVolumes::users(const Entry& entry, std::string_view but) const {
  std::vector<const schema::Allocation*> out;
  for (const auto& [id, runner] : node_.client->allocs) {
    const schema::TaskGroup* group = id == but || runner->finished() ? nullptr : group_of(runner->alloc());
    if (group == nullptr || runner->alloc().namespace_() != entry.volume.namespace_() ||
        volumes::requests_for(*group, runner->alloc().name(), volumes::Type::kHost, entry.volume.name()).empty())
      continue;
    // An earlier agent may have given it to the allocation.
    const auto began = [&](const auto& task) {
      const auto spec = std::ranges::find(group->tasks(), task->name(), &schema::Task::name);
      return task->ever_started() && spec != group->tasks().end() &&
             std::ranges::any_of(spec->volume_mounts(), [&](const schema::VolumeMount& mount) {
               const auto block = group->volumes().find(mount.volume());
               return block != group->volumes().end() &&
                      volumes::source_of(block->second, runner->alloc().name()) == entry.volume.name();
             });
    };
    if (entry.holders.contains(id) || runner->recovering() || std::ranges::any_of(runner->tasks(), began))
      out.push_back(&runner->alloc());
  }
  return out;
}

io::Task<Result<std::optional<drivers::Mount>>> HostVolumes::acquire(const schema::Allocation& alloc,
                                                                     schema::VolumeRequest request,
                                                                     std::stop_token stop) {
  const std::string name = volumes::source_of(request, alloc.name());
  if (node_.client->declared.contains(name)) co_return std::optional<drivers::Mount>();
  if (!loaded_) co_return Error(Code::kUnavailable, "the node's volumes are not restored yet");
  const auto known = entries_.find(key_of(alloc.namespace_(), name));
  if (known == entries_.end() || known->second.volume.name() != name) co_return std::optional<drivers::Mount>();
  Entry& entry = known->second;
  if (entry.volume.namespace_() != alloc.namespace_()) co_return Error(Code::kInvalid, "it is in another namespace");
  if (!entry.fault.empty()) co_return Error(Code::kUnavailable, entry.fault);
  const std::optional<volumes::Use> use = volumes::use_of(request, entry.volume.requested_capabilities());
  if (!use) co_return Error(Code::kInvalid, "it has no capability that fits the volume block");
  if (volumes::is_exclusive(entry.volume)) {
    for (const schema::Allocation* other : users(entry, alloc.id())) {
      if (volumes::clashes_with_group(*use, entry.volume, *group_of(*other), other->name()))
        co_return Error(Code::kUnavailable,
                        std::format("allocation {} is its single writer", other->id().substr(0, 8)));
    }
  }
  std::erase_if(entry.holders, [&](const std::string& id) { return !node_.runs(id); });
  entry.holders.insert(alloc.id());
  drivers::Mount mount{.read_only = !use->writes, .adopt = mkdir_lets_adopt(entry.volume)};
  auto opened = co_await node_.probes->open_directory(entry.volume.host_path(), std::move(stop));
  if (!opened.ok()) co_return Error(Code::kUnavailable, opened.error().message());
  mount.source = *std::move(opened);
  co_return std::optional(std::move(mount));
}

}  // namespace steppe::client
