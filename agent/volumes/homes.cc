#include "agent/volumes/homes.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/model/update_kind.h"
#include "agent/model/volume_owner.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/shared_job.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

std::string node_prefix(std::string_view node_id) { return key_of({"node", node_id, ""}); }

std::string data_prefix(std::string_view space, std::string_view kind, std::string_view name) {
  return key_of({"data", space, kind, name, ""});
}

std::set<std::string> index_keys(const schema::Home& home) {
  std::set<std::string> keys;
  if (home.copies().empty()) return keys;

  const std::string key = home_key(home);
  for (const schema::HomeCopy& copy : home.copies()) keys.insert(node_prefix(copy.node_id()) + key);
  for (const schema::HomeData& data : home.copies(0).data()) {
    if (data.kind() != model::kStickyDisk) keys.insert(data_prefix(home.namespace_(), data.kind(), data.name()) + key);
  }
  return keys;
}

std::vector<schema::Home> indexed_homes(const state::Snapshot& snapshot, const std::string& prefix) {
  std::vector<schema::Home> homes;
  for (const std::string& key : tables::kHomeIndex.list(snapshot, prefix)) {
    if (auto home = tables::kHomes.find(snapshot, key)) homes.push_back(*std::move(home));
  }
  return homes;
}

std::string_view without_last_slash(std::string_view path) { return path.substr(0, path.find_last_not_of('/') + 1); }

std::vector<schema::HomeData> data_in_use(const state::Snapshot& snapshot, const schema::Home& home) {
  const schema::HomeCopy& copy = home.copies(0);
  const auto shared = shared_job(snapshot, home.namespace_(), home.job_id());
  const schema::Job& job = *shared;
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (group == nullptr) return {copy.data().begin(), copy.data().end()};
  return used_data(snapshot, copy, job, *group);
}

// Returns whether the newest copy has one of the volumes.
bool mark_moved(schema::Home& home, std::span<const MovedVolume> moved, const std::string& to_node) {
  bool any = false;
  for (schema::HomeData& data : *home.mutable_copies(0)->mutable_data()) {
    const auto is_it = [&](const MovedVolume& volume) {
      return volume.space == home.namespace_() && volume.kind == data.kind() && volume.name == data.name();
    };
    if (std::ranges::none_of(moved, is_it)) continue;
    data.set_moved_to(to_node);
    any = true;
  }
  return any;
}

std::vector<schema::HomeData> named_data(const schema::HomeCopy& copy, const schema::Job& job,
                                         const schema::TaskGroup& group) {
  const std::vector<model::GroupData> asked = model::group_data(group);
  std::vector<schema::HomeData> named;
  for (const schema::HomeData& data : copy.data()) {
    const auto uses = [&](const model::GroupData& one) {
      return names_data(one, data) && model::is_lasting(job, group, one);
    };
    const std::optional<model::GroupData> of_image = model::image_volume_data(job, group, data.name());
    if (std::ranges::any_of(asked, uses) || (of_image && uses(*of_image))) named.push_back(data);
  }
  return named;
}

bool has_fault(const schema::HomeData& data) { return !data.fault().empty(); }

// Returns the other homes that are on this one's node, and have the data there.
std::vector<schema::Home> rivals_for(const state::Snapshot& snapshot, const schema::Home& home,
                                     const schema::HomeData& data) {
  const std::string& node_id = home.copies(0).node_id();
  std::vector<schema::Home> rivals = namesakes_on(snapshot, node_id, home, data);
  std::erase_if(rivals, [&](const schema::Home& other) {
    return other.copies(0).node_id() != node_id || other.copies(0).released();
  });
  return rivals;
}

// A node also finds the volumes that a move is filling or has left, and those that a failover has brought for another home.
bool is_own_volume(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data) {
  if (!may_have_files(data) || !data.moved_to().empty()) return false;
  if (!data.volume_id().empty()) {
    const std::string state = tables::kHostVolumes.find_or_new(snapshot, data.volume_id()).row.state();
    if (state == kIncoming || state == kMoved || was_deleted(snapshot, home.namespace_(), home.copies(0), data))
      return false;
  }

  return std::ranges::none_of(rivals_for(snapshot, home, data), [&](const schema::Home& other) {
    return !other.job_id().empty() || other.copies(0).revision() > home.copies(0).revision();
  });
}

