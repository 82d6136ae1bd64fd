#include "agent/cli/core/stragglers.h"
#include "agent/model/updates/report_event.h"

#include <algorithm>
#include <format>
#include <set>

namespace steppe::cli {
namespace {

constexpr std::string_view kOfflineReason = "The node is offline";

}  // namespace

std::vector<Straggler> stragglers(const schema::JobAllocationsReply& allocs, uint64_t job_version) {
  std::vector<Straggler> found;
  for (const schema::AllocListStub& stub : allocs.allocations()) {
    const bool offline = stub.client_status() == "unknown";
    const bool live = offline || stub.client_status() == "running" || stub.client_status() == "pending";
    if (!live || stub.job_version() >= job_version) continue;

    schema::Allocation states;
    *states.mutable_task_states() = stub.task_states();
    const auto report = model::report_in_events(states);
    const bool stop_waits = stub.desired_status() != "run";
    if (stop_waits && !report) continue;

    Straggler& one = found.emplace_back(Straggler{stub.id(), stub.node_name(), stub.job_version()});
    if (offline) {
      one.reason = kOfflineReason;
      one.holds_up = true;
    } else if (report && (report->version() == job_version || stop_waits)) {
      one.reason = report->message();
      one.holds_up =
          report->stage() != schema::UpdateReport::READY && report->stage() != schema::UpdateReport::DOWNLOADED;
    }
  }
  return found;
}

std::string show_stragglers(const std::vector<Straggler>& all, uint64_t job_version) {
  constexpr size_t kMostNamed = 10;
  std::set<std::string> nodes, offline;
  std::string lines;
  size_t named = 0;

  for (const Straggler& one : all) {
    nodes.insert(one.node);
    if (one.reason == kOfflineReason) offline.insert(one.node);
    else if (!one.reason.empty() && ++named <= kMostNamed)
      lines += std::format("\n{}, allocation {:.8}: {}", one.node, one.alloc_id, one.reason);
  }

  if (named > kMostNamed) lines += std::format("\nand {} more", named - kMostNamed);
  return std::format("{} {} behind version {} ({} offline){}", nodes.size(),
                     nodes.size() == 1 ? "node is" : "nodes are", job_version, offline.size(), lines);
}

}  // namespace steppe::cli
