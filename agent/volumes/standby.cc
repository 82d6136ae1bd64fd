#include "agent/volumes/standby.h"

#include <algorithm>

#include "agent/model/settings/job_settings.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::volumes {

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

schema::MomentRequest moment_request(const state::Snapshot& snapshot, const schema::Home& home) {
  schema::MomentRequest request;
  *request.mutable_instance() = instance_of(home);

  const schema::HomeCopy* copy = home_copy(snapshot, home);
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  const schema::Job job = view ? view->decode() : schema::Job();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (copy == nullptr || group == nullptr) return request;

  request.set_max_pause(model::standby_policy(job, *group).max_pause.count());
  request.set_pause_is_explicit(job_settings::kStandbyPause.of(job, *group).is_given);
  for (const schema::HomeData& data : used_data(snapshot, *copy, job, *group)) {
    if (data.kind() == model::kStickyDisk) continue;
    schema::MomentVolume& volume = *request.add_volumes();
    *volume.mutable_data() = data;
    if (data.kind() != model::kHostVolume) continue;

    for (const schema::HostVolume& dynamic : tables::kHostVolumesByNode.list(snapshot, copy->node_id())) {
      if (dynamic.name() == data.name() && dynamic.namespace_() == job.namespace_())
        volume.set_host_volume(dynamic.SerializeAsString());
    }
  }
  return request;
}

}  // namespace steppe::volumes
