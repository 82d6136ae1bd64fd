#include "agent/client/lifecycle/download_event.h"

#include <format>

#include "agent/schema/task_download.h"

namespace steppe::client::event {

TaskEvent download_progress(std::string_view subject, uint64_t arrived, uint64_t total) {
  const auto mebibytes = [](uint64_t bytes) { return static_cast<double>(bytes) / (1 << 20); };
  const std::string of_total = total == 0 ? "" : std::format(" of {:.1f}", mebibytes(total));

  TaskEvent event = with_detail(kDriver, "driver_message",
                                std::format("{} progress: {:.1f}{} MiB", subject, mebibytes(arrived), of_total));
  schema::TaskDownload{std::string(subject), arrived, total}.write_to(event.details);
  return event;
}

}  // namespace steppe::client::event
