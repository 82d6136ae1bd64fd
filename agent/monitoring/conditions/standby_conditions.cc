#include "agent/monitoring/conditions/standby_conditions.h"

#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/standby/standby_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

// A refresh has this long to catch up, as after a power cut.
constexpr Duration kLateCopyHold = std::chrono::minutes(1);

std::string time_of_copy(const schema::Standby& standby) {
  return format_rfc3339({standby.copied_at() / std::nano::den * std::nano::den});
}

steps::Copy standby_as_copy(const schema::Standby& standby) {
  const schema::InstanceName& instance = standby.instance();
  const std::string_view name = instance.name();
  return {{instance.namespace_(), instance.job_id().empty() ? name.substr(0, name.rfind('@')) : instance.job_id()},
          instance.name(),
          ""};
}

// A cluster's default asks for copies only where they can be made. A home that is unfit has a condition of its own.
bool is_worth_a_warning(const state::Snapshot& snapshot, const schema::Standby& standby, bool asked_for) {
  namespace faults = volumes::standby_fault;
  const std::string& fault = standby.fault();
  if (fault.empty()) return false;
  if (fault == faults::kSourceUnfit) {
    const auto home = tables::kHomes.find(snapshot, volumes::instance_key(standby.instance()));
    const schema::HomeCopy* copy = home ? volumes::home_copy(snapshot, *home) : nullptr;
    return copy != nullptr && !volumes::has_lost_data(snapshot, *home) &&
           volumes::find_node(snapshot, copy->node_id())->placeable() && (asked_for || standby.has_moment());
  }

  const bool is_a_limit = fault == faults::kNoNode || fault == faults::kNoRoom || fault == faults::kTooLarge ||
                          fault == faults::kUnsupported;
  return asked_for || standby.has_moment() || !is_a_limit;
}

Advice cure_for(const schema::Standby& standby) {
  namespace faults = volumes::standby_fault;
  std::string cure = "remove the cause";
  if (standby.fault() == faults::kNoNode) cure = "add a node that suits the job to its pool";
  if (standby.fault() == faults::kNoRoom) cure = "make room on that disk";
  if (standby.fault() == faults::kTooLarge)
    cure = std::format("set the job's meta {} to \"on\"", job_settings::kStandby.key);

  return cure + ", and run " + steps::refresh_standby(standby_as_copy(standby)) +
         std::format(". To do without a copy, set the job's meta {} to \"off\"", job_settings::kStandby.key);
}

// Returns whether the copy has one.
bool examine_flaws(const schema::Standby& standby, Findings& out) {
  std::vector<std::string> flaws;
  if (!standby.damage().empty()) flaws.push_back("is damaged: " + standby.damage());
  for (const schema::LeftOutVolume& part : standby.moment().left_out())
    flaws.push_back(std::format("lacks {} {}: {}", part.data().kind(), part.data().name(), part.error()));
  if (flaws.empty()) return false;

  const std::string& name = standby.instance().name();
  out.add(kStandbyStale, name,
          {std::format("the standby copy of {} never starts unasked, since it {}", name, join(flaws, "; it ")),
           cure_for(standby)});
  return true;
}

// A refresh that is slow, or waits for its turn, reports no fault.
void examine_age(const schema::Standby& standby, Duration interval, WallTime now, Findings& out) {
  if (!standby.has_moment() || out.before(now, WallTime{standby.copied_at()} + 2 * interval)) return;

  const std::string& name = standby.instance().name();
  const std::string cause =
      std::format("instance {} has no newer standby copy than that of {}, and is due one every {}", name,
                  time_of_copy(standby), format_duration(interval));
  const std::string step = std::format(
      "check the disks and the link of both nodes, or set the job's meta {} to a "
      "longer interval",
      job_settings::kStandby.key);
  out.add(kStandbyStale, name, {cause, step}).hold = kLateCopyHold;
}

}  // namespace

