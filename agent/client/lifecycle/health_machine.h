#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "agent/client/lifecycle/alloc_machine.h"
#include "init/base/clock.h"

namespace steppe::client {

// Whether an alloc of a deployment counts as healthy. Pure: call step() on every change and at wake().
//
//   healthy    every task that must run has run for min_healthy_time without a restart; prestart and poststart
//              ephemerals may have ended well; poststop tasks do not count. With health_check = "checks", all checks
//              have passed for that time too
//              With `by_completion`, all tasks have ended well instead
//   unhealthy  a task failed, a task that must run ended, or healthy_deadline or check_deadline passed first
//   never      health_check = "manual": a person decides through the API
struct HealthPolicy {
  bool manual = false;
  Duration min_healthy_time = std::chrono::seconds(10);
  Duration healthy_deadline = std::chrono::minutes(5);
  bool by_checks = false;
  bool by_completion = false;
  Duration check_deadline{};  // how long the checks may fail while the tasks run; zero: no limit of its own
};

class HealthMachine {
 public:
  HealthMachine(HealthPolicy policy, std::vector<TaskRole> roles, MonoTime start);

  enum class Checks : uint8_t { kPass, kFail };
  // `restarts`: of each task, so that a restart between two calls resets the clock. The verdict is given once.
  std::optional<bool> step(const std::vector<TaskView>& tasks, const std::vector<uint64_t>& restarts, MonoTime now,
                           Checks checks = Checks::kPass);
  // A download of a task advanced at that time. healthy_deadline counts from the last of these.
  void note_download(MonoTime advanced_at);
  // When to call step() again if nothing changes; absent once the verdict is given or with manual checks.
  std::optional<MonoTime> wake() const;
  // Of all tasks, since the first step.
  uint64_t restarts_seen() const { return restarts_seen_; }

 private:
  std::optional<bool> decide(bool healthy) {
    decided_ = true;
    return healthy;
  }

  HealthPolicy policy_;
  std::vector<TaskRole> roles_;
  MonoTime deadline_;
  std::optional<MonoTime> good_since_, checks_due_;
  uint64_t restarts_seen_ = 0;
  std::vector<uint64_t> restarts_;
  bool decided_ = false;
};

}  // namespace steppe::client
