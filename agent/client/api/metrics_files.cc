#include "agent/client/api/metrics_files.h"

#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {
namespace {

constexpr Bytes kMaxMetricsFile = Bytes::kib(16);
constexpr Duration kMetricsFileLife = std::chrono::minutes(5);

Result<std::string> read_fresh_file(const kernel::Beneath& allocs, const std::string& path, WallTime now) {
  STEPPE_TRY(const kernel::FileInfo info, allocs.stat(path));
  if (info.type != kernel::FileType::kFile) return Error(Code::kInvalid, "it is not a regular file");
  if (info.size > kMaxMetricsFile) return Error(Code::kInvalid, "it has more than 16 KiB");
  if (WallTime{info.modified_ns} + kMetricsFileLife < now)
    return Error(Code::kInvalid, "it has not been written for five minutes");

  return allocs.read(path, kMaxMetricsFile);
}

MetricsFile read_metrics_file(const kernel::Beneath& allocs, const std::string& task, WallTime now) {
  const Result<std::string> text = read_fresh_file(allocs, task + "/" + kMetricsFile, now);
  if (!text.ok() && text.error().code() == Code::kNotFound) return {};

  Result<telemetry::PublishedNumbers> numbers =
      text.ok() ? telemetry::parse_published_numbers(*text) : Result<telemetry::PublishedNumbers>(text.error());
  if (!numbers.ok()) return {.error = to_utf8(std::format("{}: {}", kMetricsFile, numbers.error().message()))};
  return {.numbers = *std::move(numbers), .is_blank = text->empty()};
}

}  // namespace

Result<std::vector<MetricsFile>> read_metrics_files(const std::string& alloc_dir, const std::vector<std::string>& tasks,
                                                    WallTime now) {
  STEPPE_TRY(const kernel::Beneath allocs, kernel::Beneath::at(alloc_dir));
  std::vector<MetricsFile> files;
  files.reserve(tasks.size());
  for (const std::string& task : tasks) files.push_back(read_metrics_file(allocs, task, now));
  return files;
}

}  // namespace steppe::client
