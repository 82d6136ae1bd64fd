#include "agent/volumes/home_users.h"

#include <algorithm>

#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/volume_owner.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/volumes/shared_job.h"

namespace steppe::volumes {
namespace {

constexpr int kMaxUsers = 16;

std::vector<schema::Home> homes_of_volume(const state::Snapshot& snapshot, std::string_view space,
                                          const std::string& name) {
  std::vector<schema::Home> homes;
  for (const char* kind : {model::kNamedVolume, model::kHostVolume, model::kHostPath}) {
    for (schema::Home& home : homes_with(snapshot, space, {kind, name})) {
      if (!std::ranges::contains(homes, home_key(home), home_key)) homes.push_back(std::move(home));
    }
  }
  return homes;
}

// A batch job becomes the user of a volume at its next run. Release 0.3.0 has recorded no users.
void add_unused_volumes(const state::Snapshot& snapshot, const schema::Job& job, std::vector<schema::Home>& homes) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const model::GroupData& data : model::group_data(group)) {
      for (schema::Home& home : homes_with(snapshot, job.namespace_(), data)) {
        const bool is_unused = home.job_id().empty() && home.users().empty();
        if (is_unused && !std::ranges::contains(homes, home_key(home), home_key)) homes.push_back(std::move(home));
      }
    }
  }
}

}  // namespace

bool mounts(const schema::Job& job, const schema::TaskGroup& group, const schema::HomeData& data, Access access) {
  const auto is_it = [&](const model::GroupData& mount) {
    return names_data(mount, data) && (mount.writable || access == Access::kAny);
  };
  return std::ranges::any_of(model::group_data(group), is_it) || model::image_volume_data(job, group, data.name());
}

std::vector<GroupOfJob> groups_using(const state::Snapshot& snapshot, const schema::Home& home) {
  std::vector<GroupOfJob> groups;
  for (const SharedGroup& user : shared_groups_using(snapshot, home))
    groups.push_back({snapshot.job(home.namespace_(), user.job->id())->decode(), user.position});
  return groups;
}

bool add_user(schema::Home& home, const schema::HomeUser& user) {
  auto& users = *home.mutable_users();
  const auto known = std::ranges::find_if(users, [&](const schema::HomeUser& one) {
    return one.job_id() == user.job_id() && one.task_group() == user.task_group();
  });
  if (known != users.end()) {
    *known = user;
    return false;
  }

  *users.Add() = user;
  if (users.size() > kMaxUsers) users.DeleteSubrange(0, 1);
  return true;
}

bool is_of_every_node(const schema::Home& home) {
  return !home.users().empty() && std::ranges::all_of(home.users(), &schema::HomeUser::on_every_node);
}

std::optional<bool> common_word(const std::vector<std::optional<bool>>& words) {
  if (std::ranges::contains(words, std::optional(true))) return true;
  if (words.empty() || std::ranges::contains(words, std::optional<bool>())) return std::nullopt;
  return false;
}

OwnersWord owners_word(const state::Snapshot& snapshot, const schema::Home& home) {
  std::vector<std::optional<bool>> backups, copies;
  for (const SharedGroup& user : shared_groups_using(snapshot, home)) {
    const job_settings::Value backup = job_settings::kBackup.of(*user.job, user.group());
    backups.push_back(backup.is_given ? std::optional(backup.is_on()) : std::nullopt);
    copies.push_back(model::standby_policy(*user.job, user.group()).wanted);
  }
  if (!backups.empty()) return {common_word(backups), common_word(copies)};

  OwnersWord last;
  if (home.has_wants_backups()) last.backups = home.wants_backups();
  if (home.has_wants_copy()) last.copy = home.wants_copy();
  return last;
}

bool note_owners_word(const state::Snapshot& snapshot, schema::Home& home) {
  const OwnersWord word = owners_word(snapshot, home);
  const std::string before = home.SerializeAsString();
  home.clear_wants_backups();
  home.clear_wants_copy();
  if (word.backups) home.set_wants_backups(*word.backups);
  if (word.copy) home.set_wants_copy(*word.copy);
  if (snapshot.job(home.namespace_(), home.job_id()))
    home.set_stays_together(model::stays_together(*shared_job(snapshot, home.namespace_(), home.job_id())));
  return home.SerializeAsString() != before;
}

NamedHomes homes_named(const state::Snapshot& snapshot, std::string_view space, std::string_view word) {
  if (auto volume = model::volume_of_owner(word)) return {homes_of_volume(snapshot, space, *volume), *volume};
  if (word.empty()) return {};

  NamedHomes named{homes_of_job(snapshot, space, word)};
  const auto job = snapshot.job(space, word);
  const bool is_job = job.has_value();
  for (schema::Home& home : tables::kHomesByUser.list(snapshot, state::job_key(space, word))) {
    const auto is_the_job = [&](const GroupOfJob& user) { return user.job.id() == word; };
    if (!is_job || std::ranges::any_of(groups_using(snapshot, home), is_the_job))
      named.homes.push_back(std::move(home));
  }

  if (is_job && (job->periodic() || job->parameterized())) add_unused_volumes(snapshot, job->decode(), named.homes);

  if (is_job || !named.homes.empty()) return named;
  return {homes_of_volume(snapshot, space, std::string(word)), std::string(word)};
}

std::string word_for(const state::Snapshot& snapshot, const schema::Home& home) {
  std::string owner = owner_of(home);
  const std::optional<std::string> volume = model::volume_of_owner(owner);
  if (!volume) return owner;

  const bool is_also_a_job = snapshot.job(home.namespace_(), *volume) ||
                             !homes_of_job(snapshot, home.namespace_(), *volume).empty() ||
                             tables::kHomesByUser.may_have(snapshot, state::job_key(home.namespace_(), *volume));
  return is_also_a_job ? owner : *volume;
}

bool is_named_instance(const schema::Home& home, std::string_view word) {
  if (word.empty() || word == home.name()) return true;
  if (!home.job_id().empty())
    return word == home.task_group() || home.job_id() + "." + std::string(word) == home.name();

  return (!home.copies().empty() && word == home.copies(0).node_name()) ||
         std::ranges::contains(home.users(), word, &schema::HomeUser::task_group);
}

}  // namespace steppe::volumes
