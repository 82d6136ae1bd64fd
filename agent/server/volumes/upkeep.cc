#include "agent/server/volumes/upkeep.h"

#include <algorithm>
#include <map>

#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/volumes/access.h"

namespace steppe::server {
namespace {

std::string state_of_host_volume(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  if (volumes::is_fenced(volume.state())) return volume.state();

  const auto view = volumes::find_node(snapshot, volume.node_id());
  if (view && (view->status() == state::NodeStatus::kReady || view->status() == state::NodeStatus::kInitializing)) {
    const schema::Node node = view->decode();
    const auto offered = node.host_volumes().find(volume.name());
    if (offered != node.host_volumes().end() && offered->second.id() == volume.id()) return "ready";
  }
  return volume.state() == "pending" ? "pending" : "unavailable";
}

bool asks_for_sticky(const state::AllocView& alloc, const schema::HostVolume& volume) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  return group != nullptr &&
         std::ranges::any_of(volumes::requests_for(*group, alloc.name(), volumes::Type::kHost, volume.name()),
                             &schema::VolumeRequest::sticky);
}

}  // namespace

std::vector<schema::ItemWrite> host_volume_upkeep(const state::Snapshot& snapshot, const Touched& touched, Rng& rng) {
  std::vector<schema::ItemWrite> writes;
  std::set<std::string> claimed;
  for (auto& volume : volumes::rows_of<schema::HostVolume>(snapshot, volumes::kHostVolumeItems)) {
    if (!touched.everything && !touched.nodes.contains(volume.node_id())) continue;
    if (std::string state = state_of_host_volume(snapshot, volume); state != volume.state()) {
      volume.set_state(std::move(state));
      writes.push_back(VolumeContext::put(volumes::kHostVolumeItems, volume.id(), volume, volume.modify_index()));
    }
    if (!touched.everything && touched.new_allocs.empty()) continue;
    for (const state::AllocView& alloc : host_volume_users(snapshot, volume)) {
      // An operator may have deleted the claim of one that runs, to move it.
      const bool fresh =
          touched.new_allocs.contains(alloc.id()) || alloc.client_status() == state::ClientStatus::kPending;
      if (!fresh || alloc.terminal() || !asks_for_sticky(alloc, volume)) continue;
      schema::StickyClaim claim;
      claim.set_namespace_(volume.namespace_());
      claim.set_job_id(std::string(alloc.job_id()));
      claim.set_task_group_name(std::string(alloc.task_group()));
      claim.set_alloc_id(alloc.id().text());
      claim.set_alloc_name(alloc.name());
      claim.set_volume_id(volume.id());
      claim.set_volume_name(volume.name());
      const std::string key = volumes::sticky_key(claim);
      const auto old = volumes::find_row<schema::StickyClaim>(snapshot, volumes::kStickyClaimItems, key);
      if (old && (old->volume_id() != volume.id() || old->alloc_id() == claim.alloc_id())) continue;
      claim.set_id(old ? old->id() : Uuid::random(rng).text());
      if (claimed.insert(key).second)
        writes.push_back(VolumeContext::put(volumes::kStickyClaimItems, key, claim, old ? old->modify_index() : 0));
    }
  }
  for (const auto& claim : volumes::rows_of<schema::StickyClaim>(snapshot, volumes::kStickyClaimItems)) {
    if (!snapshot.job(claim.namespace_(), claim.job_id()) ||
        !snapshot.item(volumes::kHostVolumeItems, claim.volume_id()))
      writes.push_back(VolumeContext::erase(volumes::kStickyClaimItems, volumes::sticky_key(claim)));
  }
  return writes;
}

std::vector<schema::ItemWrite> plugin_upkeep(const state::Snapshot& snapshot) {
  std::vector<schema::ItemWrite> writes;
  snapshot.each_item(volumes::kCsiPluginItems, {}, state::Order::kForward, [&](const state::ItemView& item) {
    if (volumes::alloc_ended(snapshot, volumes::row_of<schema::CSIPluginInstance>(item).alloc_id()))
      writes.push_back(VolumeContext::erase(volumes::kCsiPluginItems, std::string(item.id()), item.modify_index()));
    return true;
  });
  return writes;
}

}  // namespace steppe::server
