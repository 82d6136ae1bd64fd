#include "agent/machine/failed_start.h"

#include <algorithm>
#include <format>
#include <vector>

#include "agent/machine/last_crash.h"
#include "agent/machine/machine_view.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::machine_api {
namespace {

// The files are those of init/machine/storage/README.md.
constexpr std::string_view kStartOfBoot = "steppe-log 1 boot=";
constexpr Bytes kLargestLog = Bytes::mib(8);
constexpr size_t kEndsShown = 4, kCrashLines = 45, kServiceLines = 25, kWidest = 160;
// A crash is kept with the start after it, and a trial has three of five minutes each.
constexpr int64_t kCrashIsOfTheTrial = 3600;  // seconds
constexpr size_t kTriesOfATrial = 3;

// Of the start whose part of the services' log begins at `start`; 0: not known.
int64_t time_of_start(std::string_view said, size_t start) {
  const size_t time_at = said.find(" time=", start);
  const std::string_view time = time_at == std::string::npos ? "" : said.substr(time_at + 6);
  return parse_int(time.substr(0, time.find('\n'))).value_or(0);
}

// A crash that was kept before the first try is another image's.
int64_t beginning_of_trial(std::string_view said, size_t this_start) {
  size_t start = this_start;
  for (size_t i = 0; i < kTriesOfATrial && start != std::string::npos; ++i)
    start = said.substr(0, start).rfind(kStartOfBoot);
  return std::max(time_of_start(said, start), time_of_start(said, this_start) - kCrashIsOfTheTrial);
}

void add_section(std::string& out, std::string_view title, const std::vector<std::string_view>& lines) {
  if (lines.empty()) return;
  out += std::format("{}:\n", title);
  for (const std::string_view line : lines) out += std::format("  {}\n", line.substr(0, kWidest));
}

}  // namespace

std::string read_failed_start(const std::string& root) {
  const Result<kernel::Beneath> log = kernel::Beneath::at(root + "/state/log");
  if (!log.ok()) return "This machine has no state partition: it keeps nothing of a start.\n";
  std::string out;
  const std::string ends = log->read("ends", kLargestLog).value_or("");
  add_section(out, "How its last starts ended", last_lines(ends, kEndsShown, /*cut=*/true));

  const std::string said =
      log->read("services.log.1", kLargestLog).value_or("") + log->read("services.log", kLargestLog).value_or("");
  const size_t this_start = std::min(said.rfind(kStartOfBoot), said.size());
  const std::string crash = read_crash_log(*log, beginning_of_trial(said, this_start));
  add_section(out, "The kernel's last messages", last_lines(crash, kCrashLines, /*cut=*/false));

  std::string_view before = std::string_view(said).substr(0, this_start);
  if (const size_t begin = before.rfind(kStartOfBoot); begin != std::string_view::npos) before.remove_prefix(begin);
  add_section(out, "The end of the last start that kept a log", last_lines(before, kServiceLines, /*cut=*/false));
  return out.substr(0, kLongestFailedStart);
}

}  // namespace steppe::machine_api
