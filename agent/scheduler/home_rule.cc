#include "agent/scheduler/home_rule.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/together.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/model/volume_owner.h"
#include "agent/schema/node.pb.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/imports.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::scheduler {
namespace {

// Each try on a node with other content costs an allocation.
constexpr int kMaxDifferingNodes = 8;

struct HomeSeeker {
  const state::Snapshot& snapshot;
  const schema::Job& job;
  const schema::TaskGroup& group;
};

bool is_absent(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return !node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected;
}

// A `disconnect` block says what happens while a node is absent. It says nothing of drains and updates.
bool waits_by_default(const HomeSeeker& seeker, std::string_view node_id) {
  if (model::standby_policy(seeker.job, seeker.group).is_automatic()) return true;
  if (!cluster_settings::kWaitForHomes.is_on(seeker.snapshot)) return false;
  return !seeker.group.has_disconnect() || !is_absent(seeker.snapshot, node_id);
}

// A restore can forget moves, or replay them out of order. The copies of a dynamic volume share its creation time.
std::string node_after_forgotten_moves(const HomeSeeker& seeker, const std::string& node_id,
                                       const schema::HomeData& data) {
  if (data.kind() != model::kHostVolume || seeker.snapshot.restored_index() == 0) return node_id;
  if (is_absent(seeker.snapshot, node_id)) return node_id;

  auto copies = tables::kHostVolumesByName.list(seeker.snapshot, data.name());
  std::erase_if(copies, [&](const auto& one) { return one.namespace_() != seeker.job.namespace_(); });
  const auto gone = std::ranges::find(copies, node_id, &schema::HostVolume::node_id);
  const auto is_usable_there = [&](const auto& one) { return one.node_id() == node_id && one.state() == "ready"; };
  if (gone == copies.end() || std::ranges::any_of(copies, is_usable_there)) return node_id;

  for (const schema::HostVolume& copy : copies) {
    if (copy.create_time() == gone->create_time() && copy.state() == "ready" &&
        !is_absent(seeker.snapshot, copy.node_id()))
      return copy.node_id();
  }
  return node_id;
}

bool waits_for_data(const HomeSeeker& seeker, const schema::HomeCopy& copy) {
  if (copy.status() == volumes::kUnconfirmed && !copy.released()) return true;
  return model::has_sticky_volume(seeker.group) || waits_by_default(seeker, copy.node_id());
}

bool may_use_same_content(const HomeSeeker& seeker, const schema::Home& home,
                          const std::vector<schema::HomeData>& used) {
  const auto is_anywhere = [](const schema::HomeData& data) {
    return data.kind() == model::kStickyDisk || volumes::is_unchanged(data);
  };
  const schema::HomeCopy& newest = home.copies(0);
  if (newest.released() || newest.emptied() || !std::ranges::all_of(used, is_anywhere)) return false;
  return home.differing_nodes_size() < kMaxDifferingNodes || volumes::home_copy(seeker.snapshot, home) == nullptr;
}

// The floor may keep an instance from the home that it would have had. It must not start elsewhere without its data.
bool lacks_only_upgrade(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node && node->placeable() && state::is_below_floor(*node);
}

HomeRule own_rule(const HomeSeeker& seeker, const schema::Home& home, const std::vector<schema::HomeData>& used) {
  const auto is_disk = [](const schema::HomeData& data) { return data.kind() == model::kStickyDisk; };
  const bool waits = !std::ranges::all_of(used, is_disk) && waits_for_data(seeker, home.copies(0));

  HomeRule rule{.data = volumes::describe_data(used)};
  rule.same_content = waits && may_use_same_content(seeker, home, used);
  if (const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home)) {
    rule.node_id = copy->node_id();
    for (const schema::HomeData& data : used) rule.node_id = node_after_forgotten_moves(seeker, rule.node_id, data);
    rule.binding = (waits && !rule.same_content) || lacks_only_upgrade(seeker.snapshot, rule.node_id);
  } else if (waits && !rule.same_content) {
    for (int i = 1; i < home.copies_size(); ++i) {
      const schema::HomeCopy& older = home.copies(i);
      if (!std::ranges::all_of(older.data(), volumes::is_unchanged)) rule.outdated.push_back(older.node_id());
    }
  }

