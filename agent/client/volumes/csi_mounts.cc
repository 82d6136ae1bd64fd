#include "agent/client/volumes/csi_mounts.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/volumes/host_tools.h"
#include "agent/volumes/access.h"
#include "agent/volumes/csi_messages.h"
#include "agent/volumes/rows.h"

namespace steppe::client {
namespace {

using schema::CSIMountRecord;

constexpr Duration kSweepPeriod = std::chrono::seconds(5), kClaimLimit = std::chrono::minutes(3);

std::string record_name(std::string_view alloc_id, std::string_view volume) {
  return std::format("{}.{}", alloc_id, volume);
}
std::string staging_path(const CSIMountRecord& r) {
  return std::format("staging/{}/{}/{}", r.namespace_(), r.volume_id(), r.usage());
}
std::string target_path(const CSIMountRecord& r) {
  return std::format("per-alloc/{}/{}/{}", r.alloc_id(), r.volume_id(), r.usage());
}

bool same_volume(const CSIMountRecord& a, const CSIMountRecord& b) {
  return a.namespace_() == b.namespace_() && a.volume_id() == b.volume_id();
}

// Up to the plugin's directory, as far as they are empty. Never recursive: a volume may be mounted there after all.
void remove_empty_parents(const std::string& directory, std::string path) {
  const auto tree = kernel::Beneath::at(directory);
  for (size_t slash = path.rfind('/'); tree.ok() && slash != std::string::npos; slash = path.rfind('/')) {
    if (const auto parent = tree->open_directory(path.substr(0, slash)); parent.ok())
      ::unlinkat(parent->get(), path.substr(slash + 1).c_str(), AT_REMOVEDIR);
    path.resize(slash);
  }
}

// What the servers or the controller refuse will be refused again. All else is waited out.
Error claim_failure(const Error& error) {
  const bool lasts = error.code() == Code::kInvalid || error.code() == Code::kNotFound ||
                     error.code() == Code::kDenied || error.code() == Code::kUnsupported;
  return lasts ? error : Error(Code::kUnavailable, error.message());
}

}  // namespace

io::Task<Result<kernel::Fd>> CsiMounts::open_mounted(const std::string& plugin, std::string path,
                                                     std::stop_token stop) {
  const std::string directory = node_.settings.csi_dir + "/mounts/" + plugin;
  const auto open = [directory, path]() -> Result<kernel::Fd> {
    STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
    STEPPE_TRY(kernel::Fd opened, tree.open(path, O_PATH));
    if (!is_mount_point(opened)) return {Code::kNotFound, "nothing is mounted there"};
    return opened;
  };

  Result<kernel::Fd> opened = co_await node_.probes->open(directory + "/" + path, open, std::move(stop));
  const bool unknown =
      !opened.ok() && (opened.error().code() == Code::kUnavailable || opened.error().code() == Code::kCancelled);
  co_return opened.ok() || unknown ? std::move(opened) : kernel::Fd();
}

// An allocation that the servers have given up may still run here. If its node was detached to stop its writes,
// attaching the volume for another would let it write again.
io::Task<Result<>> CsiMounts::clear_the_way(const CSIMountRecord& wanted, std::stop_token stop) {
  std::vector<CSIMountRecord> others;
  for (const auto& [name, entry] : entries_) {
    if (same_volume(entry.record, wanted) && entry.record.alloc_id() != wanted.alloc_id())
      others.push_back(entry.record);
  }
  for (const CSIMountRecord& other : others) {
    const bool runs = node_.runs(other.alloc_id());
    if (runs && node_.client->allocs.at(other.alloc_id())->desired_to_run()) continue;
    if (runs || !node_.allocs_known)
      co_return Error(Code::kUnavailable,
                      std::format("allocation {} is still stopping", other.alloc_id().substr(0, 8)));
    const Result<> undone = co_await undo(other, {.stop = stop});
    if (!undone.ok()) co_return Error(Code::kUnavailable, undone.error().message());
  }
  co_return Result<>();
}

io::Task<Result<>> CsiMounts::publish(Entry& entry, const schema::CSIClaimReply& claimed, CsiPlugins::Plugin plugin,
                                      std::stop_token stop) {
  const CSIMountRecord& record = entry.record;
  const std::string staging = staging_path(record), target = target_path(record);
  auto make_places = [directory = node_.settings.csi_dir, record, staging, target]() -> Result<> {
    STEPPE_TRY_VOID(write_record(directory + "/records", record_name(record.alloc_id(), record.volume_id()),
                                 record.SerializeAsString()));
    STEPPE_TRY(const auto tree, kernel::Beneath::at(directory + "/mounts/" + record.plugin_id()));
    if (record.staged() && !is_mount_point(tree, staging)) STEPPE_TRY_VOID(tree.make_directories(staging, 0700));
    return tree.make_directories(target.substr(0, target.rfind('/')), 0700);  // the plugin makes the target itself
  };
  STEPPE_CO_TRY_VOID(co_await on_volume_disk(node_.loop, std::move(make_places), stop));

  const schema::CSIVolume& volume = claimed.volume();
  const csi::VolumeCapability capability =
      volumes::csi_capability(claimed.claim().access_mode(), claimed.claim().attachment_mode(), volume.mount_options());
  const auto fill = [&](auto& request) {
    request.set_volume_id(record.external_id());
    if (record.staged()) request.set_staging_target_path(plugin.base + "/" + staging);
    *request.mutable_publish_context() = claimed.claim().publish_context();
    *request.mutable_volume_capability() = capability;
    *request.mutable_secrets() = volume.secrets();
    *request.mutable_volume_context() = volume.context();
  };
  csi::Empty unused;
  csi::NodeStage stage;
  fill(stage);
  if (record.staged())
    STEPPE_CO_TRY_VOID(co_await plugins_.call(plugin, "Node/NodeStageVolume", stage, unused, {.stop = stop}));
  csi::NodePublish publish;
  fill(publish);
  publish.set_target_path(plugin.base + "/" + target);
  publish.set_readonly(!entry.writes);
  STEPPE_CO_TRY_VOID(co_await plugins_.call(plugin, "Node/NodePublishVolume", publish, unused, {.stop = stop}));
  if (!volume.expand_on_nodes() || !entry.writes) co_return Result<>();
  csi::NodeExpand grow;
  grow.mutable_capacity_range()->set_required_bytes(volume.capacity());
  *grow.mutable_volume_capability() = capability;
  *grow.mutable_secrets() = volume.secrets();
  co_return co_await expand(record.volume_id(), record.alloc_id(), grow.SerializeAsString(), {.stop = stop});
}

io::Task<Result<drivers::Mount>> CsiMounts::mount(const schema::Allocation& alloc, std::string label,
                                                  std::stop_token stop) {
  if (!unreadable_.empty()) co_return Error(Code::kUnavailable, unreadable_);
  CSIMountRecord record;
  record.set_namespace_(alloc.namespace_());
  record.set_volume_id(volumes::source_of(group_of(alloc)->volumes().at(label), alloc.name()));
  record.set_alloc_id(alloc.id());
  STEPPE_CO_TRY_VOID(volumes::check_name("volume id", record.volume_id()));
  const std::string name = record_name(alloc.id(), record.volume_id());
  STEPPE_CO_TRY(const auto turn,
                co_await turns_.take(volumes::key_of({alloc.namespace_(), record.volume_id()}), {.stop = stop}));
  if (const auto known = entries_.find(name); known != entries_.end() && known->second.record.published()) {
    const CSIMountRecord& had = known->second.record;
    STEPPE_CO_TRY(kernel::Fd source, co_await open_mounted(had.plugin_id(), target_path(had), stop));
    if (source) co_return drivers::Mount{.source = std::move(source), .read_only = !known->second.writes};
  }
  STEPPE_CO_TRY_VOID(co_await clear_the_way(record, stop));
  schema::CSIClaimRequest request;
  request.set_alloc_id(alloc.id());
  request.set_volume(label);
  const auto claimed =
      co_await node_.call<endpoint::Method::kCSIVolumeClaim>(request, io::Deadline::in(node_.loop, kClaimLimit, stop));
  if (!claimed.ok()) co_return claim_failure(claimed.error());
  const schema::CSIClaim& claim = (*claimed)->claim();
  STEPPE_CO_TRY(const CsiPlugins::Plugin plugin, plugins_.find((*claimed)->volume().plugin_id(), volumes::kNodePlugin));
  record.set_plugin_id(plugin.id);
  record.set_external_id((*claimed)->volume().external_id());
  record.set_usage(std::format("{}-{}-{}", claim.writes() ? "rw" : "ro", claim.attachment_mode(), claim.access_mode()));
  record.set_staged(plugin.node && plugin.node->node_info().requires_node_stage_volume());
  Entry& entry = entries_[name] = {.record = record, .writes = claim.writes()};
  any_.set();
  STEPPE_CO_TRY_VOID(co_await publish(entry, **claimed, plugin, stop));
  STEPPE_CO_TRY(kernel::Fd source, co_await open_mounted(plugin.id, target_path(record), stop));
  if (!source) {
    co_return Error(Code::kIo,
                    std::format("CSI plugin {} says that it has published the volume, but nothing is mounted. "
                                "The task would write to the node's own disk",
                                plugin.id));
  }

  entry.record.set_published(true);
  auto note = [directory = node_.settings.csi_dir + "/records", name, bytes = entry.record.SerializeAsString()] {
    return write_record(directory, name, bytes);
  };
  STEPPE_CO_TRY_VOID(co_await io::run_blocking(node_.loop, std::move(note)));
  co_return drivers::Mount{.source = std::move(source), .read_only = !entry.writes};
}

io::Task<Result<>> CsiMounts::undo_path(const CsiPlugins::Plugin& plugin, std::string method,
                                        const CSIMountRecord& record, std::string path, io::Deadline deadline) {
  csi::NodeUndo request;
  request.set_volume_id(record.external_id());
  request.set_path(plugin.base + "/" + path);
  csi::Empty unused;
  Result<> done = co_await plugins_.call(plugin, "Node/" + method, request, unused, deadline);
  if (!done.ok() && done.error().code() != Code::kNotFound) co_return done;
  STEPPE_CO_TRY(const kernel::Fd left, co_await open_mounted(plugin.id, path, deadline.stop));
  if (left)
    co_return Error(Code::kIo, std::format("CSI plugin {}: the volume is still mounted after {}", plugin.id, method));
  remove_empty_parents(node_.settings.csi_dir + "/mounts/" + plugin.id, path);
  co_return Result<>();
}

io::Task<Result<>> CsiMounts::undo(CSIMountRecord record, io::Deadline deadline) {
  const std::string name = record_name(record.alloc_id(), record.volume_id());
  entries_.at(name).record.set_published(false);
  STEPPE_CO_TRY(const CsiPlugins::Plugin plugin, plugins_.find(record.plugin_id(), volumes::kNodePlugin));
  STEPPE_CO_TRY_VOID(co_await undo_path(plugin, "NodeUnpublishVolume", record, target_path(record), deadline));
  const auto shares_staging = [&](const auto& other) {
    return other.first != name && staging_path(other.second.record) == staging_path(record);
  };
  if (record.staged() && std::ranges::none_of(entries_, shares_staging))
    STEPPE_CO_TRY_VOID(co_await undo_path(plugin, "NodeUnstageVolume", record, staging_path(record), deadline));
  STEPPE_CO_TRY_VOID(
      co_await io::run_blocking(node_.loop, [&] { return remove_record(node_.settings.csi_dir + "/records", name); }));
  entries_.erase(name);
  if (entries_.empty()) any_.reset();
  co_return Result<>();
}

io::Task<Result<>> CsiMounts::unmount(std::string space, std::string volume, std::string alloc_id,
                                      io::Deadline deadline) {
  if (!unreadable_.empty()) co_return Error(Code::kUnavailable, unreadable_);
  if (!node_.allocs_known) co_return Error(Code::kUnavailable, "the node is starting");
  const Error runs(Code::kExists, "the allocation still runs there");
  if (node_.runs(alloc_id)) co_return runs;
  STEPPE_CO_TRY(const auto turn, co_await turns_.take(volumes::key_of({space, volume}), deadline));
  if (node_.runs(alloc_id)) co_return runs;
  const auto known = entries_.find(record_name(alloc_id, volume));
  if (known == entries_.end()) co_return Result<>();
  co_return co_await undo(known->second.record, deadline);
}

io::Task<Result<>> CsiMounts::expand(std::string volume, std::string alloc_id, std::string payload,
                                     io::Deadline deadline) {
  const auto known = entries_.find(record_name(alloc_id, volume));
  csi::NodeExpand request;
  if (known == entries_.end() || !request.ParseFromString(payload))
    co_return Error(Code::kNotFound, "the volume is not mounted for the allocation");
  const CSIMountRecord record = known->second.record;
  STEPPE_CO_TRY(const CsiPlugins::Plugin plugin, plugins_.find(record.plugin_id(), volumes::kNodePlugin));
  if (!plugin.node || !plugin.node->node_info().supports_expand()) co_return Result<>();
  request.set_volume_id(record.external_id());
  request.set_volume_path(plugin.base + "/" + target_path(record));
  if (record.staged()) request.set_staging_target_path(plugin.base + "/" + staging_path(record));
  csi::Empty unused;
  co_return co_await plugins_.call(plugin, "Node/NodeExpandVolume", request, unused, deadline);
}

io::Task<void> CsiMounts::run(std::stop_token stop) {
  const auto records =
      co_await io::run_blocking(node_.loop, [this] { return read_records(node_.settings.csi_dir + "/records"); });
  unreadable_ = records.ok() ? "" : records.error().message();
  for (const std::string& bytes : records.value_or(std::vector<std::string>())) {
    CSIMountRecord record;
    if (!record.ParseFromString(bytes) || record.usage().empty())
      unreadable_ =
          std::format("a file in {}/records is damaged: unmount its volume and remove it", node_.settings.csi_dir);
    else entries_[record_name(record.alloc_id(), record.volume_id())] = {record, record.usage().starts_with("rw-")};
  }
  if (!unreadable_.empty()) node_.logger.error("no CSI volume is mounted or unmounted", {{"why", unreadable_}});
  if (!entries_.empty()) any_.set();
  while ((co_await any_.wait({.stop = stop})).ok()) {
    if (!(co_await io::sleep_for(node_.loop, kSweepPeriod, stop)).ok()) co_return;
    std::vector<CSIMountRecord> ended;
    for (const auto& [name, entry] : entries_) {
      if (!node_.runs(entry.record.alloc_id())) ended.push_back(entry.record);
    }
    for (const CSIMountRecord& record : ended) {
      const Result<> done =
          co_await unmount(record.namespace_(), record.volume_id(), record.alloc_id(), {.stop = stop});
      if (!done.ok())
        node_.logger.debug("a CSI volume stays mounted", {{"volume", record.volume_id()}, {"why", done.error()}});
    }
  }
}

}  // namespace steppe::client
