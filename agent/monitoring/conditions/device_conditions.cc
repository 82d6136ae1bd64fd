#include "agent/monitoring/conditions/device_conditions.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/fleets/turns.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/fleets/device_status.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

using DeviceList = std::vector<const schema::JobDevice*>;

template <class Test>
DeviceList devices_where(const schema::JobDevices& all, Test test) {
  DeviceList found;
  for (const schema::JobDevice& device : all.devices()) {
    if (test(device)) found.push_back(&device);
  }
  return found;
}

std::string names_of(const DeviceList& devices) {
  std::vector<std::string> names;
  names.reserve(devices.size());
  for (const schema::JobDevice* device : devices) names.push_back(device->node_name());
  return name_some(names);
}

void add_devices(const Kind& kind, const DeviceList& devices, std::string_view what, Advice next_step, Findings& out) {
  if (devices.empty()) return;

  const schema::JobDevice& first = *devices.front();
  const std::string example = devices.size() == 1 ? "" : std::format(". On {}", first.node_name());
  const std::string cause = std::format("{} {}{}: {}", what, names_of(devices), example, first.reason());
  out.add(kind, "", {cause, std::move(next_step), first.alloc_id()}).condition.set_count(std::ssize(devices));
}

void examine_versions(const state::Snapshot& snapshot, const state::JobView& job, const fleets::Fleet& fleet,
                      const schema::JobDevices& all, Findings& out) {
  const steps::Named named{job.ns(), job.id()};
  const auto node_of = [&](const schema::JobDevice& device) {
    return *snapshot.node(*NodeId::parse(device.node_id()));
  };
  std::set<uint64_t> wanted;
  for (const schema::JobDevice& device : all.devices()) wanted.insert(fleet.wanted(node_of(device)));

  const auto deployment = snapshot.latest_deployment(job.ns(), job.id());
  for (const uint64_t version : wanted) {
    const schema::StoppedVersion* stopped = fleet.stopped(version);
    const bool has_own_condition = version == job.version() && deployment && deployment->job_version() == version &&
                                   deployment->status() == state::DeploymentStatus::kFailed;
    if (stopped != nullptr && !has_own_condition) {
      out.add(kVersionStopped, std::to_string(version),
              {std::format("version {} reaches no further device: {}", version, stopped->reason()),
               "correct the job, run it again and release the new version. " + steps::job_devices(named) +
                   " shows the devices"});
    }

    const fleets::Tally& tally = fleet.tally(version);
    if (stopped != nullptr || tally.untried == 0 || (tally.healthy > 0 && !fleet.is_held_up(version))) continue;
    const std::set<NodeId> trying = fleets::devices_trying(snapshot, fleet, *fleet.version(version));
    const DeviceList awaited = devices_where(all, [&](const schema::JobDevice& device) {
      const state::NodeView node = node_of(device);
      const schema::DeviceFailure& failure = fleet.record(node.id()).failure();
      const bool owes_verdict = trying.contains(node.id()) || !fleet.record(node.id()).probation().doubt().empty();
      return !device.online() && node.eligible() && fleet.wanted(node) == version &&
             (failure.blame() == schema::DeviceFailure::UNDECIDED || owes_verdict);
    });
    if (awaited.empty()) continue;

    out.add(kUpdateWaits, std::to_string(version),
            {std::format("version {} waits for the verdict of {}, which went offline while trying it", version,
                         names_of(awaited)),
             "find out whether the version has cut the link. To go on without the device, run " +
                 steps::make_ineligible(awaited.front()->node_id())});
  }
}

}  // namespace

std::string name_some(const std::vector<std::string>& names) {
  constexpr size_t kMostNames = 5;
  if (names.size() <= kMostNames) return join(names, ", ");
  return std::format("{} and {} more", join({names.begin(), names.begin() + kMostNames}, ", "),
                     names.size() - kMostNames);
}

bool examine_devices(const state::Snapshot& snapshot, const state::JobView& job, const schema::Job& spec,
                     Findings& out) {
  const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, spec);
  if (!fleet) return false;

  const schema::JobDevices all = server::describe_devices(snapshot, job);
  const steps::Named named{job.ns(), job.id()};
  const auto is_left_behind = [](const schema::JobDevice& one) {
    return one.state() == server::device_state::kLeftBehind;
  };
  const DeviceList behind = devices_where(all, is_left_behind);
  Advice next_step = steps::job_devices(named) + " shows each cause";
  if (!behind.empty() && job.type() == state::JobType::kSystem)
    next_step += ". To let the device try again, run " + steps::release_to_device(named, behind.front()->node_id());
  add_devices(kDevicesLeftBehind, behind, "an earlier version runs on", std::move(next_step), out);

  const auto runs_nothing = [&](const schema::JobDevice& one) {
    return one.state() == server::device_state::kNotRunning &&
           snapshot.node(*NodeId::parse(one.node_id()))->placeable();
  };
  add_devices(kDevicesIdle, devices_where(all, runs_nothing), "the job does not run on",
              steps::job_devices(named) + " shows each cause", out);

  examine_versions(snapshot, job, *fleet, all, out);
  return true;
}

}  // namespace steppe::conditions
