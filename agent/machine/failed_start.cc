#include "agent/machine/failed_start.h"

#include <algorithm>
#include <format>
#include <vector>

#include "agent/machine/machine_view.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::machine_api {
namespace {

// The files are those of init/machine/storage/README.md.
constexpr std::string_view kStartOfBoot = "steppe-log 1 boot=";
constexpr std::string_view kCrashMark = "-dmesg-";
constexpr Bytes kLargestLog = Bytes::mib(8);
constexpr size_t kEndsShown = 4, kCrashLines = 45, kLinesAfterPanic = 20, kServiceLines = 25, kWidest = 160;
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

// The newest crash. pstore cuts it into parts, each with a line such as "Panic#1 Part2" on top; part 1 is its end.
std::string last_crash(const kernel::Beneath& log, int64_t not_before_s) {
  std::vector<kernel::DirectoryEntry> files = log.list("pstore").value_or(std::vector<kernel::DirectoryEntry>());
  std::erase_if(files, [](const kernel::DirectoryEntry& file) { return !file.name.contains(kCrashMark); });
  if (files.empty()) return {};
  // A name is the time at which it was kept, and pstore's own, which ends in the part's time and number.
  const std::string& newest = files.back().name;
  if (parse_int(newest.substr(0, newest.find('-'))).value_or(0) < not_before_s) return {};
  // Part 1 is written first, and each takes its time.
  std::string text;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    const std::string part = log.read("pstore/" + file->name, Bytes::kib(256)).value_or("");
    const std::string_view head = std::string_view(part).substr(0, part.find('\n'));
    text += std::string_view(part).substr(std::min(part.size(), head.size() + 1));
    if (head.ends_with(" Part1")) break;
  }
  // A long trace after it must not push out the line that says why.
  size_t end = text.rfind("Kernel panic");
  for (size_t i = 0; i < kLinesAfterPanic && end != std::string::npos; ++i) end = text.find('\n', end + 1);
  return end == std::string::npos ? text : text.substr(0, end + 1);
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
  const std::string crash = last_crash(*log, beginning_of_trial(said, this_start));
  add_section(out, "The kernel's last messages", last_lines(crash, kCrashLines, /*cut=*/false));

  std::string_view before = std::string_view(said).substr(0, this_start);
  if (const size_t begin = before.rfind(kStartOfBoot); begin != std::string_view::npos) before.remove_prefix(begin);
  add_section(out, "The end of the last start that kept a log", last_lines(before, kServiceLines, /*cut=*/false));
  return out.substr(0, kLongestFailedStart);
}

}  // namespace steppe::machine_api
