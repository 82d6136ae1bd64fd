#include "tests/cluster/data_rows.h"

#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/volumes.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"

namespace steppe::cluster {

std::vector<std::string> rows_about_data(const state::Snapshot& snapshot, const std::string& job) {
  std::vector<std::string> lines;
  for (const schema::Home& home : volumes::homes_of_job(snapshot, "default", job))
    lines.push_back("home: " + home.ShortDebugString());
  for (const state::AllocView& alloc : snapshot.allocs_by_job("default", job, state::Incarnation::kAny))
    lines.push_back("allocation: " + alloc.decode(state::WithJob::kNo).ShortDebugString());
  for (const schema::VolumeMove& move : tables::kVolumeMoves.list(snapshot))
    lines.push_back("move: " + move.ShortDebugString());
  for (const schema::StickyClaim& claim : tables::kStickyClaims.list(snapshot))
    lines.push_back(std::format("claim: {} has {}", claim.alloc_name(), claim.volume_id()));
  for (const schema::HostVolume& volume : tables::kHostVolumes.list(snapshot))
    lines.push_back(
        std::format("volume: {} {} on {} is {}", volume.name(), volume.id(), volume.node_id(), volume.state()));

  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    const schema::Node node = view.decode();
    std::map<std::string, std::string> records;
    for (const auto& [name, value] : node.attributes()) {
      if (name.starts_with(volumes::kCopyAttributes)) records[name] = value;
    }
    for (const auto& [name, volume] : node.host_volumes()) records["offers " + name] = volume.id();
    for (const auto& [name, value] : records)
      lines.push_back(std::format("node: {} {} {} {}", node.name(), node.id(), name, value));
    return true;
  });
  return lines;
}

}  // namespace steppe::cluster
