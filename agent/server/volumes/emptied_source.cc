#include "agent/server/volumes/emptied_source.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/volumes/homes.h"

namespace steppe::server {

Result<> check_source_is_not_emptied(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                     const schema::MoveAnswer& listed) {
  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    const schema::HomeCopy& newest = home.copies(0);
    if (newest.node_id() != move.source_node_id() || newest.released()) continue;

    for (const schema::HomeData& data : newest.data()) {
      const bool is_emptied = data.held_files() && listed.files() <= 1;
      const bool lacks_files =
          !data.fault().empty() || (is_emptied && !volumes::task_may_have_emptied(data, listed.root_inode()));
      if (!lacks_files || !volumes::is_moved_data(move, home, data)) continue;
      return {
          Code::kInvalid,
          std::format("it no longer has the files of {}: restart that job, and see what {} then offers", home.name(),
                      CommandLine("health").in(home.namespace_()).option("-job", home.job_id()).quoted())};
    }
  }
  return {};
}

}  // namespace steppe::server
