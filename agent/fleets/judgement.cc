#include "agent/fleets/judgement.h"

#include <algorithm>
#include <format>
#include <ranges>

#include "agent/fleets/comparison.h"
#include "agent/fleets/probation.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/node_class.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/protocol.h"
#include "agent/schema/task_cause.h"
#include "agent/state/edge/edge_nodes.h"
#include "init/base/text.h"

namespace steppe::fleets {
namespace {

using state::AllocView;

constexpr size_t kLongestSetback = 300, kDevicesInReason = 3;
constexpr std::string_view kTellingEvents[] = {
    "Terminated",        "Driver Failure",   "Setup Failure",   "Failed Artifact Download",
    "Failed Validation", "Task hook failed", "Alloc Unhealthy", "Disk Resources Exceeded"};

std::string shortened(std::string_view text) { return to_utf8(text.substr(0, kLongestSetback)); }

bool lacks_own_variable(const schema::TaskEvent& event) {
  const schema::TaskCause cause = schema::TaskCause::read_from(event.details());
  return cause.kind == schema::TaskCause::Kind::kVariableMissing && cause.subject.starts_with("nomad/nodes/");
}

bool waits_for_servers(const schema::TaskEvent& event) {
  const schema::TaskCause cause = schema::TaskCause::read_from(event.details());
  return event.type() == "Task Setup" && cause.kind == schema::TaskCause::Kind::kWaiting && cause.subject.empty();
}

// A wait for a variable says more than the end of the task that follows it.
const schema::TaskEvent* telling_event(const schema::TaskState& task) {
  const auto newest_first = task.events() | std::views::reverse;
  const auto has_cause = [](const schema::TaskEvent& event) { return event.details().contains("cause"); };
  if (const auto wait = std::ranges::find_if(newest_first, has_cause);
      task.started_at() == 0 && wait != newest_first.end())
    return &*wait;

  const auto found = std::ranges::find_if(
      newest_first, [](const schema::TaskEvent& event) { return std::ranges::contains(kTellingEvents, event.type()); });
  return found == newest_first.end() ? nullptr : &*found;
}

std::optional<Setback> failed_download(const AllocView& alloc, uint64_t wanted) {
  if (alloc.client_terminal() || !state::may_prepare_update(alloc)) return std::nullopt;

  const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
  const auto report = model::update_report(whole);
  if (!report || report->stage() != schema::UpdateReport::FAILED || report->version() != wanted) return std::nullopt;
  const bool answers_order = model::ordered_version(whole, alloc.job().version()) == wanted &&
                             (report->turn() == whole.update_order().turn() || !whole.update_order().has_version());
  if (!answers_order && !alloc.terminal()) return std::nullopt;

  const bool lacks_room = report->trouble() == schema::UpdateReport::NO_ROOM;
  return Setback{wanted, lacks_room ? schema::DeviceFailure::NO_ROOM : schema::DeviceFailure::DOWNLOAD,
                 shortened(report->message()), whole.id()};
}

Duration probation_of(const Fleet& fleet, const schema::Job& job) {
  const job_settings::Value asked = job_settings::kProbation.of(job);
  if (!asked.is_given && fleet.releases().no_late_verdicts()) return {};
  return asked.duration.value_or(Duration());
}

// Without a probation a verdict is final, also one that arrives together with the allocation's later failure.
void excuse_late_failures(const std::vector<AllocView>& allocs, DeviceSight& sight, schema::DeviceRecord& record) {
  for (const AllocView& alloc : allocs) {
    if (!has_failed(alloc) || !alloc.healthy().value_or(false)) continue;
    const auto setback = std::ranges::find(sight.setbacks, alloc.id().text(), &Setback::alloc_id);
    if (setback == sight.setbacks.end() || setback->version == record.good_version()) continue;

    record.set_broken(setback->message);
    record.set_judged_index(std::max(record.judged_index(), setback->alloc_index));
    sight.setbacks.erase(setback);
  }
}

DeviceSight sight_of(const Fleet& fleet, const Comparison& others, const state::NodeView& node,
                     const std::vector<AllocView>& allocs) {
  DeviceSight sight{.wanted = fleet.wanted(node), .target = fleet.target(node)};
  sight.wanted_is_stopped = fleet.stopped(sight.wanted) != nullptr;

  const schema::Job& target = *fleet.version(sight.target);
  const schema::DeviceRecord& record = fleet.record(node.id());
  std::vector<AllocView> of_present_groups;
  for (const AllocView& alloc : allocs) {
    // One that was updated in place may be older than the last that was judged.
    const bool is_overlooked = !alloc.terminal() && has_failed(alloc) && alloc.job().version() == sight.target &&
                               record.broken().empty() &&
                               (!record.has_failure() || record.failure().version() != sight.target);
    if (fleet.is_unjudged(alloc) || is_overlooked) sight.setbacks.push_back(setback_of(alloc, node));
    if (auto download = failed_download(alloc, sight.wanted)) sight.setbacks.push_back(*std::move(download));
    if (!alloc.terminal() || std::ranges::contains(target.task_groups(), alloc.task_group(), &schema::TaskGroup::name))
      of_present_groups.push_back(alloc);
  }
  sight.working = working_version(of_present_groups);
  sight.stays_for_its_data = fleet.stays_for_its_data(node);
  // Allocations keep their verdicts after a late failure. A device that stays keeps its failure until that has counted.
  const bool keeps_failure = sight.working != sight.target || (sight.stays_for_its_data && !sight.wanted_is_stopped);
  if (record.failure().late() && sight.working == record.failure().version() && keeps_failure) sight.working.reset();

  // A service's instance may have been placed on another node.
  const bool has_left = node.status() == state::NodeStatus::kReady && target.type() == "service" &&
                        std::ranges::all_of(allocs, [](const AllocView& alloc) {
                          return alloc.desired_status() != state::DesiredStatus::kRun ||
                                 (alloc.terminal() && !alloc.decode(state::WithJob::kNo).next_allocation().empty());
                        });
  const bool has_no_way = record.failure().version() == sight.target && sight.setbacks.empty();
  const bool is_in_pool = target.node_pool() == "all" || target.node_pool() == node.pool();
  sight.can_go_back = node.eligible() && !node.draining() && is_in_pool && !has_left && !has_no_way;

  sight.is_outage = others.is_outage(sight.wanted);
  sight.others_doubt = others.is_doubted(record.failure().version());
  sight.others_confirm = others.is_confirmed(record.failure().version());
  return sight;
}

// Checks say nothing while a task restarts, or after all have completed.
bool is_at_work(const schema::Allocation& alloc) {
  const auto runs = [](const auto& task) { return task.second.state() == "running"; };
  const auto restarts = [](const auto& task) {
    return task.second.state() == "pending" && task.second.started_at() != 0;
  };
  return alloc.client_status() == "running" && std::ranges::any_of(alloc.task_states(), runs) &&
         std::ranges::none_of(alloc.task_states(), restarts);
}

// The own check of a task without services is in no catalogue, so only its events tell.
bool fails_own_check(const schema::TaskState& task) {
  for (const schema::TaskEvent& event : task.events() | std::views::reverse) {
    if (task.state() != "running" || event.type() == "Started") break;
    const auto status = event.details().find(model::kTaskCheckStatus);
    if (status != event.details().end()) return status->second == "critical";
  }
  return false;
}

std::optional<FailingCheck> failing_check_of(const AllocView& alloc, const schema::Allocation& whole,
                                             const schema::Job& job, const Surroundings& around) {
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr || group->update().health_check() == "task_states") return std::nullopt;

