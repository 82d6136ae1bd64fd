#pragma once

#include <map>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "agent/endpoint/identity.h"

namespace steppe::acl {

struct Denial {
  endpoint::Workload task;
  endpoint::Right right;
  friend auto operator<=>(const Denial&, const Denial&) = default;
};

// Collects what one server has denied to tasks, until it is sent to the leader. Its size is bounded, and one job cannot
// fill it. Thread-safe.
class DenialLog {
 public:
  static constexpr size_t kMostOfJob = 32, kMostJobs = 1024, kLongestName = 256;

  void note(const endpoint::Workload& task, const endpoint::Right& right);
  // Returns up to `limit` of those that were not taken yet.
  std::vector<Denial> take(size_t limit);
  // Lets those that were taken be noted again.
  void forget();

 private:
  std::mutex mutex_;
  std::map<std::pair<std::string, std::string>, std::set<Denial>> seen_;  // by namespace and job
  std::vector<Denial> fresh_;
};

}  // namespace steppe::acl
