// An allocation may take more of the disk than its job says while that harms nobody. When the disk runs short, the node
// takes no new work. What has ended is removed first, then, one at a time, the allocation that is furthest over.
#include <algorithm>
#include <format>
#include <set>

#include "agent/client/client.h"
#include "agent/client/context/tick.h"
#include "agent/fetch/cache/artifact_view.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/hang_guard.h"

namespace steppe::client {
namespace {

constexpr Duration kQuickestDiskLook = std::chrono::milliseconds(100);
constexpr Duration kMeasureLimit = std::chrono::seconds(5), kNamingLimit = std::chrono::seconds(10);
constexpr Duration kLongestGrowthPause = std::chrono::hours(1);
constexpr uint64_t kFastestWriter = 1 << 30;  // bytes a second

uint64_t disk_reserve(const kernel::FileSystemUsage& disk) { return std::min(disk.total / 20, Bytes::gib(1).count); }

uint64_t warning_level(const kernel::FileSystemUsage& disk) {
  return std::min(disk.total / 100 * 15, Bytes::gib(10).count);
}

// The next look comes before a task can have used up the reserve, going by how fast the disk is filling.
Duration time_to_next_look(const kernel::FileSystemUsage& disk, uint64_t available_before, Duration since) {
  const uint64_t room = disk.available - disk_reserve(disk);
  const Duration at_worst = std::chrono::seconds(std::clamp<uint64_t>(room / kFastestWriter, 1, 3600));
  if (available_before <= disk.available) return at_worst;

  const uint64_t periods = std::min<uint64_t>(room / (available_before - disk.available), 1000);
  return std::clamp(since * static_cast<int64_t>(periods) / 4, kQuickestDiskLook, at_worst);
}

}  // namespace

bool runs_short(const kernel::FileSystemUsage& disk) { return disk.available < disk_reserve(disk); }

io::Task<void> Client::measure_allocs() {
  for (auto& [id, alloc] : allocs_) alloc->measure_disk();

  const MonoTime limit = loop_.now() + kMeasureLimit;
  const auto measured = [](const auto& entry) { return entry.second->disk_measured(); };
  while (!std::ranges::all_of(allocs_, measured) && loop_.now() < limit) {
    if (!(co_await io::sleep_for(loop_, kQuickestDiskLook / 10, scope_.token())).ok()) co_return;
  }
}

// One that the node collects by itself is nothing for an owner to act on, and its last measurement may be long past.
std::vector<DiskUser> Client::allocs_as_disk_users() const {
  const std::vector<std::string> finished = finished_oldest_first();
  const std::set<std::string_view> collectable(finished.begin(), finished.end());

  std::vector<DiskUser> users;
  users.reserve(allocs_.size());
  for (const auto& [id, alloc] : allocs_) {
    if (alloc->destroyed() || collectable.contains(id)) continue;
    users.push_back({std::format("allocation {:.8} of job {}", id, alloc->alloc().job_id()), alloc->disk().used()});
  }
  return users;
}

io::Task<std::vector<DiskUser>> Client::measure_disk_users() {
  std::vector<DiskUser> users = allocs_as_disk_users();
  io::HangGuard guard(loop_);
  auto measure = [places = config_.disk_places, on = config_.alloc_dir]() -> Result<std::vector<DiskUser>> {
    return measure_places(places, on);
  };
  const auto more = co_await guard.run(std::move(measure), io::Deadline::in(loop_, kNamingLimit, scope_.token()));
  if (more.ok()) users.insert(users.end(), more->begin(), more->end());
  co_return users;
}

io::Task<void> Client::name_growth(uint64_t available) {
  std::vector<DiskUser> users = co_await measure_disk_users();
  if (!filling_) co_return;

  const std::string sentence = describe_filling_disk(Bytes(available), filling_->users, users);
  filling_->users = std::move(users);
  if (std::exchange(filling_->sentence, sentence) != sentence) refresh_node();
}

// Each measurement reads all volumes, and makes the node register again. So they become rarer.
void Client::watch_filling(const kernel::FileSystemUsage& disk) {
  if (filling_ && disk.available > warning_level(disk) / 10 * 11) {
    filling_.reset();
    refresh_node();
  }
  if (!filling_ && disk.available < warning_level(disk)) filling_ = FillingDisk{.pause = config_.disk_interval};
  if (!filling_ || runs_short(disk) || loop_.now() < filling_->next_at) return;

  filling_->next_at = loop_.now() + filling_->pause;
  filling_->pause = std::min(2 * filling_->pause, kLongestGrowthPause);
  scope_.spawn(name_growth(disk.available));
}

io::Task<void> Client::name_disk_users(uint64_t available) {
  disk_users_ = describe_full_disk(Bytes(available), allocs_as_disk_users());
  refresh_node();

  // Volumes take longer to measure.
  const std::vector<DiskUser> users = co_await measure_disk_users();
  const std::string sentence = describe_full_disk(Bytes(available), users);
  logger_.error("the node takes no new work", {{"why", sentence}});
  if (disk_users_.empty() || std::exchange(disk_users_, sentence) == sentence) co_return;
  refresh_node();
}

io::Task<bool> Client::release_views() {
  const std::vector<std::string> finished = finished_oldest_first();
  const auto has_views = [this](const std::string& id) { return !ArtifactView::all_of(*alloc_root_, id).empty(); };
  const auto oldest = co_await io::run_blocking(loop_, [&] { return std::ranges::find_if(finished, has_views); });
  if (oldest == finished.end() || leaving_) co_return false;

  // It may have been revived or collected meanwhile.
  if (std::ranges::contains(finished_oldest_first(), *oldest) && collecting_.insert(*oldest).second)
    co_await destroy(*oldest);
  co_return true;
}

// False: nothing is left that could be removed.
io::Task<bool> Client::make_room(kernel::FileSystemUsage disk) {
  const bool has_evicted = co_await artifacts_.restore_reserve();
  if (has_evicted) co_return true;

  if (const std::vector<std::string> finished = finished_oldest_first(); !finished.empty()) {
    if (collecting_.insert(finished.front()).second) co_await destroy(finished.front());
    co_return true;
  }

  // One that is on its way out gives room first.
  AllocRunner* most = nullptr;
  for (auto& [id, alloc] : allocs_) {
    if (alloc->ending_for_disk() || (alloc->finished() && alloc->disk().over() > 0 && !reported(id) && heartbeat_ok_)) {
      if (disk.available < disk_reserve(disk) / 4 * 3) alloc->kill_for_disk();
      co_return true;
    }
    if (!alloc->finished() && alloc->disk().over() > (most == nullptr ? 0 : most->disk().over())) most = alloc.get();
  }

  if (most != nullptr) most->end_for_disk(std::format("the node's disk has {} MiB left", disk.available >> 20));
  co_return most != nullptr;
}

void Client::follow_disk(const kernel::FileSystemUsage& disk) {
  const schema::Node& node = *context_->node;
  uint64_t usable = disk.available + artifacts_.evictable().count;
  int64_t promised_mb = node.reserved_resources().disk().disk_mb();
  for (const auto& [id, alloc] : allocs_) {
    if (!alloc->destroyed()) usable += alloc->disk().used().count;
    if (!alloc->finished() && alloc->desired_to_run())
      promised_mb += alloc->alloc().allocated_resources().shared().disk_mb();
  }

  if (!disk_offer_) disk_offer_.emplace(node.node_resources().disk().disk_mb());
  if (!disk_offer_->follow({static_cast<int64_t>(std::min(usable, disk.total) >> 20), promised_mb}, loop_.now()))
    return;

  logger_.info("the node's offer of disk has changed", {{"disk_mb", disk_offer_->offered_mb()}});
  refresh_node();
}

io::Task<void> Client::keep_room() {
  const Duration usual = config_.disk_interval / 3;
  Duration pause = std::min<Duration>(usual, std::chrono::seconds(1));
  uint64_t available = 0;

  const auto next_look = [&] { return pause == usual ? next_tick(loop_.now(), usual) : loop_.now() + pause; };
  while ((co_await io::sleep_until(loop_, next_look(), scope_.token())).ok()) {
    const Result<kernel::FileSystemUsage> disk = co_await look_at_disk();
    if (!disk.ok()) continue;
    const uint64_t before = std::exchange(available, disk->available);
    if (config_.offer_follows_disk) follow_disk(*disk);
    watch_filling(*disk);

    if (!runs_short(*disk)) {
      pause = std::min(usual, time_to_next_look(*disk, before, pause));
      if (disk_users_.empty()) continue;
      logger_.info("the node's disk has room again");
      disk_users_.clear();
      refresh_node();
      continue;
    }

    if (disk_users_.empty()) {
      co_await measure_allocs();
      scope_.spawn(name_disk_users(available));
    }
    const bool progress = co_await make_room(*disk);
    pause = progress ? std::min(usual, kQuickestDiskLook) : usual;
  }
}

}  // namespace steppe::client
