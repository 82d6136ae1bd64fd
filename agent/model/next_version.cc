#include "agent/model/next_version.h"

#include <algorithm>
#include <array>

#include "agent/model/pinned_image.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr const char* kNextVersionField = "NextJobVersion";
constexpr const char* kVersionDetail = "job_version";
constexpr const char* kStageDetail = "stage";
constexpr const char* kFailingDetail = "failing";
constexpr std::array<std::string_view, 4> kUpdateStages{"downloading", "locked", "ready", "failed"};

std::optional<UpdateReport> report_in(const schema::TaskEvent& event) {
  const auto& details = event.details();
  if (event.type() != kPreparingUpdateEvent || !details.contains(kVersionDetail) || !details.contains(kStageDetail))
    return std::nullopt;

  const auto version = parse_uint(details.at(kVersionDetail));
  const auto* stage = std::ranges::find(kUpdateStages, details.at(kStageDetail));
  if (!version.ok() || stage == kUpdateStages.end()) return std::nullopt;
  return UpdateReport{*version,
                      static_cast<UpdateReport::Stage>(stage - kUpdateStages.begin()),
                      event.display_message(),
                      {event.time()},
                      details.contains(kFailingDetail)};
}

// The same text may name another image by the time of the update.
bool may_have_moved(std::string_view image) {
  const std::string_view name = image.substr(image.rfind('/') + 1);
  return image.contains("${") || !name.contains(':') || name.ends_with(":latest");
}

}  // namespace

// The entry comes first, since readers take the last one for the newest change of status.
void ask_for_version(schema::Allocation& alloc, uint64_t version, WallTime now) {
  auto& states = *alloc.mutable_alloc_states();
  if (!asked_version(alloc)) {
    states.Add();
    std::rotate(states.begin(), states.end() - 1, states.end());
  }

  states[0].set_field(kNextVersionField);
  states[0].set_value(std::to_string(version));
  states[0].set_time(now.unix_ns);
}

std::optional<uint64_t> asked_version(const schema::Allocation& alloc) {
  if (alloc.alloc_states().empty() || alloc.alloc_states(0).field() != kNextVersionField) return std::nullopt;
  return parse_uint(alloc.alloc_states(0).value()).value_or(0);
}

void add_update_report(const UpdateReport& report, schema::Allocation& status) {
  auto& tasks = *status.mutable_task_states();
  const auto rank = [](const auto& task) { return std::pair(task.second.state() == "dead", task.first); };
  const auto first =
      std::min_element(tasks.begin(), tasks.end(), [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  if (first == tasks.end()) return;

  auto& events = *first->second.mutable_events();
  schema::TaskEvent& event = *events.Add();
  event.set_type(kPreparingUpdateEvent);
  event.set_time(report.time.unix_ns);
  event.set_display_message(report.message);
  (*event.mutable_details())[kVersionDetail] = std::to_string(report.version);
  (*event.mutable_details())[kStageDetail] = std::string(kUpdateStages.at(static_cast<size_t>(report.stage)));
  if (report.failing) (*event.mutable_details())[kFailingDetail] = "true";

  for (int i = events.size() - 1; i > 0 && events[i - 1].time() > report.time.unix_ns; --i)
    events.SwapElements(i - 1, i);
}

std::optional<UpdateReport> update_report(const schema::Allocation& alloc) {
  for (const auto& [name, task] : alloc.task_states()) {
    for (const schema::TaskEvent& event : task.events()) {
      if (auto report = report_in(event)) return report;
    }
  }
  return std::nullopt;
}

bool needs_downloads(const schema::TaskGroup& before, const schema::TaskGroup& after) {
  return std::ranges::any_of(after.tasks(), [&](const schema::Task& task) {
    if (!task.artifacts().empty()) return true;

    const std::string image = image_of(task);
    if (image.empty()) return false;
    const auto has_digest = [&](const schema::Task& old) {
      return old.image_pin().digest() == task.image_pin().digest();
    };
    return may_have_moved(image) || std::ranges::none_of(before.tasks(), has_digest) ||
           task.config().contains("force_pull") || !std::ranges::contains(before.tasks(), image, image_of);
  });
}

}  // namespace steppe::model