  const bool own_fails =
      std::ranges::any_of(whole.task_states(), [](const auto& task) { return fails_own_check(task.second); });
  const std::string why = own_fails ? "its health check fails" : around.failing_check(alloc);
  if (why.empty()) return std::nullopt;

  const Duration usual(group->update().healthy_deadline());
  return FailingCheck{std::format("group \"{}\": {}", group->name(), why), alloc.id().text(),
                      job_settings::kCheckDeadline.of(job, *group).duration.value_or(usual)};
}

// An allocation that has gone back in place still lists the crashes of the version that failed.
bool predates_failure(const schema::DeviceFailure& failure, const std::vector<AllocView>& allocs,
                      const AllocView& alloc) {
  if (!failure.late() || failure.blame() != schema::DeviceFailure::UNDECIDED) return false;
  const auto failed =
      std::ranges::find(allocs, failure.alloc_id(), [](const AllocView& one) { return one.id().text(); });
  return failed != allocs.end() && alloc.create_index() <= failed->create_index();
}

Conduct conduct_of(const Fleet& fleet, const schema::Job& job, const state::NodeView& node,
                   const std::vector<AllocView>& allocs, const Surroundings& around) {
  const auto is_wanted = [](const AllocView& alloc) { return alloc.desired_status() == state::DesiredStatus::kRun; };
  Conduct conduct{.probation = probation_of(fleet, job),
                  .is_observed = node.status() == state::NodeStatus::kReady,
                  .is_interrupted = std::ranges::none_of(allocs, is_wanted),
                  .is_eligible = node.eligible()};

  for (const AllocView& alloc : allocs) {
    const bool is_other = alloc.job().version() != job.version();
    conduct.is_interrupted = conduct.is_interrupted || (is_other && !alloc.terminal());
    if (is_other || (alloc.terminal() && !has_failed(alloc))) continue;

    const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
    if (!predates_failure(fleet.record(node.id()).failure(), allocs, alloc))
      std::ranges::move(crashes_of(whole), std::back_inserter(conduct.crashes));
    if (alloc.terminal()) continue;

    if (model::has_paused_task(whole) || alloc.client_status() == state::ClientStatus::kUnknown)
      conduct.is_observed = false;
    if (!alloc.healthy().value_or(false)) continue;

    conduct.healthy_at = std::max(conduct.healthy_at, WallTime{whole.deployment_status().timestamp()});
    conduct.has_own_verdict =
        conduct.has_own_verdict || whole.deployment_status().modify_index() > job.job_modify_index();

    if (!conduct.check && is_at_work(whole)) conduct.check = failing_check_of(alloc, whole, job, around);
  }

  std::ranges::sort(conduct.crashes, {}, [](const Crash& crash) { return std::tie(crash.at.unix_ns, crash.task); });
  return conduct;
}

// Lets the other devices decide whether this one may fail its probation now, and whether as their control.
void watch_beside_others(const schema::DeviceRecord& before, Conduct conduct, const DeviceSight& sight, WallTime now,
                         Comparison& others, schema::DeviceRecord& record) {
  const uint64_t version = record.good_version();
  conduct.awaits_control = others.awaits_control(version);
  conduct.awaits_its_end = others.is_outage(version) || (sight.stays_for_its_data && sight.wanted == version);
  conduct.would_be_control = !sight.stays_for_its_data && others.needs_control(version, before);

  watch_probation(before, conduct, now, record);
  if (record.good_version() != version && record.failure().is_control()) others.note_control(version);
}

// Names the first few devices whose failure on `version` passes `counts`, and quotes the first.
std::string name_failures(const state::Snapshot& snapshot, const Fleet& fleet, uint64_t version,
                          bool (*counts)(const schema::DeviceFailure&)) {
  std::map<std::string, std::string> messages;  // by the device's name
  for (const auto& [id, record] : fleet.records()) {
    const auto node = snapshot.node(id);
    if (node && record.has_failure() && record.failure().version() == version && counts(record.failure()))
      messages.emplace(node->name(), record.failure().message());
  }
  if (messages.empty()) return {};

  std::vector<std::string> names;
  for (const std::string& name : messages | std::views::keys | std::views::take(kDevicesInReason))
    names.push_back(name);
  const size_t more = messages.size() - names.size();
  return std::format("{}{}: {}", join(names, ", "), more == 0 ? "" : std::format(" and {} more", more),
                     messages.begin()->second);
}

}  // namespace

