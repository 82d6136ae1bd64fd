#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/backups/scheduled_snapshots.h"
#include "agent/server/logs/failure_endpoint.h"
#include "agent/server/membership/replica.h"
#include "agent/server/repositories/backup_endpoint.h"

namespace steppe::agent {

// A server's part in logs, scheduled snapshots and backups. What is handed in outlives it. Server loop.
class ServerData {
 public:
  ServerData(server::Replica& replica, endpoint::Dispatcher& dispatcher, endpoint::Caller& nodes, io::Network& network,
             std::string server_dir);

  void start();
  void request_stop() { duties_.request_stop(); }
  // After the server has stopped, which ends the commits that are waited for.
  io::Task<void> join() { return duties_.join(); }

 private:
  server::FailureEndpoint failures_;
  server::ScheduledSnapshots snapshots_;
  server::BackupContext backup_context_;
  server::BackupDuty backup_duty_{backup_context_};
  server::BackupEndpoint backups_{backup_context_, backup_duty_};
  io::Scope duties_;
};

}  // namespace steppe::agent
