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
// variables of each task say what it is:
//
//   PART      its group. "migrate" ends by itself, and "api" needs that to have happened
//   RELEASE   its build, which is an artifact. A part without one is the same in all versions
//   FAULT     "early" exits soon after its start, as every build does on a broken device. "late" works for a while first
//   VALUE     what the owner has set for this device
//
// A sound build works in batches, and holds its update lock by flock(2) during each. It exits without the broker.
class SimDevice final : public client::ArtifactFetcher {
 public:
  // `violate` gets each broken rule, as "RULE: details". All references outlive this.
  SimDevice(io::Loop& loop, Rng& rng, std::function<void(const std::string&)> violate)
      : loop_(loop), rng_(rng), violate_(std::move(violate)) {}

  io::Task<Result<Notes>> fetch(const kernel::Beneath& task_dir, Request request, io::Deadline deadline) override;
  io::Task<Result<>> fetch_ahead(Request request, io::Deadline deadline) override;

  static constexpr Duration kTimeToLateCrash = std::chrono::seconds(90);
  struct Exit {
    Duration after;
    int code = 1;
  };

  // Gives nothing if the task works until it is stopped, or until this calls `crash`.
  std::optional<Exit> task_begins(const drivers::TaskConfig& config, std::function<void()> crash);
  void set_broker_away(bool is_away);
  void set_online(bool is_online);
  void task_is_stopped(const std::string& id);
  void task_ends(const std::string& id);

  // Returns the builds of the parts that work now.
  std::multiset<std::string> releases() const;
  std::string value() const;  // that "app" works with
  bool has_started(const std::string& release) const { return started_.contains(release); }

  std::string address;
  bool online = true, broken = false, card_is_full = false;

 private:
  struct Task {
    std::string part, release, value;
    std::function<void()> crash;
    kernel::Fd lock = {};
    MonoTime began_at = {};
    MonoTime done_at = {};  // of a migration
    bool in_batch = false, is_stopped = false;
  };
  void work(const std::shared_ptr<Task>& task);

  io::Loop& loop_;
  Rng& rng_;
  const std::function<void(const std::string&)> violate_;
  std::map<std::string, std::shared_ptr<Task>> tasks_;  // that work, by attempt
  struct Stock {
    std::set<std::string> downloaded, migrated;
  };
  Stock stock_;
  std::set<std::string> started_;
  bool broker_is_away_ = false;
  MonoTime offline_since_;
  bool is_recovering_ = false;  // from an outage, until a task has worked long enough for its verdict
  std::map<std::string, Stock> stock_at_stop_;  // by part, from a working task's stop until the next start
};

}  // namespace steppe::cluster
