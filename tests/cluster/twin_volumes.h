#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "init/base/clock.h"
#include "init/base/rng.h"

namespace steppe::cluster {

// A task that overwrites pages in two volumes, and every state that the pair has been in. Its job has a standby copy
// and backups, and fails over by itself.
class TwinVolumes {
 public:
  static constexpr const char *kJob = "twin", *kOtherJob = "twin-neighbour";
  static constexpr const char *kWriter = "g", *kSibling = "a";  // its groups

  using State = std::pair<std::string, std::string>;

  // The sibling mounts the volume "right" too, and has the volume "side" for itself. It may be a job of its own.
  enum class Shape : uint8_t { kAlone, kWithSibling, kProject, kWithOtherJob };
  Shape shape = Shape::kAlone;
  std::function<WallTime()> clock;

  // Without this call the owner does not run the job.
  void enable(uint64_t seed) { rng_.emplace(seed); }
  bool is_enabled() const { return rng_.has_value(); }

  // `copies` is a machine's directory of moments and standby copies.
  void add_disk(const std::string& node, std::filesystem::path copies) { disks_[node] = std::move(copies); }

  // `volumes` has the directories "left" and "right".
  void begin(const std::string& task, const std::string& node, const std::filesystem::path& volumes);
  void begin_sibling(const std::string& task, const std::string& node, const std::filesystem::path& volumes);
  void write(const std::string& task);
  void end(const std::string& task);
  // Ends the task, and takes back what it has not synced.
  void lose_power(const std::string& task);

  // Empties the volumes of the one task that runs, whose writes then fail. Returns false if there is none on that node.
  bool lose_disk(const std::string& node);
  bool has_lost_its_disk() const { return disk_is_lost_; }

  // A restore can make the servers forget a failover, after which both copies may run for a lease.
  void allow_two_writers() { may_overlap_ = true; }

  // Says what is wrong with the starts so far, or with a complete copy as it is now. Empty: nothing.
  std::string fault();
  // The newest of the node's complete copies.
  State copy_on(const std::string& node) const;
  // From the first write that this state lacks to the last. Absent if the pair never was in it.
  std::optional<Duration> writes_after(const State& state) const;

  const std::string& last_task() const { return last_task_; }
  bool runs_once() const { return writers_.size() == 1 && siblings_.size() == (shape == Shape::kAlone ? 0U : 1U); }
  uint64_t copies_seen() const { return copied_.size(); }
  uint64_t changes_of_node() const { return changes_of_node_; }

  std::function<void(const std::string&)> tell;  // hears of starts and ends, if it is set

 private:
  struct Writer {
    std::filesystem::path volumes;
    State state, synced;
    bool has_disk = true;
  };

  void store(const Writer& writer);

  std::optional<SeededRng> rng_;
  std::map<std::string, std::filesystem::path> disks_;  // by node
  std::map<size_t, WallTime> replaced_at_;  // by the hash of a state
  size_t current_ = 0;
  WallTime written_at_;
  std::set<std::string> siblings_;  // the tasks that run
  bool has_mark_ = false;
  std::map<std::string, Writer> writers_;  // by task
  std::set<size_t> states_, copied_;  // hashes
  uint64_t writes_ = 0, changes_of_node_ = 0;
  std::string last_task_, last_node_, fault_;
  bool may_overlap_ = false, disk_is_lost_ = false;
};

}  // namespace steppe::cluster
