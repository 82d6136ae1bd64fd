#include "init/machine/node/repair_duties.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/io/hang_guard.h"
#include "init/machine/node/machine_hardware.h"
#include "init/machine/repair/names.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::node {
namespace {

constexpr Duration kFirstNamesNoted = std::chrono::minutes(2), kNamesNoted = std::chrono::hours(1);
constexpr Duration kNotingLimit = std::chrono::seconds(5);
constexpr Bytes kLargestNamesFile = Bytes::mib(1);
constexpr size_t kMostPathsShown = 5;

std::string storage_file(const std::string& run) { return kernel::read_host_file(run + "/storage").value_or(""); }

std::string some_paths(const std::string& directory, const std::vector<std::string>& names) {
  std::vector<std::string> paths;
  for (size_t i = 0; i < std::min(names.size(), kMostPathsShown); ++i) paths.push_back(directory + names[i]);
  const size_t more = names.size() - paths.size();
  return join(paths, ", ") + (more == 0 ? "" : std::format(" and {} more", more));
}

// A file is written only if it has changed, which spares an SD card.
Result<> note_names(const std::string& root, const std::string& run) {
  STEPPE_TRY(const kernel::Beneath state, kernel::Beneath::at(root + "state"));
  for (const repair::OwnPartition& partition : repair::own_partitions(storage_file(run))) {
    if (partition.is_damaged) continue;

    STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(root + partition.name));
    const Result<std::vector<repair::Name>> names = repair::collect_names(top, partition.name == "state" ? "log" : "");
    if (!names.ok()) continue;

    const std::string text = repair::write_names(*names);
    const std::string file = std::format("{}{}", repair::kNamesPrefix, partition.name);
    if (state.read(file, kLargestNamesFile).value_or("") != text)
      STEPPE_TRY_VOID(state.write(file, as_bytes(text), 0600, kernel::Beneath::Sync::kYes));
  }
  return {};
}

}  // namespace

std::string damaged_partition(const std::string& run, std::string_view name) {
  return repair::damaged_device(storage_file(run), name);
}

Result<std::string> order_repair(const std::string& root, const std::string& run) {
  std::vector<std::string> devices;
  for (const repair::OwnPartition& partition : repair::own_partitions(storage_file(run)))
    devices.push_back(partition.device);

  STEPPE_TRY(const std::unique_ptr<MachineHardware> hardware, MachineHardware::create(root));
  STEPPE_TRY(const std::vector<std::string> marked, storage::mark_for_repair(*hardware, devices));
  return join(marked, " and ");
}

void recover_names(const std::string& root, repair::PartitionRepair& made) {
  const Result<kernel::Beneath> top = kernel::Beneath::at(root + made.name);
  if (made.verdict == repair::Verdict::kFailed || !top.ok()) return;

  const std::string file = std::format("{}state/{}{}", root, repair::kNamesPrefix, made.name);
  const std::vector<repair::Name> names =
      repair::read_names(kernel::read_host_file(file, kLargestNamesFile).value_or(""));
  const std::vector<std::string> restored = repair::restore_names(*top, names);
  if (made.verdict == repair::Verdict::kClean && restored.empty()) return;

  // The names may be an hour old, so one that is gone may also have been deleted since.
  std::vector<std::string> gone;
  for (const repair::Name& name : names) {
    const auto is_above = [&](const std::string& other) { return name.path.starts_with(other + "/"); };
    if (std::ranges::none_of(gone, is_above) && !top->stat(name.path).ok()) gone.push_back(name.path);
  }

  const std::string at = std::format("/{}/", made.name);
  const std::vector<std::string> nameless = repair::list_lost_and_found(*top);
  std::vector<std::string> lines;
  if (!restored.empty()) lines.push_back("put back under their names: " + some_paths(at, restored));
  if (!gone.empty()) lines.push_back("lost, unless they were deleted in the last hour: " + some_paths(at, gone));
  if (!nameless.empty()) lines.push_back("lost their names: " + some_paths(at + "lost+found/", nameless));
  if (gone.empty() && nameless.empty()) lines.emplace_back("no file is known to be lost");
  made.lines.insert(made.lines.begin(), lines.begin(), lines.end());
}

void report_repairs(const std::string& root, const std::vector<storage::FullRepair>& repairs,
                    const storage::Speech& speech) {
  const Result<kernel::Beneath> state = kernel::Beneath::at(root + "state");
  if (repairs.empty() || !state.ok()) return;
  const auto keep = [&](std::string_view file, const std::string& text) {
    Result<> kept = state->make_directories("log", 0750);
    if (kept.ok()) kept = state->write(file, as_bytes(text), 0640, kernel::Beneath::Sync::kYes);
    if (!kept.ok()) speech.wrong("the repair's report is not kept: " + kept.error().message());
  };

  repair::Report report;
  report.boot_id = trim(kernel::read_host_file(root + "proc/sys/kernel/random/boot_id").value_or(""));
  for (const storage::FullRepair& made : repairs) {
    keep(std::format("{}{}.log", repair::kToolLogPrefix, made.shown.name), made.tool_log);
    report.repairs.push_back(made.shown);
  }

  const std::string text = repair::write_report(report);
  keep(repair::kReportFile, text);
  for (const repair::PartitionRepair& shown : repair::read_report(text).repairs) {
    speech.say(std::format("repair of /{} on {}: {}", shown.name, shown.device, repair::verdict_name(shown.verdict)));
    for (const std::string& line : shown.lines) speech.say("  " + line);
  }
}

io::Task<void> keep_noting_names(io::Loop& loop, std::string root, std::string run, std::stop_token stop) {
  io::HangGuard guard(loop);
  for (Duration pause = kFirstNamesNoted; !stop.stop_requested(); pause = kNamesNoted) {
    (void)co_await io::sleep_for(loop, pause, stop);
    auto work = [root, run] { return note_names(root, run); };
    (void)co_await guard.run(std::move(work), io::Deadline::in(loop, kNotingLimit));
  }
}

}  // namespace steppe::node