  if (rule.same_content) {
    rule.outdated.assign(home.differing_nodes().begin(), home.differing_nodes().end());
    for (const schema::HomeCopy& copy : home.copies()) {
      const bool changed = std::ranges::any_of(copy.data(), &schema::HomeData::changed);
      if (changed && !copy.released() && copy.node_id() != rule.node_id) rule.outdated.push_back(copy.node_id());
    }
  }

  // A node starts no task on a named volume that was moved away.
  const auto was_moved = [](const schema::HomeData& data) {
    return data.kind() == model::kNamedVolume && !data.moved_to().empty();
  };
  for (int i = 1; i < home.copies_size() && !waits; ++i) {
    if (std::ranges::any_of(home.copies(i).data(), was_moved)) rule.outdated.push_back(home.copies(i).node_id());
  }
  return rule;
}

bool suits(const HomeSeeker& seeker, model::ConstraintChecker& checker, std::string_view node_id) {
  const auto node = volumes::find_node(seeker.snapshot, node_id);
  return node && job_admits(seeker.job, node->datacenter(), node->pool()) &&
         check_node(checker, GroupAsk(seeker.job, seeker.group), node->decode()).ok();
}

bool has_owner(const HomeSeeker& seeker, const schema::Home& home) {
  if (home.job_id() == seeker.job.id()) return model::find_group(seeker.job, home.task_group()) != nullptr;

  const auto job = seeker.snapshot.job(home.namespace_(), home.job_id());
  return job && !job->stop() && model::find_group(job->decode(), home.task_group()) != nullptr;
}

// A renamed group inherits the home of its data. Another job only prefers it, since it may just use the same name.
HomeRule heir_rule(const HomeSeeker& seeker, const model::GroupData& data, std::string_view alloc_name) {
  const std::string_view index = alloc_name.substr(std::min(alloc_name.rfind('['), alloc_name.size()));
  HomeRule rule;
  std::pair<bool, uint64_t> best;
  for (const schema::Home& home : volumes::homes_with(seeker.snapshot, seeker.job.namespace_(), data)) {
    const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home);
    if (copy == nullptr || !home.name().ends_with(index) || has_owner(seeker, home)) continue;

    const bool same_job = home.job_id() == seeker.job.id();
    const std::vector<schema::HomeData> used = volumes::used_data(seeker.snapshot, *copy, seeker.job, seeker.group);
    if (used.empty() || std::pair(same_job, copy->revision()) < best) continue;

    best = {same_job, copy->revision()};
    rule = own_rule(seeker, home, used);
    rule.binding = rule.binding && same_job;
  }
  return rule;
}

// A batch job that can write to the volume may be its restore, unless it runs on a schedule.
bool is_backup(const schema::Job& job, const model::GroupData& data) {
  return job.type() == "batch" && (!data.writable || (!job.parent_id().empty() && !job.dispatched()));
}

// A second writer goes to a named volume as a reader does. Equal host paths may be meant to differ, so it only prefers
// those.
HomeRule sharer_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker, const model::GroupData& data,
                     std::string_view alloc_name) {
  for (const schema::Home& home : other_writers(seeker.snapshot, seeker.job, alloc_name, data)) {
    const std::string& node_id = home.copies(0).node_id();
    const bool kept_apart = home.job_id() == seeker.job.id() && GroupAsk(seeker.job, seeker.group).distinct_hosts.job;
    if (kept_apart || !suits(seeker, checker, node_id)) continue;

    return {.node_id = node_id,
            .binding = data.kind == model::kNamedVolume && waits_by_default(seeker, node_id),
            .data = data.kind + " " + data.name,
            .writer = home.job_id(),
            .shares = true};
  }
  return {};
}

