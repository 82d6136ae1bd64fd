#include "agent/fleets/fleet.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/fleets/selector.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/updates/data_reverts.h"
#include "agent/model/updates/protocol.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"

namespace steppe::fleets {
namespace {

using Failure = schema::DeviceFailure;

// Being an edge node is part of a node's computed class.
bool runs_on_edge(const state::Snapshot& snapshot, const std::vector<state::AllocView>& allocs) {
  std::string_view ordinary_class;
  return std::ranges::any_of(allocs, [&](const state::AllocView& alloc) {
    const auto node = snapshot.node(alloc.node_id());
    if (!node || (!ordinary_class.empty() && node->computed_class() == ordinary_class)) return false;
    ordinary_class = node->computed_class();
    return state::is_edge(*node);
  });
}

// A plain service of one instance has one device, so the job's verdict is that device's.
bool would_be_judged_on_edge(const schema::Job& job, const schema::JobReleases& releases) {
  const bool is_project = job.type() == "service" && model::stays_together(job);
  const auto must_not_go_back = [&](const schema::TaskGroup& group) {
    const job_settings::Value revert = job_settings::kRevert.of(job, group);
    return revert.is_given && revert.word == "off";
  };
  if (is_project && (releases.no_late_verdicts() ||
                     (model::instance_count(job) == 1 && std::ranges::any_of(job.task_groups(), must_not_go_back))))
    return false;

  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return group.update().max_parallel() > 0 && (job.type() == "system" || is_project || group.count() > 1);
  });
}

bool is_downloading(const state::AllocView& alloc, uint64_t version) {
  if (alloc.terminal() || !state::may_prepare_update(alloc)) return false;

  const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
  if (model::ordered_version(whole, alloc.job().version()) != version) return false;
  const auto report = model::update_report(whole);
  return !report || report->version() != version || report->stage() == schema::UpdateReport::DOWNLOADING;
}

}  // namespace

std::string job_prefix(std::string_view space, std::string_view job_id) { return state::job_key(space, job_id) + '\0'; }

std::string device_key(std::string_view space, std::string_view job_id, const NodeId& node) {
  return job_prefix(space, job_id) + node.text();
}

std::string version_key(std::string_view space, std::string_view job_id, uint64_t version) {
  return job_prefix(space, job_id) + std::to_string(version);
}

schema::JobReleases stored_releases(const state::Snapshot& snapshot, const state::JobView& job) {
  schema::JobReleases releases = tables::kJobReleases.find_or_new(snapshot, state::job_key(job.ns(), job.id())).row;
  if (releases.job_create_index() != job.create_index()) releases.Clear();
  releases.set_job_create_index(job.create_index());
  return releases;
}

// One that is stopped before its verdict also reports that it is unhealthy.
bool has_failed(const state::AllocView& alloc) {
  return alloc.client_status() == state::ClientStatus::kFailed ||
         (!alloc.terminal() && !alloc.healthy().value_or(true));
}

bool awaits_verdict(const state::AllocView& alloc) {
  if (alloc.terminal() || alloc.healthy()) return false;
  return !alloc.deployment_id().nil() || state::is_judged_alone(alloc);
}

std::optional<Fleet> Fleet::of(const state::Snapshot& snapshot, const schema::Job& job) {
  if (job.stop()) return std::nullopt;
  const auto stored = model::can_judge_devices(job) ? snapshot.job(job.namespace_(), job.id()) : std::nullopt;
  if (!stored) return std::nullopt;

  using Scope = model::VerdictPolicy::Scope;
  const Scope scope = model::verdict_policy(job).scope;
  Fleet fleet(snapshot, job);
  fleet.releases_ = stored_releases(snapshot, *stored);
  const bool is_asked_for = scope == Scope::kDevice || !fleet.releases_.rules().empty();
  if (!is_asked_for && (scope == Scope::kJob || !would_be_judged_on_edge(job, fleet.releases_))) return std::nullopt;

  const auto allocs = snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent);
  if (!is_asked_for && !runs_on_edge(snapshot, allocs)) return std::nullopt;

  fleet.load(allocs);
  return fleet;
}

void Fleet::load(const std::vector<state::AllocView>& allocs) {
  // The end of a user's command says nothing of the version.
  std::set<std::string_view> one_offs;
  for (const schema::TaskGroup& group : job_.task_groups()) {
    if (model::is_one_off(group)) one_offs.insert(group.name());
  }

  for (const state::AllocView& alloc : allocs) {
    if (!one_offs.contains(alloc.task_group())) allocs_[alloc.node_id()].push_back(alloc);
  }
  for (auto& [node, own] : allocs_) std::ranges::stable_sort(own, {}, &state::AllocView::create_index);

  const std::string prefix = job_prefix(job_.namespace_(), job_.id());
  tables::kJobDevices.each(snapshot_, prefix, [&](const state::ItemView& item, schema::DeviceRecord& record) {
    const Result<NodeId> node = NodeId::parse(item.id().substr(prefix.size()));
    if (node.ok() && record.job_create_index() == releases_.job_create_index()) records_[*node] = std::move(record);
  });
  for (const auto& [node, record] : records_) allocs_.try_emplace(node);
}