bool is_cache_of_its_group(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data) {
  const auto shared = shared_job(snapshot, home.namespace_(), home.job_id());
  const schema::Job& job = *shared;
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (group == nullptr) return false;

  std::vector<model::GroupData> mounts = model::group_data(*group);
  if (auto of_image = model::image_volume_data(job, *group, data.name())) mounts.push_back(*std::move(of_image));
  return std::ranges::any_of(mounts, [&](const model::GroupData& mount) {
    return names_data(mount, data) && !model::is_worth_keeping(job, *group, mount);
  });
}

// The job is gone, has fewer instances, or no longer mounts the volume, and no other instance has taken it.
bool is_left_over(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data) {
  if (!is_managed_volume(data) || !may_have_files(data) || !data.moved_to().empty()) return false;
  if (was_deleted(snapshot, home.namespace_(), home.copies(0), data) || is_cache_of_its_group(snapshot, home, data))
    return false;

  return std::ranges::none_of(rivals_for(snapshot, home, data), [&](const schema::Home& other) {
    return std::ranges::any_of(data_at_stake(snapshot, other), std::bind_front(is_same_data, data));
  });
}

// The lost data that an import of another volume on this node leaves to be restored.
std::vector<schema::HomeData> still_lost(const state::Snapshot& snapshot, const schema::Home& home,
                                         const std::string& node_id) {
  std::vector<schema::HomeData> lost = data_at_stake(snapshot, home);
  std::erase_if(lost, is_unchanged);
  if (home.copies(0).node_id() == node_id) {
    std::erase_if(lost, std::not_fn(has_fault));
    return lost;
  }

  for (schema::HomeData& data : lost) {
    schema::HomeData expected;
    expected.set_kind(data.kind());
    expected.set_name(data.name());
    expected.set_fault(kPathEmpty);
    data = std::move(expected);
  }
  return lost;
}

}  // namespace

bool names_data(const model::GroupData& asked, const schema::HomeData& data) {
  if (asked.kind != data.kind()) return false;
  if (asked.per_alloc) return data.name().starts_with(asked.name + "[");

  const size_t variable = asked.name.find("${");
  if (variable != std::string::npos) return data.name().starts_with(asked.name.substr(0, variable));
  return without_last_slash(asked.name) == without_last_slash(data.name());
}

// A restore can drop the row of a volume that its node still offers.
bool was_deleted(const state::Snapshot& snapshot, std::string_view space, const schema::HomeCopy& copy,
                 const schema::HomeData& data) {
  if (data.kind() != model::kHostVolume || (data.volume_id().empty() && !data.path().empty())) return false;
  if (!data.volume_id().empty() && snapshot.item(tables::kHostVolumes, data.volume_id())) return false;

  const auto node = find_node(snapshot, copy.node_id());
  if (node && find_own_offer(node->decode(), space, data.name()) != nullptr) return false;
  return std::ranges::none_of(tables::kHostVolumesByNode.list(snapshot, copy.node_id()), [&](const auto& volume) {
    return volume.name() == data.name() && volume.namespace_() == space;
  });
}

// Only a move leaves a dynamic volume without an id, and then it has no path either.
bool is_managed_volume(const schema::HomeData& data) {
  return data.kind() == model::kNamedVolume ||
         (data.kind() == model::kHostVolume && (!data.volume_id().empty() || data.path().empty()));
}

bool may_have_files(const schema::HomeData& data) {
  return data.held_files() || data.in_use() || data.inode() == 0 || has_fault(data);
}

bool is_same_data(const schema::HomeData& one, const schema::HomeData& other) {
  return one.kind() == other.kind() && one.name() == other.name();
}

std::string home_key(const schema::Home& home) { return key_of({home.namespace_(), home.job_id(), home.name()}); }

std::optional<schema::Home> find_home(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.job().type() != state::JobType::kService || snapshot.item_index(tables::kHomes) == 0) return std::nullopt;
  return tables::kHomes.find(snapshot, key_of({alloc.ns(), alloc.job_id(), alloc.name()}));
}

std::string owner_of(const schema::Home& home) { return model::owner_of_home(home.job_id(), home.name()); }

std::vector<schema::Home> homes_of_job(const state::Snapshot& snapshot, std::string_view space, std::string_view job) {
  const std::optional<std::string> volume = model::volume_of_owner(job);
  if (!volume) return tables::kHomes.list(snapshot, key_of({space, job, ""}));

  std::vector<schema::Home> homes = tables::kHomes.list(snapshot, key_of({space, "", *volume + "@"}));
  std::erase_if(homes, [&](const schema::Home& home) { return owner_of(home) != job; });
  return homes;
}

std::vector<schema::Home> homes_on(const state::Snapshot& snapshot, std::string_view node_id) {
  return indexed_homes(snapshot, node_prefix(node_id));
}

