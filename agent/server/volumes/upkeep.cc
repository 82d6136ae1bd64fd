#include "agent/server/volumes/upkeep.h"

#include <algorithm>
#include <map>

#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/offers.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

std::string state_of_host_volume(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  if (volumes::is_fenced(volume.state())) return volume.state();

  const auto view = volumes::find_node(snapshot, volume.node_id());
  if (view && (view->status() == state::NodeStatus::kReady || view->status() == state::NodeStatus::kInitializing)) {
    const schema::Node node = view->decode();
    const auto* offered = volumes::find_offer(node, volume.namespace_(), volume.name());
    if (offered != nullptr && offered->id() == volume.id()) return "ready";
  }
  return volume.state() == "pending" ? "pending" : "unavailable";
}

using DecodedJobs = std::map<const void*, schema::Job>;  // by identity; never iterated

const schema::TaskGroup* decoded_group(const state::AllocView& alloc, DecodedJobs& jobs) {
  const auto [job, added] = jobs.try_emplace(alloc.job().identity());
  if (added) job->second = alloc.job().decode();
  return model::find_group(job->second, alloc.task_group());
}

bool asks_for_sticky(const state::AllocView& alloc, const schema::HostVolume& volume, DecodedJobs& jobs) {
  const schema::TaskGroup* group = decoded_group(alloc, jobs);
  return group != nullptr &&
         std::ranges::any_of(volumes::requests_for(*group, alloc.name(), volumes::Type::kHost, volume.name()),
                             &schema::VolumeRequest::sticky);
}

constexpr const char* kClaimMarkId = "examined";

uint64_t claims_examined_up_to(const state::Snapshot& snapshot) {
  const auto mark = snapshot.item(tables::kClaimMark, kClaimMarkId);
  if (!mark) return snapshot.item_index(tables::kStickyClaims);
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

// Returns the nodes with a volume on which a new allocation asks for a sticky one.
std::set<std::string> nodes_of_new_claims(const state::Snapshot& snapshot, const Touched& touched, DecodedJobs& jobs) {
  const auto is_sticky = [](const auto& request) { return request.second.sticky(); };
  std::map<NodeId, bool> has_volumes;
  std::set<std::string> nodes;
  for (const AllocId& id : touched.new_allocs) {
    const auto alloc = snapshot.alloc(id);
    if (!alloc) continue;

    const auto [node, added] = has_volumes.try_emplace(alloc->node_id());
    if (added) node->second = tables::kHostVolumesByNode.may_have(snapshot, alloc->node_id().text());
    const schema::TaskGroup* group = node->second ? decoded_group(*alloc, jobs) : nullptr;
    if (group != nullptr && std::any_of(group->volumes().begin(), group->volumes().end(), is_sticky))
      nodes.insert(alloc->node_id().text());
  }
  return nodes;
}

template <class Row>
std::vector<Row> touched_rows(const state::Snapshot& snapshot, const Touched& touched,
                              const state::ItemIndex<Row>& index, const std::set<std::string>& keys) {
  if (touched.everything) return index.table.list(snapshot);

  std::vector<Row> rows;
  for (const std::string& key : keys) std::ranges::move(index.list(snapshot, key), std::back_inserter(rows));
  return rows;
}

}  // namespace

void Touched::merge(Touched other) {
  everything = everything || other.everything;
  nodes.merge(other.nodes);
  new_allocs.merge(other.new_allocs);
  deleted_volumes.merge(other.deleted_volumes);
  plugin_allocs.merge(other.plugin_allocs);
}

std::vector<schema::ItemWrite> host_volume_upkeep(const state::Snapshot& snapshot, const Touched& touched, Rng& rng) {
  std::vector<schema::ItemWrite> writes;
  for (auto& volume : touched_rows(snapshot, touched, tables::kHostVolumesByNode, touched.nodes)) {
    if (std::string state = state_of_host_volume(snapshot, volume); state != volume.state()) {
      volume.set_state(std::move(state));
      writes.push_back(tables::kHostVolumes.put(volume.id(), volume, volume.modify_index()));
    }
  }

  DecodedJobs jobs;
  WantedClaims wanted;
  const std::set<std::string> claimed_nodes = nodes_of_new_claims(snapshot, touched, jobs);
  for (const auto& volume : touched_rows(snapshot, touched, tables::kHostVolumesByNode, claimed_nodes))
    add_wanted_claims(snapshot, touched, volume, jobs, wanted);

  const size_t before_claims = writes.size();
  for (auto& [key, newest] : wanted) {
    schema::StickyClaim& claim = newest.claim;
    const auto old = tables::kStickyClaims.find(snapshot, key);
    if (old && (old->volume_id() != claim.volume_id() || old->alloc_id() == claim.alloc_id())) continue;
    claim.set_id(old ? old->id() : Uuid::random(rng).text());
    writes.push_back(tables::kStickyClaims.put(key, claim, tables::kStickyClaims.row_index(snapshot, key)));
  }
  if (writes.size() > before_claims)
    writes.push_back(tables::kClaimMark.put(kClaimMarkId, std::to_string(snapshot.index())));

  for (const auto& claim : touched_rows(snapshot, touched, tables::kStickyClaimsByVolume, touched.deleted_volumes)) {
    if (!snapshot.item(tables::kHostVolumes, claim.volume_id()))
      writes.push_back(tables::kStickyClaims.erase(volumes::sticky_key(claim)));
  }
  return writes;
}

std::vector<schema::ItemWrite> plugin_upkeep(const state::Snapshot& snapshot, const Touched& touched) {
  std::vector<schema::ItemWrite> writes;
  for (const auto& plugin : touched_rows(snapshot, touched, tables::kCsiPluginsByAlloc, touched.plugin_allocs)) {
    if (!volumes::alloc_ended(snapshot, plugin.alloc_id())) continue;

    const std::string key = volumes::key_of({plugin.plugin_id(), volumes::role_of(plugin), plugin.node_id()});
    writes.push_back(tables::kCsiPlugins.erase(key, tables::kCsiPlugins.row_index(snapshot, key)));
  }
  return writes;
}

}  // namespace steppe::server
