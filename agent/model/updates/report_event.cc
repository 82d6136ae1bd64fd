#include "agent/model/updates/report_event.h"

#include <algorithm>
#include <array>

#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr const char* kPreparingUpdateEvent = "Preparing Update";
constexpr const char* kVersionDetail = "job_version";
constexpr const char* kStageDetail = "stage";
constexpr const char* kFailingDetail = "failing";
// In the order of UpdateReport::Stage.
constexpr std::array<std::string_view, 5> kUpdateStages{"downloading", "locked", "ready", "failed", "downloaded"};

std::optional<schema::UpdateReport> report_in(const schema::TaskEvent& event) {
  const auto& details = event.details();
  if (event.type() != kPreparingUpdateEvent || !details.contains(kVersionDetail) || !details.contains(kStageDetail))
    return std::nullopt;

  const auto version = parse_uint(details.at(kVersionDetail));
  const auto* stage = std::ranges::find(kUpdateStages, details.at(kStageDetail));
  if (!version.ok() || stage == kUpdateStages.end()) return std::nullopt;

  schema::UpdateReport report;
  report.set_version(*version);
  report.set_stage(static_cast<schema::UpdateReport::Stage>(stage - kUpdateStages.begin()));
  report.set_message(event.display_message());
  report.set_time(event.time());
  if (details.contains(kFailingDetail) || report.stage() == schema::UpdateReport::FAILED)
    report.set_trouble(schema::UpdateReport::SOURCE);
  return report;
}

}  // namespace

void add_report_event(const schema::UpdateReport& report, schema::Allocation& status) {
  auto& tasks = *status.mutable_task_states();
  const auto rank = [](const auto& task) { return std::pair(task.second.state() == "dead", task.first); };
  const auto first =
      std::min_element(tasks.begin(), tasks.end(), [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  if (first == tasks.end()) return;

  auto& events = *first->second.mutable_events();
  schema::TaskEvent& event = *events.Add();
  event.set_type(kPreparingUpdateEvent);
  event.set_time(report.time());
  event.set_display_message(report.message());

  auto& details = *event.mutable_details();
  details[kVersionDetail] = std::to_string(report.version());
  details[kStageDetail] = std::string(kUpdateStages.at(static_cast<size_t>(report.stage())));
  if (report.trouble() != schema::UpdateReport::NONE) details[kFailingDetail] = "true";

  for (int i = events.size() - 1; i > 0 && events[i - 1].time() > report.time(); --i) events.SwapElements(i - 1, i);
}

std::optional<schema::UpdateReport> report_in_events(const schema::Allocation& alloc) {
  for (const auto& [name, task] : alloc.task_states()) {
    for (const schema::TaskEvent& event : task.events()) {
      if (auto report = report_in(event)) return report;
    }
  }
  return std::nullopt;
}

}  // namespace steppe::model