std::vector<schema::Home> homes_of_job_on(const state::Snapshot& snapshot, std::string_view node_id,
                                          std::string_view space, std::string_view job) {
  return indexed_homes(snapshot, node_prefix(node_id) + key_of({space, job, ""}));
}

// A name may be on a thousand nodes, so the search begins with the node.
std::vector<schema::Home> namesakes_on(const state::Snapshot& snapshot, std::string_view node_id,
                                       const schema::Home& home, const schema::HomeData& data) {
  const std::string own = home_key(home), of_data = data_prefix(home.namespace_(), data.kind(), data.name());
  std::vector<schema::Home> homes;
  for (const std::string& key :
       tables::kHomeIndex.list(snapshot, node_prefix(node_id) + key_of({home.namespace_(), ""}))) {
    if (key == own || !snapshot.item(tables::kHomeIndex, of_data + key)) continue;
    if (auto other = tables::kHomes.find(snapshot, key)) homes.push_back(*std::move(other));
  }
  return homes;
}

std::vector<schema::Home> homes_with(const state::Snapshot& snapshot, std::string_view space,
                                     const model::GroupData& data) {
  return indexed_homes(snapshot, data_prefix(space, data.kind, data.name));
}

const schema::HomeCopy* copy_on(const schema::Home& home, std::string_view node_id) {
  const auto found = std::ranges::find(home.copies(), node_id, &schema::HomeCopy::node_id);
  return found == home.copies().end() ? nullptr : &*found;
}

schema::HomeCopy* copy_on(schema::Home& home, std::string_view node_id) {
  const auto found = std::ranges::find(*home.mutable_copies(), node_id, &schema::HomeCopy::node_id);
  return found == home.mutable_copies()->end() ? nullptr : &*found;
}

const schema::HomeCopy* home_copy(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies().empty()) return nullptr;
  const schema::HomeCopy& newest = home.copies(0);
  return !newest.released() && find_node(snapshot, newest.node_id()) ? &newest : nullptr;
}

bool is_at_home(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const auto is_here = [&](const schema::Home& home) {
    const schema::HomeCopy* copy = home_copy(snapshot, home);
    return copy != nullptr && copy->node_id() == alloc.node_id().text() && !data_in_use(snapshot, home).empty();
  };
  if (const std::optional<schema::Home> home = find_home(snapshot, alloc)) return is_here(*home);
  return std::ranges::any_of(homes_kept_together(snapshot, alloc.ns(), alloc.job_id()), is_here);
}

std::vector<schema::HomeData> used_data(const state::Snapshot& snapshot, const schema::HomeCopy& copy,
                                        const schema::Job& job, const schema::TaskGroup& group) {
  std::vector<schema::HomeData> used = named_data(copy, job, group);
  std::erase_if(used,
                [&](const schema::HomeData& data) { return was_deleted(snapshot, job.namespace_(), copy, data); });
  return used;
}

std::string describe_data(std::span<const schema::HomeData> data) {
  std::vector<std::string> parts;
  parts.reserve(data.size());
  for (const schema::HomeData& one : data)
    parts.push_back(one.name().empty() ? one.kind() : one.kind() + " " + one.name());
  return join(parts, " and ");
}

bool is_unchanged(const schema::HomeData& data) { return !data.digest().empty() && !data.changed(); }

bool has_same_content(const schema::HomeData& data, const schema::HomeCopy& other) {
  return is_unchanged(data) && std::ranges::any_of(other.data(), [&](const schema::HomeData& there) {
           return is_same_data(data, there) && there.digest() == data.digest();
         });
}

std::vector<schema::HomeData> data_at_stake(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies().empty()) return {};
  if (home.job_id().empty()) {
    std::vector<schema::HomeData> data(home.copies(0).data().begin(), home.copies(0).data().end());
    std::erase_if(data, [&](const schema::HomeData& one) { return !is_own_volume(snapshot, home, one); });
    return data;
  }

  const auto shared = shared_job(snapshot, home.namespace_(), home.job_id());
  const schema::Job& job = *shared;
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (group == nullptr) return {};
  if (std::cmp_greater_equal(model::alloc_index(home.name()).value_or(0), std::max<int64_t>(group->count(), 1)))
    return {};

  std::vector<schema::HomeData> data = named_data(home.copies(0), job, *group);
  std::erase_if(data, [](const schema::HomeData& one) { return one.kind() == model::kStickyDisk; });
  return data;
}

