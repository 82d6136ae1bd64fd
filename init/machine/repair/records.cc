#include "init/machine/repair/records.h"

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"

namespace steppe::repair {
namespace {

constexpr std::string_view kReportHead = "steppe-repair 1\n", kReportLine = "line ";
constexpr std::array<std::string_view, 3> kVerdictNames{"clean", "repaired", "failed"};

std::string printable_ascii(std::string_view text) {
  std::string out(text);
  std::ranges::replace_if(out, [](char c) { return c < ' ' || c > '~'; }, '?');
  return out;
}

}  // namespace

std::vector<OwnPartition> own_partitions(std::string_view storage_file) {
  std::vector<OwnPartition> partitions;
  for (const std::string_view line : split(storage_file, '\n')) {
    std::vector<std::string_view> words = split(line, ' ');
    const bool is_damaged = words.front() == "damaged";
    if (is_damaged) words.erase(words.begin());

    if (words.size() >= 2 && (words[0] == "state" || words[0] == "data") && words[1].starts_with("/dev/"))
      partitions.push_back({std::string(words[0]), printable_ascii(words[1]), is_damaged});
  }
  return partitions;
}

std::string damaged_device(std::string_view storage_file, std::string_view name) {
  for (const OwnPartition& partition : own_partitions(storage_file)) {
    if (partition.is_damaged && partition.name == name) return partition.device;
  }
  return "";
}

std::string_view verdict_name(Verdict verdict) { return kVerdictNames.at(static_cast<size_t>(verdict)); }

std::string write_report(const Report& report) {
  std::string text = std::format("{}boot {}\n", kReportHead, report.boot_id);
  for (const PartitionRepair& one : report.repairs) {
    text += std::format("partition {} {} {}\n", one.name, one.device, verdict_name(one.verdict));
    for (const std::string& line : one.lines) text += std::format("{}{}\n", kReportLine, printable_ascii(line));
  }
  return text;
}

Report read_report(std::string_view text) {
  Report report;
  if (!text.starts_with(kReportHead)) return report;

  for (const std::string_view raw : split(text, '\n')) {
    const std::string line = printable_ascii(raw);
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() == 2 && words[0] == "boot") report.boot_id = words[1];
    if (line.starts_with(kReportLine) && !report.repairs.empty())
      report.repairs.back().lines.push_back(line.substr(kReportLine.size()));
    if (words.size() != 4 || words[0] != "partition") continue;

    const auto* const name = std::ranges::find(kVerdictNames, words[3]);
    const auto verdict =
        name == kVerdictNames.end() ? Verdict::kFailed : static_cast<Verdict>(name - kVerdictNames.begin());
    report.repairs.push_back({std::string(words[1]), std::string(words[2]), verdict});
  }
  return report;
}

}  // namespace steppe::repair
