#include "agent/volumes/together_homes.h"

#include "agent/model/groups/together.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "init/base/text.h"

namespace steppe::volumes {

bool keeps_groups_together(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id) {
  const auto job = snapshot.job(space, job_id);
  return job && model::stays_together(job->decode());
}

std::vector<schema::Home> homes_kept_together(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id) {
  if (snapshot.item_index(tables::kHomes) == 0 || !keeps_groups_together(snapshot, space, job_id)) return {};

  std::vector<schema::Home> homes = homes_of_job(snapshot, space, job_id);
  std::erase_if(homes, [&](const schema::Home& home) { return data_at_stake(snapshot, home).empty(); });
  return homes;
}

std::string standby_key(const state::Snapshot& snapshot, std::string_view key) {
  const std::vector<std::string_view> parts = split(key, '\0');
  const auto homes =
      parts.size() == 3 ? homes_kept_together(snapshot, parts[0], parts[1]) : std::vector<schema::Home>();
  if (homes.empty()) return std::string(key);

  for (const schema::Home& home : homes) {
    const auto standby = tables::kStandbys.find(snapshot, home_key(home));
    if (standby && standby->has_moment()) return home_key(home);
  }
  return home_key(homes.front());
}

}  // namespace steppe::volumes
