#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/ingress/route_table.h"

namespace steppe::schema {
class TaskState;
}

// Tells which routes Caddy has loaded (decision 0416). Each Caddyfile has the modify index of the variable that it was
// made from, and the job's script logs that index with Caddy's answer. Pure.
namespace steppe::ingress {

// A report is this, "loaded" or "refused", the index, and for a refusal Caddy's last line.
inline constexpr std::string_view kReportPrefix = "Caddyfile report: ";

struct LoadState {
  enum class Source : uint8_t { kNone, kReports, kTaskEvents };

  Source source = Source::kNone;
  uint64_t loaded_index = 0;  // only from reports
  std::string failure;  // why the latest file was refused; empty if it was loaded
  std::string write_failure = {};  // why the node has not written a later one
  friend bool operator==(const LoadState&, const LoadState&) = default;
};

// False for the job of release 0.2.0, and for one whose owner has removed the reports.
bool reports_loads(const schema::Job& job);
// `lines` are of the task's log, the oldest first.
LoadState read_load_reports(const std::vector<std::string>& lines);
// For a job without reports. Events say only whether the latest reload has failed.
LoadState read_load_events(const schema::TaskState& task);

// Returns why the node has not written the latest Caddyfile, or "".
std::string read_write_failure(const schema::TaskState& task);

// For a row's load_failure.
bool is_write_failure(std::string_view failure);
std::string load_failure_text(std::string_view failure);

// Makes pending or failed those served routes that Caddy has not loaded, and records a failure in the ingress's own row.
// From `variable_index` on, the variable has the sites that belong to `rows`.
void mark_unloaded_routes(Rows& rows, const Rows& before, const LoadState& state, uint64_t variable_index);

}  // namespace steppe::ingress