// Two writers that have given up one volume must meet again on the next.
HomeRule own_or_sharer_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker, const schema::Home& home,
                            const std::vector<schema::HomeData>& used) {
  HomeRule own = own_rule(seeker, home, used);
  if (!own.node_id.empty() || !own.outdated.empty() || seeker.group.count() != 1) return own;

  for (const schema::HomeData& data : used) {
    if (data.kind() != model::kNamedVolume) continue;
    HomeRule shared = sharer_rule(seeker, checker, {data.kind(), data.name()}, home.name());
    if (!shared.node_id.empty()) return shared;
  }
  return own;
}

// A host path or configured volume is the node's, and so is what a system job has written.
bool attracts_jobs(const state::Snapshot& snapshot, const schema::Home& home) {
  return !volumes::is_of_every_node(home) &&
         std::ranges::any_of(volumes::data_at_stake(snapshot, home), volumes::is_managed_volume);
}

bool is_user(const HomeSeeker& seeker, const schema::Home& home) {
  const std::string& job_id = seeker.job.parent_id().empty() ? seeker.job.id() : seeker.job.parent_id();
  return std::ranges::contains(home.users(), job_id, &schema::HomeUser::job_id);
}

// A backup or a restore follows the service that writes the data. Any job is drawn to a volume that no service writes
// to, and waits for it once it has used it. Of several copies, one on a node that takes work is chosen. A backup waits while the only
// data of that name is lost, since it would save an empty volume.
HomeRule visitor_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker, const model::GroupData& data) {
  const bool visits = !data.writable || seeker.job.type() == "batch";
  const bool backs_up = is_backup(seeker.job, data);
  HomeRule for_loss;
  HomeRule rule;
  bool found_in_use = false;
  int unowned = 0;
  for (const schema::Home& home : volumes::homes_with(seeker.snapshot, seeker.job.namespace_(), data)) {
    const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home);
    const bool owned = !home.job_id().empty();
    if (!owned && !attracts_jobs(seeker.snapshot, home)) continue;

    const volumes::Loss loss = volumes::loss_of(seeker.snapshot, home);
    const bool is_its = !owned && is_user(seeker, home);
    // The node of a volume that is there holds the task back itself, and a release is the owner's word to go on.
    const bool misses_it = is_its && (loss == volumes::Loss::kNodeRemoved || loss == volumes::Loss::kVolumeDeleted);
    if (misses_it || (owned && backs_up && loss != volumes::Loss::kNone)) {
      for_loss = {
          .binding = true, .data = data.kind + " " + data.name, .writer = volumes::owner_of(home), .lost = true};
      continue;
    }
    unowned += !owned && copy != nullptr;
    if (copy == nullptr || (owned && !visits) || (!owned && !rule.node_id.empty())) continue;
    if (loss == volumes::Loss::kVolumeDeleted || !suits(seeker, checker, copy->node_id())) continue;

    const bool in_use = owned && has_owner(seeker, home);
    if (found_in_use && !in_use) continue;
    found_in_use = in_use;

    rule = {.node_id = copy->node_id(),
            .binding = (owned || is_its) && waits_by_default(seeker, copy->node_id()),
            .data = data.kind + " " + data.name,
            .writer = owned || is_its ? volumes::owner_of(home) : ""};
    if (in_use && volumes::find_node(seeker.snapshot, copy->node_id())->placeable()) break;
  }

  // A job that has filled a volume of this name on several nodes needs none of them.
  if (unowned > 1 && model::volume_of_owner(rule.writer)) rule.binding = false;
  return for_loss.lost && !found_in_use ? for_loss : rule;
}

