#include "agent/server/volumes/upkeep.h"

#include <algorithm>
#include <map>

#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/volumes/access.h"
#include "init/base/text.h"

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

using DecodedJobs = std::map<const void*, schema::Job>;  // by identity; never iterated

bool asks_for_sticky(const state::AllocView& alloc, const schema::HostVolume& volume, DecodedJobs& jobs) {
  const auto [job, added] = jobs.try_emplace(alloc.job().identity());
  if (added) job->second = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job->second, alloc.task_group());
  return group != nullptr &&
         std::ranges::any_of(volumes::requests_for(*group, alloc.name(), volumes::Type::kHost, volume.name()),
                             &schema::VolumeRequest::sticky);
}

// This item has the index up to which all allocations have got their claims. It is written with the claims.
constexpr std::string_view kClaimMarkItems = state::declared_kind("host_volume_claim_mark");
constexpr const char* kClaimMarkId = "examined";

uint64_t claims_examined_up_to(const state::Snapshot& snapshot) {
  const auto mark = snapshot.item(kClaimMarkItems, kClaimMarkId);
  if (!mark) return snapshot.item_index(volumes::kStickyClaimItems);
  return static_cast<uint64_t>(parse_int(mark->value()).value_or(0));
}

// Only new allocations get a claim, because an operator may have deleted an older one's to move it. A new allocation
// counts even if it has ended: a short task can write its data before the upkeep sees it. To a new leader, those
// placed after the mark are new.
bool may_lack_claim(const state::Snapshot& snapshot, const Touched& touched, const state::AllocView& alloc) {
  if (touched.new_allocs.contains(alloc.id())) return true;
  if (alloc.client_status() == state::ClientStatus::kPending && !alloc.terminal()) return true;
  return touched.everything && alloc.create_index() > claims_examined_up_to(snapshot);
}

struct WantedClaim {
  uint64_t placed_at = 0;
  schema::StickyClaim claim;
};

// By the claim's key. Of several allocations with one name, the newest counts.
using WantedClaims = std::map<std::string, WantedClaim>;

void add_wanted_claims(const state::Snapshot& snapshot, const Touched& touched, const schema::HostVolume& volume,
                       DecodedJobs& jobs, WantedClaims& wanted) {
  const auto node = NodeId::parse(volume.node_id());
  if (!node.ok() || volume.state() == volumes::kMoved) return;

  for (const state::AllocView& alloc : snapshot.allocs_by_node(*node)) {
    if (alloc.ns() != volume.namespace_() || alloc.create_index() < volume.create_index()) continue;
    if (!may_lack_claim(snapshot, touched, alloc) || !snapshot.job(alloc.ns(), alloc.job_id())) continue;
    if (!asks_for_sticky(alloc, volume, jobs)) continue;

    schema::StickyClaim claim;
    claim.set_namespace_(volume.namespace_());
    claim.set_job_id(std::string(alloc.job_id()));
    claim.set_task_group_name(std::string(alloc.task_group()));
    claim.set_alloc_id(alloc.id().text());
    claim.set_alloc_name(alloc.name());
    claim.set_volume_id(volume.id());
    claim.set_volume_name(volume.name());

    WantedClaim& newest = wanted[volumes::sticky_key(claim)];
    if (alloc.create_index() > newest.placed_at)
      newest = {.placed_at = alloc.create_index(), .claim = std::move(claim)};
  }
}

}  // namespace

std::vector<schema::ItemWrite> host_volume_upkeep(const state::Snapshot& snapshot, const Touched& touched, Rng& rng) {
  std::vector<schema::ItemWrite> writes;
  DecodedJobs jobs;
  WantedClaims wanted;
  for (auto& volume : volumes::rows_of<schema::HostVolume>(snapshot, volumes::kHostVolumeItems)) {
    if (!touched.everything && !touched.nodes.contains(volume.node_id())) continue;
    if (std::string state = state_of_host_volume(snapshot, volume); state != volume.state()) {
      volume.set_state(std::move(state));
      writes.push_back(VolumeContext::put(volumes::kHostVolumeItems, volume.id(), volume, volume.modify_index()));
    }
    if (touched.everything || !touched.new_allocs.empty()) add_wanted_claims(snapshot, touched, volume, jobs, wanted);
  }

  const size_t before_claims = writes.size();
  for (auto& [key, newest] : wanted) {
    schema::StickyClaim& claim = newest.claim;
    const auto old = volumes::find_row<schema::StickyClaim>(snapshot, volumes::kStickyClaimItems, key);
    if (old && (old->volume_id() != claim.volume_id() || old->alloc_id() == claim.alloc_id())) continue;
    claim.set_id(old ? old->id() : Uuid::random(rng).text());
    writes.push_back(VolumeContext::put(volumes::kStickyClaimItems, key, claim, old ? old->modify_index() : 0));
  }
  if (writes.size() > before_claims)
    writes.push_back(item_put(kClaimMarkItems, kClaimMarkId, std::to_string(snapshot.index())));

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