std::vector<schema::HomeData> data_to_save(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies().empty()) return {};
  const schema::HomeCopy& newest = home.copies(0);
  if (home.job_id().empty() && newest.released() && (newest.accepted() || !newest.moved_to().empty())) return {};

  std::vector<schema::HomeData> all = data_at_stake(snapshot, home);
  if (home.job_id().empty() || newest.released()) return all;
  for (const schema::HomeData& data : newest.data()) {
    if (std::ranges::none_of(all, std::bind_front(is_same_data, data)) && is_left_over(snapshot, home, data))
      all.push_back(data);
  }
  return all;
}

bool task_may_have_emptied(const schema::HomeData& known, uint64_t inode) {
  return known.in_use() && known.fault() != kPathEmpty && inode != 0 && inode == known.inode();
}

Loss loss_of(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.copies().empty()) return Loss::kNone;
  const schema::HomeCopy& newest = home.copies(0);
  if (newest.released() && (newest.accepted() || !newest.moved_to().empty())) return Loss::kNone;

  const auto node = find_node(snapshot, newest.node_id());
  const bool absent =
      !node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected;
  if (!absent && !newest.emptied() && std::ranges::none_of(newest.data(), has_fault)) return Loss::kNone;

  const std::vector<schema::HomeData> data = data_at_stake(snapshot, home);
  if (data.empty()) return Loss::kNone;
  const bool missing = std::ranges::any_of(data, has_fault);
  if (!missing && !newest.emptied() && (!absent || std::ranges::all_of(data, is_unchanged))) return Loss::kNone;

  if (newest.released()) return Loss::kReleased;
  if (!node) return Loss::kNodeRemoved;
  if (missing) return Loss::kMissing;
  if (newest.emptied()) return Loss::kStartedEmpty;
  const auto is_deleted = [&](const schema::HomeData& one) {
    return was_deleted(snapshot, home.namespace_(), newest, one);
  };
  return std::ranges::any_of(data, is_deleted) ? Loss::kVolumeDeleted : Loss::kNone;
}

bool has_lost_data(const state::Snapshot& snapshot, const schema::Home& home) {
  return loss_of(snapshot, home) != Loss::kNone;
}

void put_data(schema::HomeCopy& copy, const schema::HomeData& data) {
  for (schema::HomeData& known : *copy.mutable_data()) {
    if (known.kind() != data.kind() || known.name() != data.name()) continue;
    known = data;
    return;
  }
  *copy.add_data() = data;
}

void sort_copies(schema::Home& home) {
  std::stable_sort(home.mutable_copies()->pointer_begin(), home.mutable_copies()->pointer_end(),
                   [](const auto* a, const auto* b) { return a->revision() > b->revision(); });
}

void make_newest(schema::Home& home, const std::string& node_id, uint64_t floor) {
  for (schema::HomeCopy& other : *home.mutable_copies()) {
    floor = std::max(floor, other.revision() + 1);
    other.set_newer_on(other.node_id() == node_id ? "" : node_id);
  }

  schema::HomeCopy& copy = *copy_on(home, node_id);
  copy.set_revision(floor);
  copy.clear_released();
  copy.clear_accepted();
  copy.clear_status();
  copy.clear_moved_to();
  sort_copies(home);
}

void follow_move(const state::Snapshot& snapshot, schema::Home& home, const schema::HomeCopy& source) {
  schema::HomeCopy* target = copy_on(home, source.moved_to());
  if (target != nullptr && target->revision() > source.revision()) return;
  if (target == nullptr) target = home.add_copies();

  target->Clear();
  target->set_node_id(source.moved_to());
  if (const auto node = find_node(snapshot, source.moved_to())) target->set_node_name(std::string(node->name()));
  target->set_revision(source.revision() + 1);
  target->set_emptied(source.emptied());
  for (const schema::HomeData& data : source.data()) {
    if (data.moved_to() != source.moved_to()) continue;
    schema::HomeData& arrived = *target->add_data();
    arrived.set_kind(data.kind());
    arrived.set_name(data.name());
  }

  // The target's record tells restored servers of the move, should the source never return.
  for (const schema::HomeOrigin& origin : source.moved_from()) {
    const bool is_this_move = origin.node_id() == source.node_id() || origin.node_id() == source.moved_to();
    if (!is_this_move && find_node(snapshot, origin.node_id())) *target->add_moved_from() = origin;
  }
  schema::HomeOrigin& origin = *target->add_moved_from();
  origin.set_node_id(source.node_id());
  origin.set_revision(source.revision());
  sort_copies(home);
}

