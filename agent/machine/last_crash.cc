#include "agent/machine/last_crash.h"

#include <linux/watchdog.h>

#include <algorithm>
#include <format>
#include <vector>

#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::machine_api {
namespace {

// These begin lines of /run/steppe/last-end (init/machine/storage/kept.h).
constexpr std::string_view kCauseLine = "cause ";
constexpr std::string_view kAgentNotReadyLine = "reason 4 ";

constexpr std::string_view kCrashMark = "-dmesg-";
constexpr size_t kLinesAfterPanic = 20, kMaxFunctions = 5;
// These are on top of every panic's stack.
constexpr std::string_view kReportingFunctions[] = {"dump_backtrace", "dump_stack", "dump_stack_lvl",
                                                    "panic",          "show_stack", "vpanic"};

// "<4>[ 9.1] RIP: 0010:tg3_poll+0x1a/0x20 [tg3]" -> "tg3_poll". The unwinder marks its guesses with a '?'.
std::string_view function_of(std::string_view line) {
  const size_t end = line.find("+0x");
  if (end == std::string_view::npos || line.contains(" ? ")) return {};
  return line.substr(0, end).substr(line.find_last_of(" :", end) + 1);
}

std::string trimmed_file(const std::string& path) {
  return to_utf8(trim(kernel::read_host_file(path, Bytes::kib(4)).value_or("")));
}

// The agent reads this, because a watchdog's driver may be loaded long after the state partition is mounted.
std::string watchdog_reset(const std::string& root) {
  const std::string directory = root + "/sys/class/watchdog";
  for (const std::string& name : io::list_path(directory).value_or(std::vector<std::string>())) {
    const std::string device = std::format("{}/{}/", directory, name);
    if ((parse_uint(trimmed_file(device + "bootstatus")).value_or(0) & WDIOF_CARDRESET) != 0)
      return std::format("watchdog reset: the system stopped responding to {}", trimmed_file(device + "identity"));
  }
  return {};
}

}  // namespace

// pstore cuts a crash into parts, each with a line such as "Panic#1 Part2" on top; part 1 is its end.
std::string read_crash_log(const kernel::Beneath& log, int64_t not_before_s) {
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

std::string read_panic_trace(const std::string& root) {
  const Result<kernel::Beneath> log = kernel::Beneath::at(root + "/state/log");
  const std::string text = log.ok() ? read_crash_log(*log, 0) : "";
  // Each dump of a stack begins with a line that names the task. Those before the last are of warnings.
  const std::string_view dump = std::string_view(text).substr(std::min(text.rfind(" Comm: "), text.size()));

  std::vector<std::string> functions;
  for (const std::string_view line : split(dump, '\n')) {
    const std::string_view name = function_of(line);
    if (name.empty() || std::ranges::contains(kReportingFunctions, name)) continue;
    if (functions.size() < kMaxFunctions && !std::ranges::contains(functions, name)) functions.emplace_back(name);
  }
  return to_utf8(join(functions, " < "));
}

std::string read_last_crash(const std::string& root) {
  const std::string record = trimmed_file(root + "/run/steppe/last-end");
  for (const std::string_view line : split(record, '\n')) {
    if (line.starts_with(kCauseLine)) return std::string(line.substr(kCauseLine.size()));
    if (line.starts_with(kAgentNotReadyLine)) return "watchdog reboot: the agent was not ready for too long";
  }

  // Some watchdogs keep their flag until the power is cut.
  return record.starts_with("orderly yes") ? "" : watchdog_reset(root);
}

}  // namespace steppe::machine_api