std::string why_stop(const state::Snapshot& snapshot, const Fleet& fleet, uint64_t version) {
  using Failure = schema::DeviceFailure;
  const Tally& count = fleet.tally(version);
  if (count.blamed > fleet.allowed_failures(version) || count.blamed_late > fleet.allowed_late_failures(version)) {
    const auto is_blamed = [](const Failure& failure) { return failure.blame() == Failure::VERSION; };
    return "Failed due to unhealthy allocations on " + name_failures(snapshot, fleet, version, is_blamed);
  }

  const bool has_no_chance = count.healthy + count.trying + count.undecided == 0;
  if (!has_no_chance || count.unable == 0) return {};

  const auto is_download = [](const Failure& failure) { return failure.kind() == Failure::DOWNLOAD; };
  const std::string downloads = name_failures(snapshot, fleet, version, is_download);
  if (!downloads.empty() && (count.unable >= kUnableDevices || count.untried == 0))
    return "Failed due to a download on " + downloads;

  const auto is_variable = [](const Failure& failure) { return failure.kind() == Failure::OWN_VARIABLE; };
  if (count.unable < kUnableDevices) return {};
  return "Failed due to a missing variable on " + name_failures(snapshot, fleet, version, is_variable);
}

Setback setback_of(const AllocView& alloc, const state::NodeView& node) {
  const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
  Setback setback{.version = alloc.job().version(),
                  .message = alloc.client_terminal() ? whole.client_description() : "it did not become healthy in time",
                  .alloc_id = whole.id(),
                  .alloc_index = alloc.create_index()};

  // A task that has failed says more than the others, which were ended with it.
  std::map<std::pair<bool, std::string>, const schema::TaskEvent*> events;
  for (const auto& [name, task] : whole.task_states()) {
    if (const schema::TaskEvent* event = telling_event(task)) events[{!task.failed(), name}] = event;
  }
  for (const auto& [task, event] : events | std::views::reverse) {
    if (setback.kind == schema::DeviceFailure::OWN_VARIABLE) break;
    setback.message = std::format("task \"{}\": {}", task.second, event->display_message());
    if (lacks_own_variable(*event)) setback.kind = schema::DeviceFailure::OWN_VARIABLE;
    setback.lacked_servers = waits_for_servers(*event);
  }

  // A task starts as soon as the link is back, and so may run before the servers hear that it has missed its deadline.
  const auto has_crashed = [](const auto& task) { return task.second.failed() || task.second.restarts() > 0; };
  if (std::ranges::none_of(whole.task_states(), has_crashed)) {
    for (const auto& [name, task] : whole.task_states())
      setback.lacked_servers = setback.lacked_servers || std::ranges::any_of(task.events(), waits_for_servers);
  }

  // The error of a child process arrives without its errno.
  if (!state::node_attribute(node, model::kDiskFullAttribute).empty() || setback.message.contains("No space left"))
    setback.kind = schema::DeviceFailure::NO_ROOM;
  setback.message = setback.message.empty() ? "it has failed" : shortened(setback.message);
  return setback;
}

