#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/state/views.h"

namespace steppe::scheduler {

// What quotas count of allocs that are meant to run.
struct QuotaAmount {
  int64_t cpu = 0;  // MHz, those of reserved cores included
  int64_t cores = 0;
  int64_t memory_mb = 0;
  int64_t memory_max_mb = 0;  // memory_mb where a task names no maximum

  static QuotaAmount of(const state::Usage& usage);
  // A task without any memory limit takes more memory_max_mb than a quota can give.
  static QuotaAmount of(const schema::AllocatedResources& resources);
  void add(const QuotaAmount& other, int64_t times = 1);
};

struct Quota {
  std::string name;
  QuotaAmount limit;  // 0: none; less: nothing is allowed
  QuotaAmount used;

  // "memory exhausted (1280 needed > 1000 limit)" for each limit that `more` would pass.
  std::vector<std::string> exhausted_by(const QuotaAmount& more) const;
};

}  // namespace steppe::scheduler
