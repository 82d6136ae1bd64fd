#include "agent/main/server_data.h"

#include "agent/monitoring/metrics/fleet_readings.h"
#include "agent/server/logs/cluster_search.h"
#include "agent/server/membership/snapshot_endpoint.h"
#include "agent/server/membership/snapshot_file.h"

namespace steppe::agent {
namespace {

server::SnapshotContent capture_snapshot(server::Replica& replica) {
  const state::Snapshot snapshot = replica.snapshot();
  const schema::SnapshotFileHead head = server::SnapshotEndpoint(replica, replica.core().loop).head_of(snapshot);

  const auto from_start = [head, snapshot] {
    return [file = std::make_shared<server::SnapshotFileWriter>(head, snapshot)] { return file->next(); };
  };
  return {head.cluster_id(), head.index(), from_start};
}

}  // namespace

ServerData::ServerData(server::Replica& replica, endpoint::Dispatcher& dispatcher, endpoint::Caller& nodes,
                       io::Network& network, std::string server_dir)
    : failures_(replica.core()),
      snapshots_(replica.core(), network, server_dir, [&replica] { return capture_snapshot(replica); }),
      backup_context_(replica.core(), nodes, network, std::move(server_dir),
                      [&replica] { return capture_snapshot(replica); }),
      duties_(replica.core().loop) {
  server::serve_log_search(replica.core(), nodes, dispatcher);
  server::serve_fleet_readings(replica.core(), nodes, dispatcher);
  failures_.add_methods(dispatcher);
  snapshots_.add_methods(dispatcher);
  backups_.add_methods(dispatcher);
}

void ServerData::start() {
  duties_.spawn(failures_.run(duties_.token()));
  duties_.spawn(snapshots_.run(duties_.token()));
  duties_.spawn(backup_duty_.run(duties_.token()));
}

}  // namespace steppe::agent
