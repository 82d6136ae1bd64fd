#include "agent/logs/forward/kernel_feed.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/kmsg.h"

namespace steppe::logs {

Result<> KernelFeed::open_device() {
  STEPPE_TRY(const std::string boot_id, io::read_path("/proc/sys/kernel/random/boot_id", Bytes::kib(1)));
  STEPPE_TRY(log_, kernel::open_host(device_, O_RDONLY | O_NONBLOCK));
  boot_id_ = trim(boot_id);

  const schema::ForwardingRecord record = file_.read();
  if (record.positions().contains(boot_id_)) next_sequence_ = record.positions().at(boot_id_).lines();
  return {};
}

void KernelFeed::add(std::string_view text, Batch& batch) {
  const std::optional<kernel::KernelLine> line = kernel::parse_kmsg(text);
  if (!line || line->sequence < next_sequence_.value_or(0)) return;

  batch.dropped += line->sequence - next_sequence_.value_or(line->sequence);
  next_sequence_ = line->sequence + 1;

  const int64_t age_us = std::max<int64_t>(0, clock_.now().ns / 1000 - line->since_boot_us);
  batch.groups[0].lines.push_back(
      {clock_.wall() + std::chrono::microseconds(-age_us), line->level, std::string(line->text)});
}

Result<Batch> KernelFeed::next() {
  if (!log_) STEPPE_TRY_VOID(open_device());

  Batch batch{.groups = {{"kernel", {{"source", "kernel"}}}}};
  while (batch.groups[0].lines.size() < Batch::kMostLines) {
    char record[8192];
    const ssize_t size = ::read(log_.get(), record, sizeof record);
    if (size < 0 && (errno == EPIPE || errno == EINTR)) continue;  // EPIPE: the next record was overwritten
    if (size < 0 && errno != EAGAIN && batch.groups[0].lines.empty())
      return Error::from_errno(errno, "read " + device_);
    if (size <= 0) return batch;

    add({record, static_cast<size_t>(size)}, batch);
  }

  batch.more = true;
  return batch;
}

Feed::Save KernelFeed::checkpoint() const {
  schema::ForwardingRecord record;
  (*record.mutable_positions())[boot_id_].set_lines(next_sequence_.value_or(0));
  return [file = file_, record = std::move(record)] { return file.write(record); };
}

}  // namespace steppe::logs
