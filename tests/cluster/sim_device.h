#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/fetch/fetcher.h"
#include "drivers/api/driver.h"
#include "init/base/rng.h"

namespace steppe::cluster {

// What is true of one device of a fleet, whatever its client believes: its link, its card, and its application. The
// application is one task, whose variable RELEASE names its build. The build is an artifact. One whose name begins with
// "bad" exits soon after its start, as every build does on a broken device. Otherwise it works in batches, and holds its
// update lock by flock(2) during each.
class SimDevice final : public client::ArtifactFetcher {
 public:
  // `violate` gets each broken rule, as "RULE: details". All references outlive this.
  SimDevice(io::Loop& loop, Rng& rng, std::function<void(const std::string&)> violate)
      : loop_(loop), rng_(rng), violate_(std::move(violate)) {}

  io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) override;

  // Returns whether the task will work.
  bool task_begins(const drivers::TaskConfig& config);
  void task_is_stopped(const std::string& id);
  void task_ends(const std::string& id) { tasks_.erase(id); }

  // Returns the build that works now, or "".
  std::string release() const;
  bool has_started(const std::string& release) const { return started_.contains(release); }

  std::string address;
  bool online = true, broken = false, card_is_full = false;

 private:
  struct Task {
    std::string release;
    kernel::Fd lock;
    bool in_batch = false, is_stopped = false;
  };
  void work(const std::shared_ptr<Task>& task);

  io::Loop& loop_;
  Rng& rng_;
  const std::function<void(const std::string&)> violate_;
  std::map<std::string, std::shared_ptr<Task>> tasks_;  // that work, by attempt
  std::set<std::string> downloaded_, started_;
  std::optional<std::set<std::string>> downloaded_at_stop_;  // from a working task's stop until the next start
};

}  // namespace steppe::cluster