void put_restored_copy(const state::Snapshot& snapshot, schema::Home& home, const schema::HomeCopy& arrived) {
  schema::HomeCopy restored;
  restored.set_node_id(arrived.node_id());
  restored.set_node_name(arrived.node_name());
  restored.set_restored(true);

  // What the node holds besides stays its data.
  schema::HomeCopy* copy = copy_on(home, arrived.node_id());
  if (copy == nullptr) copy = home.add_copies();
  restored.set_revision(copy->revision());
  for (const schema::HomeData& data : copy->data()) {
    if (data.moved_to().empty() && !copy->released()) *restored.add_data() = data;
  }

  for (const schema::HomeData& data : arrived.data()) {
    schema::HomeData filled;
    filled.set_kind(data.kind());
    filled.set_name(data.name());
    filled.set_volume_id(data.volume_id());
    filled.set_path(data.path());
    put_data(restored, filled);
  }

  *copy = std::move(restored);
  home.clear_differing_nodes();
  make_newest(home, copy->node_id(), snapshot.index());
}

std::vector<schema::ItemWrite> writes_after_import(const state::Snapshot& snapshot, std::string_view space,
                                                   const std::string& node_id, const schema::HomeData& volume) {
  std::vector<schema::ItemWrite> writes;
  const auto node = find_node(snapshot, node_id);
  if (!node) return writes;

  schema::HomeCopy arrived;
  arrived.set_node_id(node_id);
  arrived.set_node_name(std::string(node->name()));
  *arrived.add_data() = volume;

  for (schema::Home& home : homes_with(snapshot, space, {.kind = volume.kind(), .name = volume.name()})) {
    // An instance whose home is up has lost its data there, and not on this node.
    const Loss loss = loss_of(snapshot, home);
    const bool lost_in_place = loss == Loss::kMissing || loss == Loss::kStartedEmpty;
    if (loss == Loss::kNone || (lost_in_place && home.copies(0).node_id() != node_id)) continue;

    const std::vector<schema::HomeData> lost = still_lost(snapshot, home, node_id);
    put_restored_copy(snapshot, home, arrived);
    for (const schema::HomeData& data : lost) {
      if (!is_same_data(data, volume)) put_data(*home.mutable_copies(0), data);
    }
    std::ranges::move(home_writes(snapshot, home), std::back_inserter(writes));
  }
  return writes;
}

std::vector<schema::ItemWrite> home_writes(const state::Snapshot& snapshot, const schema::Home& home) {
  const std::string key = home_key(home);
  const auto stored = snapshot.item(tables::kHomes, key);
  const auto value = home.copies().empty() ? std::nullopt : std::optional(home.SerializeAsString());
  if (stored ? value == stored->value() : !value) return {};

  const uint64_t read_at = stored ? stored->modify_index() : 0;
  std::vector<schema::ItemWrite> writes{value ? tables::kHomes.put(key, home, read_at)
                                              : tables::kHomes.erase(key, read_at)};

  std::set<std::string> old = index_keys(tables::kHomes.find_or_new(snapshot, key).row);
  for (const std::string& entry : index_keys(home)) {
    if (old.erase(entry) == 0) writes.push_back(tables::kHomeIndex.put(entry, key));
  }
  for (const std::string& entry : old) writes.push_back(tables::kHomeIndex.erase(entry));
  return writes;
}

std::vector<schema::ItemWrite> rehome(const state::Snapshot& snapshot, std::span<const MovedVolume> moved,
                                      const std::string& from_node, const std::string& to_node) {
  std::vector<schema::ItemWrite> writes;
  for (schema::Home& home : homes_on(snapshot, from_node)) {
    if (home.copies(0).node_id() != from_node || !mark_moved(home, moved, to_node)) continue;
    make_newest(home, from_node, snapshot.index());

    std::vector<schema::HomeData> left = data_in_use(snapshot, home);
    std::erase_if(left,
                  [&](const auto& data) { return data.moved_to() == to_node || data.kind() == model::kStickyDisk; });
    const auto will_follow = [&](const auto& data) {
      return is_managed_volume(data) || is_on_its_way(snapshot, home, data);
    };
    if (std::ranges::none_of(left, will_follow)) {
      home.mutable_copies(0)->set_moved_to(to_node);
      home.mutable_copies(0)->set_released(left.empty());  // A host path that is left behind stays a condition.
      follow_move(snapshot, home, schema::HomeCopy(home.copies(0)));
    }
    std::ranges::move(home_writes(snapshot, home), std::back_inserter(writes));
  }
  return writes;
}

}  // namespace steppe::volumes