// The nodes of the imported volumes that the group mounts, or the groups that it stays together with, by volume.
std::map<std::string, std::vector<std::string>> mounted_imports(const HomeSeeker& seeker) {
  std::map<std::string, std::vector<std::string>> imports;
  if (seeker.snapshot.item_index(tables::kHomes) == 0) return imports;

  const bool together = model::stays_together(seeker.job);
  if (together ? model::instance_count(seeker.job) != 1 : seeker.group.count() != 1) return imports;

  for (const schema::TaskGroup& group : seeker.job.task_groups()) {
    if (!together && group.name() != seeker.group.name()) continue;
    for (const model::GroupData& data : model::group_data(group)) {
      if (data.kind != model::kNamedVolume || !model::is_lasting(seeker.job, group, data)) continue;
      std::vector<std::string> nodes = volumes::nodes_with_import(seeker.snapshot, seeker.job.namespace_(), data.name);
      if (!nodes.empty()) imports[data.name] = std::move(nodes);
    }
  }
  return imports;
}

std::string describe_import(const state::Snapshot& snapshot, const std::string& volume, const std::string& node_id) {
  return std::format("{} on node {}", volume, volumes::find_node(snapshot, node_id)->name());
}

// An instance goes to a node that has all its imported volumes. An import takes nothing away from data that is in use.
HomeRule import_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker) {
  const state::Snapshot& snapshot = seeker.snapshot;
  const std::string& space = seeker.job.namespace_();
  const auto is_in_use = [&](const schema::Home& home) {
    return volumes::home_copy(snapshot, home) != nullptr && has_owner(seeker, home);
  };

  std::vector<std::string> common, names, places;
  for (auto& [volume, nodes] : mounted_imports(seeker)) {
    std::erase_if(nodes, [&](const std::string& id) { return !suits(seeker, checker, id); });
    const std::vector<schema::Home> homes = volumes::homes_with(snapshot, space, {model::kNamedVolume, volume});
    if (nodes.empty() || std::ranges::any_of(homes, is_in_use)) continue;

    if (names.empty()) common = nodes;
    std::erase_if(common, [&](const std::string& id) { return !std::ranges::contains(nodes, id); });
    names.push_back("imported volume " + volume);
    places.push_back(describe_import(snapshot, volume, nodes.front()));
  }
  if (names.empty()) return {};
  if (model::stays_together(seeker.job) &&
      std::ranges::any_of(volumes::homes_of_job(snapshot, space, seeker.job.id()), is_in_use))
    return {};

  if (common.empty()) {
    if (!cluster_settings::kWaitForHomes.is_on(snapshot)) return {};
    return {.binding = true, .data = join(places, ", "), .imported = true};
  }

  const auto takes_work = [&](const std::string& id) { return volumes::find_node(snapshot, id)->placeable(); };
  const auto open = std::ranges::find_if(common, takes_work);
  const std::string& node_id = open == common.end() ? common.front() : *open;
  return {
      .node_id = node_id, .binding = waits_by_default(seeker, node_id), .data = join(names, " and "), .imported = true};
}

// The rule of a single instance that has no data of its own yet.
HomeRule newcomer_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker,
                       const std::vector<model::GroupData>& asked, std::string_view alloc_name) {
  HomeRule chosen;
  for (const model::GroupData& data : asked) {
    if (!model::is_lasting(seeker.job, seeker.group, data)) continue;

    const bool may_inherit = seeker.job.type() == "service" && data.writable && data.kind != model::kStickyDisk;
    HomeRule rule = may_inherit ? heir_rule(seeker, data, alloc_name) : HomeRule();
    if (rule.node_id.empty() && may_inherit) rule = sharer_rule(seeker, checker, data, alloc_name);
    if (rule.node_id.empty()) rule = visitor_rule(seeker, checker, data);
    if (rule.lost) return rule;
    if (chosen.node_id.empty()) chosen = std::move(rule);
  }
  return chosen;
}

HomeRule unless_imported(const HomeSeeker& seeker, model::ConstraintChecker& checker, HomeRule rule) {
  if (rule.binding) return rule;
  HomeRule of_import = import_rule(seeker, checker);
  return of_import.imported ? std::move(of_import) : std::move(rule);
}

