#include "agent/volumes/standby.h"

#include <algorithm>

#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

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

std::optional<schema::Standby> usable_standby(const state::Snapshot& snapshot, std::string_view key) {
  std::optional<schema::Standby> standby = tables::kStandbys.find(snapshot, standby_key(snapshot, key));
  const auto node = standby && standby->has_moment() ? find_node(snapshot, standby->node_id()) : std::nullopt;
  if (!node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected)
    return std::nullopt;
  return standby;
}

bool is_failing_over(const state::Snapshot& snapshot, std::string_view key) {
  const auto is_running = [](const schema::Standby& row) { return row.failover().status() == kFailoverRunning; };
  if (const auto own = tables::kStandbys.find(snapshot, key); own && is_running(*own)) return true;

  const std::vector<std::string_view> parts = split(key, '\0');
  return parts.size() == 3 && keeps_groups_together(snapshot, parts[0], parts[1]) &&
         std::ranges::any_of(tables::kStandbys.list(snapshot, key_of({parts[0], parts[1], ""})), is_running);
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