void examine_standbys(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  if (snapshot.item_index(tables::kStandbys) == 0) return;

  for (const volumes::DataSet& set :
       volumes::data_sets(snapshot, volumes::homes_of_job(snapshot, out.subject.space, out.subject.id))) {
    const schema::Standby& standby = set.standby;
    const auto has_data = [&](const schema::Home& home) { return !volumes::data_to_save(snapshot, home).empty(); };
    if (!standby.has_instance() || std::ranges::none_of(set.homes, has_data)) continue;
    const std::string& name = standby.instance().name();

    if (standby.failover().status() == volumes::kFailoverFailed) {
      out.add(kFailoverFailed, name,
              {std::format("instance {} has not failed over to node {}: {}", name, standby.failover().node_name(),
                           standby.failover().error()),
               "remove the cause, and run " + steps::fail_over(standby_as_copy(standby)) +
                   ". If that node has files of its own, give those up with " +
                   steps::fail_over_replacing(standby_as_copy(standby))});
    }

    const model::StandbyPolicy& policy = set.policy;
    if (!policy.wanted.value_or(true)) continue;
    if (standby.fault().empty() && !examine_flaws(standby, out))
      examine_age(standby, volumes::copy_interval(set), now, out);
    if (!is_worth_a_warning(snapshot, standby, policy.wanted.has_value())) continue;

    const std::string has = standby.has_moment() ? "has no newer standby copy than that of " + time_of_copy(standby)
                                                 : std::string("has no standby copy");
    Finding& found = out.add(kStandbyStale, name,
                             {std::format("instance {} {}: {}", name, has, standby.error()), cure_for(standby)});
    if (standby.fault() == volumes::standby_fault::kInterrupted) found.hold = std::chrono::minutes(5);
  }
}

std::optional<Advice> how_to_fail_over(const state::Snapshot& snapshot, std::string_view key) {
  const volumes::DataSet set = volumes::data_set(snapshot, key);
  if (!volumes::has_usable_copy(snapshot, set)) return std::nullopt;

  const std::string copy =
      std::format("its {}copy of {}{} on node {}", volumes::has_partial_copy(snapshot, set) ? "partial " : "",
                  time_of_copy(set.standby), volumes::restored_after_copy(set) ? ", from before its restore," : "",
                  set.standby.node_name());
  if (volumes::meets_former_home(set)) {
    return "start it on " + as_prose(copy) + ", in place of its earlier files there, with " +
           steps::fail_over_replacing(standby_as_copy(set.standby));
  }

  return "start it on " + as_prose(copy) + " with " + steps::fail_over(standby_as_copy(set.standby));
}

std::string describe_stake(const state::Snapshot& snapshot, std::string_view key) {
  const volumes::DataSet set = volumes::data_set(snapshot, key);
  if (set.state != volumes::DataState::kAway) return "";

  // The loss of a home that is away no longer depends on the time.
  const WallTime any_time{INT64_MAX};
  const volumes::DataLoss loss = volumes::data_loss(snapshot, set, any_time);
  std::vector<std::string> ways;
  if (loss.by_failover) ways.push_back(volumes::describe_loss(loss.by_failover) + " by a failover");
  if (loss.by_restore) ways.push_back(volumes::describe_loss(loss.by_restore) + " by a restore");
  std::string text = ways.empty() ? "" : ". Going on without that node would lose " + join(ways, ", or ");
  if (!ways.empty() && !set.policy.lease && loss.least() != Duration())
    text += ", and what its tasks have written since if the node is only cut off";

  const Result<> agreed = volumes::check_loss_is_agreed(snapshot, set, any_time);
  if (set.policy.is_automatic() && !agreed.ok())
    text += ". It does not fail over by itself, since " + agreed.error().message();
  if (server::automatic_failover(snapshot, set, any_time) && !volumes::meets_former_home(set) &&
      set.standby.failover().status() != volumes::kFailoverFailed)
    text += ". It fails over by itself when its lease has ended";
  return text;
}

}  // namespace steppe::conditions
