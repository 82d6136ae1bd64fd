#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// The files by which the storage step tells the console and the agent of damage and of repairs. Pure.
namespace steppe::repair {

// Below /state. They are in memory if the state partition is still damaged.
inline constexpr std::string_view kReportFile = "log/repair", kToolLogPrefix = "log/repair-";

// The state or the data partition, as /run/steppe/storage has it.
struct OwnPartition {
  std::string name;  // "state" or "data"
  std::string device;
  bool is_damaged = false;  // and so not mounted
  bool operator==(const OwnPartition&) const = default;
};
std::vector<OwnPartition> own_partitions(std::string_view storage_file);
// Returns its device, or "" if it is not damaged.
std::string damaged_device(std::string_view storage_file, std::string_view name);

enum class Verdict : uint8_t { kClean, kRepaired, kFailed };
std::string_view verdict_name(Verdict verdict);

struct PartitionRepair {
  std::string name, device;
  Verdict verdict = Verdict::kFailed;
  std::vector<std::string> lines = {};  // what was lost, or why it failed
  bool operator==(const PartitionRepair&) const = default;
};

struct Report {
  std::string boot_id;
  std::vector<PartitionRepair> repairs;
  bool operator==(const Report&) const = default;
};

// File names come from a damaged disk, so all but printable ASCII becomes '?'.
std::string write_report(const Report& report);
// Passes over lines that it does not know. Another format gives an empty report.
Report read_report(std::string_view text);

}  // namespace steppe::repair
