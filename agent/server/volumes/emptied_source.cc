#include "agent/server/volumes/emptied_source.h"

#include <format>

#include "agent/volumes/homes.h"

namespace steppe::server {

Result<> check_source_is_not_emptied(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                     uint64_t listed_files) {
  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    const schema::HomeCopy& newest = home.copies(0);
    if (newest.node_id() != move.source_node_id() || newest.released()) continue;

    for (const schema::HomeData& data : newest.data()) {
      const bool lacks_files = !data.fault().empty() || (data.held_files() && listed_files <= 1);
      if (!lacks_files || !volumes::is_moved_data(move, home, data)) continue;
      return {Code::kInvalid, std::format("it no longer has the files of {}: restart that job, and see what "
                                          "`steppe health` then offers",
                                          home.name())};
    }
  }
  return {};
}

}  // namespace steppe::server
