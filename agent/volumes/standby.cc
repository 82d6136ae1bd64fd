#include "agent/volumes/standby.h"

#include <algorithm>

#include "agent/model/settings/job_settings.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/shared_job.h"

namespace steppe::volumes {
namespace {

// Of the limits that jobs have set, the shortest counts.
void limit_pause(const SharedGroup& user, schema::MomentRequest& request) {
  if (!job_settings::kStandbyPause.of(*user.job, user.group()).is_given) return;

  const int64_t limit = model::standby_policy(*user.job, user.group()).max_pause.count();
  request.set_max_pause(request.pause_is_explicit() ? std::min(limit, request.max_pause()) : limit);
  request.set_pause_is_explicit(true);
}

void add_volume(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data,
                schema::MomentRequest& request) {
  const auto is_it = [&](const schema::MomentVolume& volume) { return is_same_data(volume.data(), data); };
  if (std::ranges::any_of(request.volumes(), is_it) || was_deleted(snapshot, home.namespace_(), home.copies(0), data))
    return;

  schema::MomentVolume& volume = *request.add_volumes();
  *volume.mutable_data() = data;
  if (data.kind() != model::kHostVolume) return;

  for (const schema::HostVolume& dynamic : tables::kHostVolumesByNode.list(snapshot, home.copies(0).node_id())) {
    if (dynamic.name() == data.name() && dynamic.namespace_() == home.namespace_())
      volume.set_host_volume(dynamic.SerializeAsString());
  }
}

}  // namespace

std::string instance_key(const schema::InstanceName& instance) {
  return key_of({instance.namespace_(), instance.job_id(), instance.name()});
}

schema::InstanceName instance_of(const schema::Home& home) {
  schema::InstanceName instance;
  instance.set_namespace_(home.namespace_());
  instance.set_job_id(home.job_id());
  instance.set_task_group(home.task_group());
  instance.set_name(home.name());
  return instance;
}

schema::MomentRequest moment_request(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes) {
  schema::MomentRequest request;
  request.set_max_pause(model::StandbyPolicy().max_pause.count());
  if (!homes.empty()) *request.mutable_instance() = instance_of(homes.front());

  for (const schema::Home& home : homes) {
    if (home_copy(snapshot, home) == nullptr) continue;
    for (const SharedGroup& user : shared_groups_using(snapshot, home)) limit_pause(user, request);
    for (const schema::HomeData& data : data_to_save(snapshot, home)) add_volume(snapshot, home, data, request);
  }
  return request;
}

}  // namespace steppe::volumes