const schema::DeviceRecord& Fleet::record(const NodeId& node) const {
  const auto found = records_.find(node);
  return found == records_.end() ? schema::DeviceRecord::default_instance() : found->second;
}

const schema::VersionRule* Fleet::rule_for(const state::NodeView& node) const {
  for (const schema::VersionRule& rule : releases_.rules()) {
    if (selects(snapshot_, rule.selector(), node)) return &rule;
  }
  return nullptr;
}

uint64_t Fleet::wanted(const state::NodeView& node) const {
  const schema::VersionRule* rule = rule_for(node);
  return rule != nullptr && rule->has_version() && version(rule->version()) != nullptr ? rule->version()
                                                                                       : job_.version();
}

const schema::Job* Fleet::version(uint64_t number) const {
  if (number == job_.version()) return &job_;

  const auto [known, is_new] = versions_.try_emplace(number);
  std::optional<schema::Job>& found = known->second;
  if (!is_new) return found ? &*found : nullptr;

  if (const auto recent = snapshot_.job_version(job_.namespace_(), job_.id(), number)) found = recent->spec().decode();
  else found = tables::kDeviceVersions.find(snapshot_, version_key(job_.namespace_(), job_.id(), number));
  if (found && found->create_index() != releases_.job_create_index()) found.reset();

  for (auto at = allocs_.begin(); !found && at != allocs_.end(); ++at) {
    const auto runs_it = [&](const state::AllocView& alloc) { return alloc.job().version() == number; };
    if (const auto alloc = std::ranges::find_if(at->second, runs_it); alloc != at->second.end())
      found = alloc->job().decode();
  }

  if (found && found->stop()) found.reset();
  return found ? &*found : nullptr;
}

const schema::StoppedVersion* Fleet::stopped(uint64_t version) const {
  const auto found = std::ranges::find(releases_.stopped(), version, &schema::StoppedVersion::version);
  return found == releases_.stopped().end() ? nullptr : &*found;
}

std::optional<uint64_t> Fleet::way_back(const schema::DeviceRecord& record, uint64_t from) const {
  const auto is_usable = [&](uint64_t number) {
    return number != from && (stopped(number) == nullptr || !stopped(number)->revert()) && version(number) != nullptr;
  };
  if (record.has_good_version() && is_usable(record.good_version())) return record.good_version();
  if (record.has_earlier_version() && is_usable(record.earlier_version())) return record.earlier_version();
  if (record.has_passed_version() && is_usable(record.passed_version())) return record.passed_version();

  for (const state::JobVersionView& other : snapshot_.job_versions(job_.namespace_(), job_.id())) {
    const uint64_t number = other.version();
    if (other.stable() && number < from && stopped(number) == nullptr && is_usable(number)) return number;
  }
  return std::nullopt;
}

uint64_t Fleet::target(const state::NodeView& node) const {
  const uint64_t want = wanted(node);
  const schema::DeviceRecord& own = record(node.id());
  const schema::StoppedVersion* stop = stopped(want);

  const bool works_here = own.has_good_version() && own.good_version() == want;
  const bool is_barred = own.has_failure() && own.failure().version() == want;
  if (!is_barred && (stop == nullptr || (works_here && !stop->revert()))) return want;
  return stays_for_its_data(node) ? want : way_back(own, want).value_or(want);
}

std::set<std::string> Fleet::groups_with_data_on(const NodeId& node) const {
  const auto is_there = [&](const schema::Home& home) {
    const schema::HomeCopy& copy = home.copies(0);
    return copy.node_id() == node.text() && !copy.released() && std::ranges::any_of(copy.data(), [](const auto& data) {
             return data.kind() == model::kNamedVolume && (data.held_files() || data.in_use());
           });
  };
  if (!homes_) {
    homes_ = tables::kHomes.list(snapshot_, job_prefix(job_.namespace_(), job_.id()));
    std::ranges::move(tables::kHomesByUser.list(snapshot_, state::job_key(job_.namespace_(), job_.id())),
                      std::back_inserter(*homes_));
  }

  std::set<std::string> groups;
  for (const schema::Home& home : *homes_ | std::views::filter(is_there)) {
    for (const schema::TaskGroup& group : job_.task_groups()) {
      const auto is_of_image = [&](const schema::HomeData& data) {
        const std::optional<model::GroupData> mount = model::image_volume_data(job_, group, data.name());
        return mount && model::is_worth_keeping(job_, group, *mount);
      };
      if (std::ranges::any_of(home.copies(0).data(), is_of_image)) groups.insert(group.name());
    }
  }
  return groups;
}

