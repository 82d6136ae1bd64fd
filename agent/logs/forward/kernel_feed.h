#pragma once

#include <optional>

#include "agent/logs/forward/feed.h"
#include "init/sys/kernel/fd.h"

namespace steppe::logs {

// The kernel's log since the boot. The kernel's ring buffer is the queue, and its sequence numbers show what was lost.
class KernelFeed final : public Feed {
 public:
  KernelFeed(const Clock& clock, RecordFile file, std::string device = "/dev/kmsg")
      : clock_(clock), file_(std::move(file)), device_(std::move(device)) {}

  Result<Batch> next() override;
  Save checkpoint() const override;

 private:
  Result<> open_device();
  void add(std::string_view text, Batch& batch);

  const Clock& clock_;
  const RecordFile file_;
  const std::string device_;

  kernel::Fd log_;
  std::string boot_id_;
  std::optional<uint64_t> next_sequence_;
};

}  // namespace steppe::logs
