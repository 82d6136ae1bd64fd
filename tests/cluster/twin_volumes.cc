#include "tests/cluster/twin_volumes.h"

#include <format>
#include <fstream>

#include "init/sys/kernel/beneath.h"

namespace steppe::cluster {
namespace {

// A file spans several blocks of the mirror, so a copy that is put together from two moments differs from both.
constexpr size_t kTwinPage = 8192, kTwinPages = 5;

std::string pages_in(const std::filesystem::path& volume) {
  const Result<kernel::Beneath> tree = kernel::Beneath::at(volume);
  return tree.ok() ? tree->read("pages", Bytes::mib(1)).value_or("") : "";
}

size_t hash_of(const std::pair<std::string, std::string>& state) {
  return std::hash<std::string>()(state.first) * 31 + std::hash<std::string>()(state.second);
}

}  // namespace

void TwinVolumes::store(const Writer& writer) {
  if (!writer.has_disk) return;
  std::ofstream(writer.volumes / "left/pages") << writer.state.first;
  std::ofstream(writer.volumes / "right/pages") << writer.state.second;
  const size_t state = hash_of(writer.state);
  states_.insert(state);
  if (state == current_) return;

  written_at_ = clock();
  replaced_at_[std::exchange(current_, state)] = written_at_;
}

void TwinVolumes::begin_sibling(const std::string& task, const std::string& node,
                                const std::filesystem::path& volumes) {
  if (tell) tell(std::format("the twin's sibling ({:.8}) starts on {}", task, node));
  siblings_.insert(task);
  for (const char* volume : {"right", "side"}) std::filesystem::create_directories(volumes / volume);
  if (!std::exchange(has_mark_, true)) std::ofstream(volumes / "side/mark") << "mark";

  if (fault_.empty() && std::ifstream(volumes / "side/mark").get() != 'm')
    fault_ = std::format("partial start: {:.8} starts on {} without its own volume", task, node);
  if (fault_.empty() && !writers_.empty() && last_node_ != node && !may_overlap_)
    fault_ = std::format("split start: {:.8} starts on {}, and shares a volume on {}", task, node, last_node_);
}

TwinVolumes::State TwinVolumes::copy_on(const std::string& node) const {
  const auto age_of = [&](const State& state) { return writes_after(state).value_or(Duration::max()); };
  State newest;
  std::error_code absent;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(disks_.at(node), absent)) {
    const std::filesystem::path& copy = entry.path();
    if (copy.filename() != "complete" && copy.parent_path().filename() != "generations") continue;

    State state{pages_in(copy / "named-volume-left"), pages_in(copy / "named-volume-right")};
    if (age_of(state) < age_of(newest)) newest = std::move(state);
  }
  return newest;
}

std::optional<Duration> TwinVolumes::writes_after(const State& state) const {
  const size_t hash = hash_of(state);
  if (hash == current_) return Duration();
  return replaced_at_.contains(hash) ? std::optional(written_at_ - replaced_at_.at(hash)) : std::nullopt;
}

void TwinVolumes::begin(const std::string& task, const std::string& node, const std::filesystem::path& volumes) {
  for (const char* side : {"left", "right"}) std::filesystem::create_directories(volumes / side);
  State state{pages_in(volumes / "left"), pages_in(volumes / "right")};
  if (tell) tell(std::format("the twin ({:.8}) starts on {}", task, node));

  if (fault_.empty() && !writers_.empty() && !may_overlap_)
    fault_ = std::format("two leases: {:.8} starts on {} beside {:.8}", task, node, writers_.begin()->first);
  if (fault_.empty() && !states_.empty() && !states_.contains(hash_of(state)))
    fault_ = std::format("torn start: {:.8} starts on {} with volumes that never were together", task, node);
  if (!last_node_.empty() && last_node_ != node) ++changes_of_node_;
  last_node_ = node;
  last_task_ = task;
  disk_is_lost_ = false;

  state.first.resize(kTwinPage * kTwinPages, '.');
  state.second.resize(kTwinPage * kTwinPages, '.');
  store(writers_[task] = {volumes, state, state});
}

void TwinVolumes::write(const std::string& task) {
  Writer& writer = writers_.at(task);
  std::string& pages = rng_->chance(1, 2) ? writer.state.first : writer.state.second;
  const std::string number = std::format("{:012}", ++writes_);
  pages.replace(rng_->below(kTwinPages) * kTwinPage, number.size(), number);

  store(writer);
  if (rng_->chance(1, 10)) writer.synced = writer.state;
}

void TwinVolumes::end(const std::string& task) {
  siblings_.erase(task);
  if (writers_.erase(task) > 0 && tell) tell(std::format("the twin ({:.8}) ends", task));
}

void TwinVolumes::lose_power(const std::string& task) {
  const auto found = writers_.find(task);
  if (found == writers_.end()) return;

  found->second.state = found->second.synced;
  store(found->second);
  end(task);
}

bool TwinVolumes::lose_disk(const std::string& node) {
  if (writers_.size() != 1 || last_node_ != node || disk_is_lost_) return false;

  Writer& writer = writers_.begin()->second;
  // A new disk has other directories. The same ones without their files would count as emptied by the task.
  for (const char* volume : {"left", "right"}) {
    std::filesystem::create_directory(writer.volumes / "blank");
    std::filesystem::remove_all(writer.volumes / volume);
    std::filesystem::rename(writer.volumes / "blank", writer.volumes / volume);
  }
  writer.has_disk = false;
  disk_is_lost_ = true;
  return true;
}

std::string TwinVolumes::fault() {
  for (const auto& [node, disk] : disks_) {
    std::error_code absent;
    for (const auto& instance : std::filesystem::directory_iterator(disk, absent)) {
      const std::filesystem::path copy = instance.path() / "complete";
      if (!std::filesystem::exists(copy / "manifest.json") || !std::filesystem::exists(copy / "named-volume-left"))
        continue;
      // Servers that are restored from before a failover find its volumes without a job, and copy each by itself.
      if (kernel::Beneath::at(copy)->read("manifest.json", Bytes::mib(1)).value_or("").contains("left@")) continue;

      const size_t state = hash_of({pages_in(copy / "named-volume-left"), pages_in(copy / "named-volume-right")});
      copied_.insert(state);
      if (fault_.empty() && !states_.contains(state))
        fault_ = "torn copy: a complete copy equals no moment of its source";
    }
  }
  return fault_;
}

}  // namespace steppe::cluster