// A revert is the owner's word to go back.
bool Fleet::stays_for_its_data(const state::NodeView& node) const {
  const uint64_t want = wanted(node);
  const schema::DeviceRecord& own = record(node.id());
  if (const schema::StoppedVersion* stop = stopped(want); stop != nullptr && stop->revert()) return false;

  const auto has_run_it = [&](const state::AllocView& alloc) {
    return alloc.job().version() == want && alloc.client_status() != state::ClientStatus::kPending;
  };
  const auto there = allocs_.find(node.id());
  const bool has_failure = own.has_failure() && own.failure().version() == want;
  const bool has_run = has_failure ? own.failure().kind() == Failure::UNHEALTHY
                                   : there != allocs_.end() && std::ranges::any_of(there->second, has_run_it);

  const std::optional<uint64_t> back = has_run ? way_back(own, want) : std::nullopt;
  return back && !model::may_go_back(*version(want), *version(*back), groups_with_data_on(node.id()));
}

bool Fleet::is_unjudged(const state::AllocView& alloc) const {
  return has_failed(alloc) && alloc.job().create_index() == releases_.job_create_index() &&
         alloc.create_index() > record(alloc.node_id()).judged_index();
}

void Fleet::count_device(const state::NodeView& node, const std::vector<state::AllocView>& allocs) const {
  const uint64_t want = wanted(node);
  const schema::DeviceRecord& own = record(node.id());
  const Failure* failure = own.has_failure() && own.failure().version() == want ? &own.failure() : nullptr;
  const auto any_of_version = [&](const auto& test) {
    return std::ranges::any_of(allocs, [&](const auto& alloc) { return alloc.job().version() == want && test(alloc); });
  };
  const bool is_online = node.placeable();
  if (failure == nullptr && own.broken().empty() &&
      std::ranges::all_of(allocs, [](const state::AllocView& alloc) { return alloc.terminal() && !has_failed(alloc); }))
    return;

  Tally& tally = (*tallies_)[want];
  ++tally.devices;
  const bool works = own.has_good_version() && own.good_version() == want;
  const bool is_doubted = works && !own.probation().doubt().empty(), is_late = failure != nullptr && failure->late();
  if (works && !own.has_probation() && own.unsteady().empty()) ++tally.passed;
  if (is_late && failure->blame() == Failure::VERSION) ++tally.blamed_late;
  if (is_doubted || (is_late && failure->blame() == Failure::UNDECIDED)) ++tally.undecided_late;

  if (failure != nullptr && failure->blame() == Failure::VERSION) ++tally.blamed;
  else if (is_doubted || (failure != nullptr && failure->blame() == Failure::UNDECIDED)) ++tally.undecided;
  else if (works) ++tally.healthy;
  else if (!own.broken().empty()) ++tally.excused;
  else if (failure != nullptr && (failure->kind() == Failure::DOWNLOAD || failure->kind() == Failure::OWN_VARIABLE))
    ++tally.unable;
  else if (failure != nullptr) ++tally.excused;
  else if (any_of_version([&](const state::AllocView& alloc) { return is_unjudged(alloc); })) ++tally.undecided;
  else if (any_of_version([](const state::AllocView& alloc) { return !alloc.terminal(); })) ++tally.trying;
  else if (is_online && std::ranges::any_of(allocs, [&](const auto& alloc) { return is_downloading(alloc, want); }))
    ++tally.trying;
  else if (is_online) ++tally.untried;
}

const Tally& Fleet::tally(uint64_t version) const {
  if (!tallies_) {
    tallies_.emplace();
    for (const auto& [id, allocs] : allocs_) {
      if (const auto node = snapshot_.node(id)) count_device(*node, allocs);
    }
  }
  return (*tallies_)[version];
}

// By default, a version that has proved itself is stopped only if it fails on as many devices as it works on.
uint64_t Fleet::allowed_failures(uint64_t number) const {
  const Tally& count = tally(number);
  const schema::Job* spec = version(number);
  const model::VerdictPolicy policy = spec == nullptr ? model::VerdictPolicy() : model::verdict_policy(*spec);
  if (policy.max_failures)
    return policy.is_percentage ? *policy.max_failures * count.devices / 100 : *policy.max_failures;

  const auto stored = snapshot_.job_version(job_.namespace_(), job_.id(), number);
  const bool is_proven = 2 * count.healthy > count.devices || (stored && stored->stable());
  return is_proven && count.healthy > 0 ? count.healthy - 1 : 0;
}

// Devices that are still on probation prove nothing against a late failure.
uint64_t Fleet::allowed_late_failures(uint64_t number) const {
  const schema::Job* spec = version(number);
  if (spec != nullptr && model::verdict_policy(*spec).max_failures) return allowed_failures(number);
  return std::min(allowed_failures(number), std::max<uint64_t>(tally(number).passed, 1) - 1);
}

bool Fleet::is_held_up(uint64_t version) const {
  const Tally& count = tally(version);
  return stopped(version) != nullptr || count.blamed + count.undecided > allowed_failures(version) ||
         count.blamed_late + count.undecided_late > allowed_late_failures(version) ||
         (count.healthy == 0 && count.unable >= kUnableDevices);
}

}  // namespace steppe::fleets
