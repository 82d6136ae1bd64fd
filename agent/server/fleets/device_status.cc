#include "agent/server/fleets/device_status.h"

#include <algorithm>

#include "agent/fleets/judgement.h"
#include "agent/model/constraint.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/updates/protocol.h"
#include "agent/scheduler/feasibility.h"
#include "agent/scheduler/group_ask.h"
#include "agent/schema/node.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"

namespace steppe::server {
namespace {

using state::AllocView;

void set_state(schema::JobDevice& device, std::string_view state, std::string reason = {}, std::string alloc_id = {}) {
  device.set_state(std::string(state));
  device.set_reason(std::move(reason));
  device.set_alloc_id(std::move(alloc_id));
}

class DeviceListing {
 public:
  DeviceListing(const state::Snapshot& snapshot, const state::JobView& job)
      : snapshot_(snapshot), job_(job.decode()), fleet_(fleets::Fleet::of(snapshot, job_)) {
    for (const AllocView& alloc : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent))
      allocs_[alloc.node_id()].push_back(alloc);
    for (auto& [node, own] : allocs_) std::ranges::stable_sort(own, {}, &AllocView::create_index);
  }

  schema::JobDevices list() {
    out_.set_version(job_.version());
    if (fleet_) {
      out_.set_judged_alone(true);
      *out_.mutable_rules() = fleet_->releases().rules();
      *out_.mutable_stopped() = fleet_->releases().stopped();
    }

    if (job_.type() == "system" && !job_.stop()) {
      snapshot_.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
        add(node, allocs_[node.id()]);
        return true;
      });
    } else if (job_.type() == "service") {
      for (const auto& [id, allocs] : allocs_) {
        if (const auto node = snapshot_.node(id)) add(*node, allocs);
      }
    }
    std::ranges::stable_sort(*out_.mutable_devices(), {}, &schema::JobDevice::node_name);
    return std::move(out_);
  }

 private:
  // Gives nothing for a node that the job is not meant for, or that its owner has closed.
  std::optional<std::string> why_not_running(const state::NodeView& view, const schema::Job& job) {
    if (job.type() != "system" || view.status() == state::NodeStatus::kDown || !view.eligible()) return std::nullopt;
    if (!scheduler::job_admits(job, view.datacenter(), view.pool())) return std::nullopt;

    const schema::Node node = view.decode();
    for (const schema::TaskGroup& group : job.task_groups()) {
      const scheduler::GroupAsk ask(job, group);
      const auto is_met = [&](const schema::Constraint* constraint) { return checker_.check(*constraint, node); };
      if (group.count() == 0 || !std::ranges::all_of(ask.constraints, is_met)) continue;

      if (view.status() != state::NodeStatus::kReady) return "the node is offline";
      if (state::is_below_floor(view)) return scheduler::kBelowFloor;
      const scheduler::Refusal refusal = scheduler::check_node(checker_, ask, node);
      return refusal.ok() ? "it is not placed yet, or the node has no room for it" : refusal.reason;
    }
    return std::nullopt;
  }

  // The newest allocation of each instance counts.
  static const AllocView* failed_one(const std::vector<AllocView>& allocs, const schema::Job& target) {
    std::map<std::string, const AllocView*> newest;
    for (const AllocView& alloc : allocs) {
      if (!alloc.terminal() ||
          std::ranges::contains(target.task_groups(), alloc.task_group(), &schema::TaskGroup::name))
        newest[alloc.name()] = &alloc;
    }
    for (const auto& [name, alloc] : newest) {
      if (fleets::has_failed(*alloc) && alloc->desired_status() == state::DesiredStatus::kRun) return alloc;
    }
    return nullptr;
  }

  static void list_groups(const std::vector<AllocView>& live, schema::JobDevice& device) {
    const auto has_started = [](const auto& task) { return task.second.started_at() != 0; };
    for (const AllocView& alloc : live) {
      schema::DeviceGroup& group = *device.add_groups();
      group.set_name(std::string(alloc.task_group()));
      group.set_version(alloc.job().version());
      group.set_started(alloc.client_status() == state::ClientStatus::kRunning ||
                        std::ranges::any_of(alloc.decode(state::WithJob::kNo).task_states(), has_started));
    }
    if (live.empty()) return;

    std::ranges::stable_sort(*device.mutable_groups(), {}, &schema::DeviceGroup::name);
    const auto rank = [](const schema::DeviceGroup& group) { return std::pair(!group.started(), group.version()); };
    device.set_version(std::ranges::min_element(device.groups(), {}, rank)->version());
  }

  // Of several groups, the one that holds the device up the most speaks for it.
  static void describe_progress(const std::vector<AllocView>& live, schema::JobDevice& device) {
    enum Weight : uint8_t { kNothing, kTurn, kPrepared, kStart, kPause, kDownload, kLock };
    Weight heaviest = kNothing;
    set_state(device, device_state::kCurrent);

    for (const AllocView& alloc : live) {
      const bool is_behind = alloc.job().version() != device.target() || alloc.terminal();
      const bool is_pending = alloc.client_status() == state::ClientStatus::kPending;
      if (!is_behind && !is_pending && !fleets::awaits_verdict(alloc)) continue;

      const std::string id = alloc.id().text();
      if (!device.online()) return set_state(device, device_state::kWaiting, "The node is offline", id);
      const auto offer = [&](Weight weight, std::string_view state, const std::string& reason) {
        if (weight > heaviest) set_state(device, state, reason, id);
        heaviest = std::max(heaviest, weight);
      };

      using Report = schema::UpdateReport;
      const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
      if (const auto report =
              is_behind && state::may_prepare_update(alloc) ? model::update_report(whole) : std::nullopt) {
        const bool has_files = report->stage() == Report::READY || report->stage() == Report::DOWNLOADED;
        if (report->stage() == Report::LOCKED) offer(kLock, device_state::kLocked, report->message());
        else offer(has_files ? kPrepared : kDownload, device_state::kUpdating, report->message());
      } else if (is_behind) {
        if (!alloc.terminal()) offer(kTurn, device_state::kWaiting, "");
      } else if (model::has_paused_task(whole)) {
        offer(kPause, device_state::kPaused, "Its verdict waits for the end of the pause");
      } else if (is_pending && std::ranges::any_of(whole.task_states(),
                                                   [](const auto& task) { return task.second.restarts() > 0; })) {
        offer(kStart, device_state::kUpdating, "A task is restarting");
      } else {
        offer(kStart, device_state::kUpdating,
              is_pending ? "Its tasks have yet to start" : "It has yet to become healthy");
      }
    }
  }

  static void describe_conduct(const schema::DeviceRecord& record, const std::vector<AllocView>& live,
                               schema::JobDevice& device) {
    const auto is_paused = [](const AllocView& alloc) {
      return model::has_paused_task(alloc.decode(state::WithJob::kNo));
    };
    const schema::Probation& probation = record.probation();
    if (std::ranges::any_of(live, is_paused)) set_state(device, device_state::kPaused);
    else if (!record.unsteady().empty()) set_state(device, device_state::kFailing, record.unsteady());
    else if (!probation.doubt().empty()) device.set_reason("On probation: " + probation.doubt());
    else if (record.has_probation() && !probation.excused()) device.set_reason("On probation");
  }

  void add(const state::NodeView& node, const std::vector<AllocView>& allocs) {
    schema::JobDevice device;
    device.set_target(fleet_ ? fleet_->target(node) : job_.version());
    std::vector<AllocView> live;
    for (const AllocView& alloc : allocs) {
      if (!alloc.client_terminal()) live.push_back(alloc);
    }
    list_groups(live, device);

    const schema::Job& target = fleet_ ? *fleet_->version(device.target()) : job_;
    const auto absence = live.empty() ? why_not_running(node, target) : std::nullopt;
    const AllocView* failed = failed_one(allocs, target);
    const bool awaits_rescheduling = failed != nullptr && job_.type() == "service" && !job_.stop() &&
                                     failed->decode(state::WithJob::kNo).next_allocation().empty();
    if (live.empty() && !absence && !awaits_rescheduling) return;

    device.set_node_id(node.id().text());
    device.set_node_name(std::string(node.name()));
    device.set_online(node.status() == state::NodeStatus::kReady);
    if (const schema::VersionRule* rule = fleet_ ? fleet_->rule_for(node) : nullptr)
      device.set_rule(rule->hold() ? "held" : "released");

    const schema::DeviceRecord& record = fleet_ ? fleet_->record(node.id()) : schema::DeviceRecord::default_instance();
    const schema::DeviceFailure& failure = record.failure();
    if (failed != nullptr) {
      set_state(device, device_state::kFailing, fleets::setback_of(*failed, node).message, failed->id().text());
    } else if (!record.broken().empty()) {
      set_state(device, device_state::kFailing, record.broken());
    } else if (absence) {
      set_state(device, device_state::kNotRunning, *absence);
    } else if (fleet_ && record.has_failure() && failure.version() == fleet_->wanted(node)) {
      const bool stays_on_it = failure.late() && device.target() == failure.version();
      set_state(device, stays_on_it ? device_state::kFailing : device_state::kLeftBehind, failure.message(),
                failure.alloc_id());
    } else {
      describe_progress(live, device);
      if (device.state() == device_state::kCurrent) describe_conduct(record, live, device);
    }
    *out_.add_devices() = std::move(device);
  }

  const state::Snapshot& snapshot_;
  const schema::Job job_;
  const std::optional<fleets::Fleet> fleet_;
  std::map<NodeId, std::vector<AllocView>> allocs_;  // the oldest first
  model::ConstraintChecker checker_;
  schema::JobDevices out_;
};

}  // namespace

schema::JobDevices describe_devices(const state::Snapshot& snapshot, const state::JobView& job) {
  return DeviceListing(snapshot, job).list();
}

}  // namespace steppe::server
