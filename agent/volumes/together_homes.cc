#include "agent/volumes/together_homes.h"

#include "agent/model/groups/together.h"
#include "agent/schema/job.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/shared_job.h"

namespace steppe::volumes {

bool keeps_groups_together(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id) {
  return model::stays_together(*shared_job(snapshot, space, job_id));
}

std::vector<schema::Home> homes_kept_together(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id) {
  if (snapshot.item_index(tables::kHomes) == 0 || !keeps_groups_together(snapshot, space, job_id)) return {};

  std::vector<schema::Home> homes = homes_of_job(snapshot, space, job_id);
  std::erase_if(homes, [&](const schema::Home& home) { return data_at_stake(snapshot, home).empty(); });
  return homes;
}

}  // namespace steppe::volumes
