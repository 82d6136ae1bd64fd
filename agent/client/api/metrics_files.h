#pragma once

#include <string>
#include <vector>

#include "agent/telemetry/published/published_numbers.h"
#include "init/base/clock.h"

namespace steppe::client {

// Below a task's directory. That is in memory, so a task may write it as often as it likes.
inline constexpr const char* kMetricsFile = "secrets/metrics.prom";

struct MetricsFile {
  telemetry::PublishedNumbers numbers = {};
  std::string error = {};  // why there are none
  bool is_blank = false;  // it exists, and is empty: a shell's `>` is about to fill it
};

// (blocks) Reads the file of each task, which is named "ALLOC/TASK". A task without the file has no numbers and no
// error. A file that has not changed for five minutes is not used, so that a task which hangs shows no rate.
Result<std::vector<MetricsFile>> read_metrics_files(const std::string& alloc_dir, const std::vector<std::string>& tasks,
                                                    WallTime now);

}  // namespace steppe::client