// Where the group's first instance goes. A group that is bound takes along those that it stays together with.
HomeRule first_instance_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker) {
  HomeRule chosen;
  for (const schema::TaskGroup& group : seeker.job.task_groups()) {
    if (!model::stays_together(seeker.job) && group.name() != seeker.group.name()) continue;

    const std::string name = model::alloc_name(seeker.job.id(), group.name(), 0);
    HomeRule rule = home_rule(seeker.snapshot, checker, seeker.job, group, name);
    if (rule.binding) return rule;
    if (chosen.node_id.empty()) chosen = std::move(rule);
  }
  return chosen;
}

void add_import_warnings(const HomeSeeker& seeker, model::ConstraintChecker& checker,
                         std::vector<std::string>& warnings) {
  const auto imports = mounted_imports(seeker);
  if (imports.empty()) return;

  const HomeRule rule = first_instance_rule(seeker, checker);
  if (rule.imported && rule.node_id.empty()) {
    warnings.push_back("The job waits until its imported volumes are on one node: " + rule.data);
    return;
  }
  for (const auto& [volume, nodes] : imports) {
    if (std::ranges::contains(nodes, rule.node_id)) continue;
    warnings.push_back(
        std::format("The imported volume {} is not used: the job's other data or its constraints keep "
                    "it from that node",
                    describe_import(seeker.snapshot, volume, nodes.front())));
  }
}

// The node of a home that is up holds the task back itself, and a release is the owner's word to start without it.
bool waits_for_restore(const HomeSeeker& seeker, const schema::Home& home) {
  const volumes::Loss loss = volumes::loss_of(seeker.snapshot, home);
  return (loss == volumes::Loss::kNodeRemoved || loss == volumes::Loss::kVolumeDeleted) &&
         waits_for_data(seeker, home.copies(0));
}

bool mounts_data(const schema::Job& job, const schema::HomeData& data) {
  const auto is_it = [&](const model::GroupData& asked) {
    return asked.kind == data.kind() && (asked.per_alloc || asked.name.contains("${") || asked.name == data.name());
  };
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    return std::ranges::any_of(model::group_data(group), is_it) || model::image_volume_data(job, group, data.name());
  });
}

}  // namespace

bool HomeRule::allows(std::string_view node) const {
  return binding ? node == node_id : !std::ranges::contains(outdated, node);
}

HomeRule home_rule(const state::Snapshot& snapshot, model::ConstraintChecker& checker, const schema::Job& job,
                   const schema::TaskGroup& group, std::string_view alloc_name) {
  const std::vector<model::GroupData> asked = model::group_data(group);
  if (asked.empty() && !model::keeps_image_volumes(job)) return {};

  const HomeSeeker seeker{snapshot, job, group};
  const std::string key = volumes::key_of({job.namespace_(), job.id(), alloc_name});
  if (const auto home = tables::kHomes.find(snapshot, key)) {
    if (waits_for_restore(seeker, *home))
      return {.binding = true, .data = volumes::describe_data(volumes::data_at_stake(snapshot, *home)), .lost = true};

    const std::vector<schema::HomeData> used = volumes::used_data(snapshot, home->copies(0), job, group);
    if (!used.empty()) {
      HomeRule own = own_or_sharer_rule(seeker, checker, *home, used);
      if (!own.node_id.empty()) return own;
      return unless_imported(seeker, checker, std::move(own));
    }
  }

  HomeRule rule = group.count() == 1 ? newcomer_rule(seeker, checker, asked, alloc_name) : HomeRule();
  return unless_imported(seeker, checker, std::move(rule));
}

