#include "init/machine/storage/full_repair.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/storage/disk_facts.h"
#include "init/machine/storage/storage.h"

namespace steppe::storage {
namespace {

using repair::Verdict;

constexpr int kMostExt4Passes = 3;  // One repair can uncover the next fault.
constexpr size_t kMostLossLines = 12, kLongestLossLine = 150;

// These pick the tools' lines that speak of files, for people. Nothing is decided by them.
constexpr std::string_view kLossWords[] = {"Entry '",       "Directory inode", "Unattached",  "Unconnected",
                                           "illegal block", "File /",          "junking",     "cleared",
                                           "clearing",      "disconnected",    "corrupt dir", "rebuilding directory"};

std::vector<std::string> lines_about_files(std::string_view log) {
  std::vector<std::string> lines;
  for (const std::string_view raw : split(log, '\n')) {
    const std::string line(trim(raw).substr(0, kLongestLossLine));
    const bool is_heading = line.starts_with("- ");
    const auto is_in_line = [&](std::string_view word) { return line.contains(word); };
    if (is_heading || std::ranges::none_of(kLossWords, is_in_line) || std::ranges::contains(lines, line)) continue;

    if (lines.size() == kMostLossLines) break;
    lines.push_back(line);
  }
  return lines;
}

// Returns the program's exit status.
Result<int> run_repair_tool(Hardware& hardware, const char* program, const std::vector<std::string>& arguments,
                            Duration limit, FullRepair& out) {
  STEPPE_TRY(const ProgramEnd end, hardware.run(program, arguments, limit));
  out.tool_log += end.text;
  if (end.signal != 0) return Error(Code::kIo, std::format("{} was ended by signal {}", program, end.signal));
  return end.code;
}

Error gave_up(std::string_view program, int status, const FullRepair& out) {
  const std::string_view said = split(trim(out.tool_log), '\n').back();
  return {Code::kCorrupt, std::format("{} ended with {}: {}", program, status, said.substr(0, kLongestLossLine))};
}

// e2fsck(8): 1 and 2 say that faults were corrected, 4 that some are left, and more that it could not work.
Result<Verdict> repair_ext4(Hardware& hardware, const std::string& device, Duration limit, FullRepair& out) {
  int status = 0;
  for (int pass = 0; pass < kMostExt4Passes && status < 8; ++pass) {
    STEPPE_TRY(status, run_repair_tool(hardware, kChecker, {"-f", "-y", device}, limit, out));
    if (status == 0) return pass == 0 ? Verdict::kClean : Verdict::kRepaired;
  }

  if (status > 3) return gave_up("e2fsck", status, out);
  return Verdict::kRepaired;
}

// xfs_repair(8): 2 says that the log has changes, which only a mount can replay. With -e, 4 says that it has repaired.
Result<Verdict> repair_xfs(Hardware& hardware, const kernel::MountRequest& xfs, Duration limit, FullRepair& out) {
  constexpr int kLogIsDirty = 2, kHasRepaired = 4;
  STEPPE_TRY(int status, run_repair_tool(hardware, kXfsRepairer, {"-e", xfs.source}, limit, out));
  if (status == kLogIsDirty && hardware.mount(xfs).ok()) {
    STEPPE_TRY_VOID(hardware.unmount(xfs.target));
    STEPPE_TRY(status, run_repair_tool(hardware, kXfsRepairer, {"-e", xfs.source}, limit, out));
  }

  const bool drops_log = status == kLogIsDirty;
  if (drops_log) {
    out.shown.lines.emplace_back("lost: the last changes before the damage, because the journal could not be replayed");
    STEPPE_TRY(status, run_repair_tool(hardware, kXfsRepairer, {"-e", "-L", xfs.source}, limit, out));
  }

  if (status != 0 && status != kHasRepaired) return gave_up("xfs_repair", status, out);
  return status == 0 && !drops_log ? Verdict::kClean : Verdict::kRepaired;
}

}  // namespace

Result<std::vector<std::string>> mark_for_repair(Hardware& hardware, const std::vector<std::string>& partitions) {
  std::vector<std::string> marked;
  STEPPE_TRY(const std::vector<device::Disk> disks, hardware.disks());
  for (const device::Disk& disk : disks) {
    machine::GptChange change;
    for (const device::DiskPartition& partition : disk.partitions) {
      const std::string path = partition_path(disk.path, partition.number);
      if (!std::ranges::contains(partitions, path)) continue;
      change.mark.push_back({partition.number, machine::kRepair});
      marked.push_back(path);
    }
    if (change.mark.empty()) continue;

    STEPPE_TRY(const std::unique_ptr<machine::BlockWriter> writer, hardware.open(disk.path, Hardware::Access::kWrite));
    STEPPE_TRY_VOID(change_gpt(*writer, change).wrap("mark " + disk.path));
  }

  if (marked.empty())
    return Error(Code::kNotFound, "no disk of this machine has its state or data: there is nothing to repair");
  return marked;
}

FullRepair repair_file_system(Hardware& hardware, const kernel::MountRequest& file_system, Duration limit) {
  FullRepair out;
  Result<Verdict> verdict = Error(Code::kCorrupt, "no file system can be recognised on it");
  if (file_system.type == "ext4") verdict = repair_ext4(hardware, file_system.source, limit, out);
  if (file_system.type == kXfs) verdict = repair_xfs(hardware, file_system, limit, out);

  out.shown.verdict = verdict.value_or(Verdict::kFailed);
  if (!verdict.ok()) out.shown.lines.push_back(verdict.error().message());
  if (out.shown.verdict != Verdict::kRepaired) return out;

  for (const std::string& line : lines_about_files(out.tool_log)) out.shown.lines.push_back("found: " + line);
  return out;
}

}  // namespace steppe::storage