bool reverts(const schema::Job& job) {
  return std::ranges::any_of(job.task_groups(), [](const auto& group) { return group.update().auto_revert(); });
}

Judgement judge_fleet(const state::Snapshot& snapshot, const Fleet& fleet, const Surroundings& around) {
  Judgement out;
  std::set<uint64_t> wanted;
  for (const schema::VersionRule& rule : fleet.releases().rules()) {
    if (rule.has_version()) out.needed_versions.insert(rule.version());
  }

  Comparison others(snapshot, fleet, around.now);
  for (const auto& [id, allocs] : fleet.allocs()) {
    const auto node = snapshot.node(id);
    if (!node) continue;

    DeviceSight sight = sight_of(fleet, others, *node, allocs);
    schema::DeviceRecord record = fleet.record(id);
    if (!sight.setbacks.empty() && probation_of(fleet, *fleet.version(sight.target)) == Duration::zero())
      excuse_late_failures(allocs, sight, record);
    record = judge_device(std::move(record), sight, around.now);
    if (const schema::Job* good = record.has_good_version() ? fleet.version(record.good_version()) : nullptr)
      watch_beside_others(fleet.record(id), conduct_of(fleet, *good, *node, allocs, around), sight, around.now, others,
                          record);
    note_trouble(fleet.record(id), around.now, record);

    wanted.insert(sight.wanted);
    out.needed_versions.insert(sight.target);
    if (record.has_good_version()) out.needed_versions.insert(record.good_version());
    if (record.has_earlier_version()) out.needed_versions.insert(record.earlier_version());
    if (record.has_passed_version()) out.needed_versions.insert(record.passed_version());

    if (const auto next = next_look(record, around.now)) out.next_look = std::min(*next, out.next_look.value_or(*next));
    if (record.SerializeAsString() == fleet.record(id).SerializeAsString()) continue;
    record.set_job_create_index(fleet.releases().job_create_index());
    out.changed_records[id] = std::move(record);
  }

  for (const uint64_t version : out.changed_records.empty() ? wanted : std::set<uint64_t>()) {
    std::string reason = fleet.stopped(version) == nullptr ? why_stop(snapshot, fleet, version) : "";
    if (reason.empty()) continue;

    schema::StoppedVersion& stop = out.newly_stopped.emplace_back();
    stop.set_version(version);
    stop.set_reason(std::move(reason));
    stop.set_revert(reverts(*fleet.version(version)));
  }
  return out;
}

}  // namespace steppe::fleets