std::vector<schema::Home> other_writers(const state::Snapshot& snapshot, const schema::Job& job,
                                        std::string_view alloc_name, const model::GroupData& data) {
  if (data.kind != model::kNamedVolume && data.kind != model::kHostPath) return {};

  std::vector<schema::Home> homes = volumes::homes_with(snapshot, job.namespace_(), data);
  std::erase_if(homes, [&](const schema::Home& home) {
    if ((home.job_id() == job.id() && home.name() == alloc_name) || volumes::home_copy(snapshot, home) == nullptr)
      return true;
    const auto view = snapshot.job(home.namespace_(), home.job_id());
    if (!view || view->stop()) return true;

    const schema::Job other = view->decode();
    const schema::TaskGroup* group = model::find_group(other, home.task_group());
    if (group == nullptr || group->count() != 1) return true;
    const auto is_written = [&](const schema::HomeData& one) {
      return one.kind() == data.kind && one.name() == data.name && !volumes::is_unchanged(one);
    };
    return std::ranges::none_of(volumes::used_data(snapshot, home.copies(0), other, *group), is_written);
  });
  return homes;
}

const schema::HomeCopy* held_back_copy(const state::Snapshot& snapshot, const schema::Home& home) {
  for (const schema::HomeCopy& copy : home.copies()) {
    const auto has_fault = [](const schema::HomeData& data) { return !data.fault().empty(); };
    if (copy.released() || std::ranges::none_of(copy.data(), has_fault)) continue;

    const auto is_placed_there = [&](const state::AllocView& alloc) {
      return !alloc.terminal() && alloc.name() == home.name() && alloc.node_id().text() == copy.node_id();
    };
    const auto allocs = snapshot.allocs_by_job(home.namespace_(), home.job_id(), state::Incarnation::kCurrent);
    if (&copy == &home.copies(0) ? volumes::loss_of(snapshot, home) == volumes::Loss::kMissing
                                 : std::ranges::any_of(allocs, is_placed_there))
      return &copy;
  }
  return nullptr;
}

bool has_image_volume(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group) {
  if (!model::keeps_image_volumes(job)) return false;

  return std::ranges::any_of(volumes::homes_named(snapshot, job.namespace_(), job.id()).homes, [&](const auto& home) {
    const auto is_of_image = [&](const schema::HomeData& data) {
      return model::image_volume_data(job, group, data.name()).has_value();
    };
    return std::ranges::any_of(volumes::data_at_stake(snapshot, home), is_of_image);
  });
}

std::vector<std::string> stranding_warnings(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<std::string> warnings;
  model::ConstraintChecker checker;
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::HomeCopy* copy = volumes::home_copy(snapshot, home);
    if (copy == nullptr) continue;

    std::vector<schema::HomeData> left = volumes::data_at_stake(snapshot, home);
    std::erase_if(left, [&](const auto& data) { return volumes::is_unchanged(data) || mounts_data(job, data); });
    if (!left.empty()) {
      warnings.push_back(std::format("{} no longer mounts its {}, which stays on node {}", home.name(),
                                     volumes::describe_data(left), copy->node_name()));
    }

    const schema::TaskGroup* group = model::find_group(job, home.task_group());
    if (group == nullptr || std::cmp_greater_equal(model::alloc_index(home.name()).value_or(0), group->count()))
      continue;
    const HomeRule rule = home_rule(snapshot, checker, job, *group, home.name());
    if (rule.node_id != copy->node_id() || rule.same_content || suits({snapshot, job, *group}, checker, rule.node_id))
      continue;
    if (rule.data == model::kStickyDisk && group->ephemeral_disk().migrate()) continue;

    warnings.push_back(std::format(
        "{} has its {} on node {}, which does not meet this version's pool, datacenters or constraints. {}",
        home.name(), rule.data, copy->node_name(),
        rule.binding ? "This version will not start until the data is moved" : "It will start elsewhere without it"));
  }

  if (job.type() == "system" || job.type() == "sysbatch") return warnings;
  for (const schema::TaskGroup& group : job.task_groups()) {
    add_import_warnings({snapshot, job, group}, checker, warnings);
    if (model::stays_together(job)) break;
  }
  return warnings;
}

}  // namespace steppe::scheduler
