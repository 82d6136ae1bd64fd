#include "agent/server/fleets/release.h"

#include <algorithm>
#include <format>

#include "agent/fleets/fleet.h"
#include "agent/fleets/rules.h"
#include "agent/fleets/selector.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/fleets/device_status.h"
#include "agent/server/jobs/job_items.h"
#include "agent/server/nodes/node_selection.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::bad_request;
using Devices = std::vector<schema::JobDevice>;

endpoint::Outcome<> check_release(const schema::Job& job, const schema::JobReleaseRequest& request) {
  if (job.type() != "system")
    return bad_request(std::format("job \"{}\" is a {} job, and only a system job has a version for each device",
                                   job.id(), job.type()));
  if (request.follow() && (request.hold() || request.has_version()))
    return bad_request("devices that follow the job cannot be held, or be given a version");
  if (request.remove()) return {};

  if (job.stop()) return bad_request(std::format("job \"{}\" is stopped: start it first", job.id()));
  if (model::verdict_policy(job).scope == model::VerdictPolicy::Scope::kJob)
    return bad_request(
        std::format("job \"{}\" is judged as a whole: remove its meta {}", job.id(), job_settings::kVerdict.key));
  return {};
}

// Some devices of a large fleet are always behind, so a hold of all takes the version that most run.
endpoint::Outcome<uint64_t> version_to_hold(const Devices& devices, const schema::JobReleaseRequest& request,
                                            uint64_t newest) {
  std::map<uint64_t, int> counts;
  for (const schema::JobDevice& device : devices) {
    if (device.has_version()) ++counts[device.version()];
  }
  if (counts.empty()) return newest;
  if (counts.size() > 1 && !fleets::selects_all(request.selector())) {
    return bad_request(std::format("these devices run versions from {} to {}: name the one to hold them on",
                                   counts.begin()->first, counts.rbegin()->first));
  }
  return std::ranges::max_element(counts, {}, [](const auto& entry) { return entry.second; })->first;
}

void change_rules(const schema::JobReleaseRequest& request, uint64_t version, schema::JobReleases& releases) {
  schema::VersionRule rule;
  *rule.mutable_selector() = request.selector();
  rule.set_hold(request.hold());
  if (!request.follow()) rule.set_version(version);

  const bool is_plain = !request.hold() && !request.follow() && !request.has_version();
  if (is_plain && !fleets::is_gated(releases)) fleets::remove_rule(releases, request.selector());
  else fleets::set_rule(releases, rule);
}

// Selected devices try the version again. After a release that names it, the others' failures no longer stop it.
void clear_failures(const state::Snapshot& snapshot, const state::JobView& job,
                    const schema::JobReleaseRequest& request, uint64_t version, ItemBatch& batch) {
  const std::string prefix = fleets::job_prefix(job.ns(), job.id());
  tables::kJobDevices.each(snapshot, prefix, [&](const state::ItemView& item, schema::DeviceRecord& record) {
    if (!record.has_failure() || record.failure().version() != version) return;

    const Result<NodeId> id = NodeId::parse(item.id().substr(prefix.size()));
    const auto node = id.ok() ? snapshot.node(*id) : std::nullopt;
    const bool is_selected =
        node && !fleets::selects_all(request.selector()) && fleets::selects(snapshot, request.selector(), *node);
    if (is_selected || record.failure().retry_at() != 0) record.clear_failure();
    else if (request.has_version()) record.mutable_failure()->set_blame(schema::DeviceFailure::DEVICE);
    else return;
    batch.put(tables::kJobDevices, item.id(), record).if_index(item.modify_index());
  });
}

endpoint::Outcome<> lift_stop(const schema::JobReleaseRequest& request, uint64_t version,
                              schema::JobReleases& releases) {
  auto& stopped = *releases.mutable_stopped();
  const auto found = std::ranges::find(stopped, version, &schema::StoppedVersion::version);
  if (found == stopped.end() || request.follow()) return {};
  if (!request.has_version()) {
    return bad_request(std::format("version {} was stopped: {}. Name the version to release it all the same", version,
                                   found->reason()));
  }
  stopped.erase(found);
  return {};
}

void name_devices(const state::Snapshot& snapshot, const Devices& devices, const schema::JobReleases& releases,
                  const schema::JobReleaseRequest& request, schema::JobReleaseReply& reply) {
  for (const schema::JobDevice& device : devices) {
    const state::NodeView node = *snapshot.node(*NodeId::parse(device.node_id()));
    const auto holds_it = [&](const schema::VersionRule& rule) {
      return rule.hold() && !fleets::selects_all(rule.selector()) && fleets::selects(snapshot, rule.selector(), node);
    };
    const bool is_concerned = request.remove() || (request.hold() && !fleets::selects_all(request.selector()));
    if (!is_concerned && std::ranges::any_of(releases.rules(), holds_it)) reply.add_held(device.node_name());
    else reply.add_nodes(device.node_name());
  }
}

}  // namespace

endpoint::Outcome<ItemBatch> plan_release(const state::Snapshot& snapshot, const state::JobView& job,
                                          schema::JobReleaseRequest request, schema::JobReleaseReply& reply) {
  STEPPE_TRY_VOID(check_release(job.decode(), request));
  if (const auto resolved = resolve_nodes(snapshot, *request.mutable_selector()); !resolved.ok() && !request.remove())
    return resolved.error();

  Devices devices;
  const schema::JobDevices all = describe_devices(snapshot, job);
  for (const schema::JobDevice& device : all.devices()) {
    if (fleets::selects(snapshot, request.selector(), *snapshot.node(*NodeId::parse(device.node_id()))))
      devices.push_back(device);
  }

  ItemBatch batch;
  schema::JobReleases releases = fleets::stored_releases(snapshot, job);
  if (request.remove()) {
    if (!fleets::remove_rule(releases, request.selector()))
      return bad_request("no rule of the job has these selectors");
  } else {
    if (devices.empty() && !fleets::selects_all(request.selector()))
      return bad_request(std::format("no device of job \"{}\" matches these selectors", job.id()));

    uint64_t version = request.has_version() ? request.version() : job.version();
    if (request.hold() && !request.has_version()) {
      STEPPE_TRY(version, version_to_hold(devices, request, job.version()));
    }
    const std::optional<schema::Job> spec = kept_version(snapshot, job, version);
    if (!spec || spec->stop())
      return bad_request(std::format("job \"{}\" has no version {} that devices could run", job.id(), version));

    if (!request.hold()) STEPPE_TRY_VOID(lift_stop(request, version, releases));
    if (!request.hold()) clear_failures(snapshot, job, request, version, batch);
    change_rules(request, version, releases);
    if (releases.rules_size() > fleets::kMaxVersionRules)
      return bad_request(std::format("a job has at most {} rules: select by meta instead", fleets::kMaxVersionRules));

    batch.put(tables::kDeviceVersions, fleets::version_key(job.ns(), job.id(), version), *spec);
    reply.set_version(version);
  }

  name_devices(snapshot, devices, releases, request, reply);
  const std::string key = state::job_key(job.ns(), job.id());
  batch.put(tables::kJobReleases, key, releases).if_index(tables::kJobReleases.row_index(snapshot, key));
  return batch;
}

}  // namespace steppe::server
