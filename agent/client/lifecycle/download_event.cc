#include "agent/client/lifecycle/download_event.h"

#include <format>

namespace steppe::client::event {

TaskEvent download_progress(std::string_view subject, uint64_t arrived, uint64_t total) {
  const auto mebibytes = [](uint64_t bytes) { return static_cast<double>(bytes) / (1 << 20); };
  const std::string of_total = total == 0 ? "" : std::format(" of {:.1f}", mebibytes(total));

  TaskEvent event = with_detail(kDriver, "driver_message",
                                std::format("{} progress: {:.1f}{} MiB", subject, mebibytes(arrived), of_total));
  event.details["download_arrived_bytes"] = std::to_string(arrived);
  if (total != 0) event.details["download_total_bytes"] = std::to_string(total);
  return event;
}

}  // namespace steppe::client::event
