#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/backups/backup_duty.h"

namespace steppe::server {

// The methods Backup.*. What is handed in outlives it. Loop thread.
class BackupEndpoint {
 public:
  BackupEndpoint(BackupContext& context, BackupDuty& duty) : context_(context), core_(context.core), duty_(duty) {}

  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  using Change = schema::BackupChangeRequest;
  using Status = schema::BackupStatusReply;

  Done status(const schema::BackupReadRequest& request, const Call& call, Status& reply);
  Done status_of_job(const schema::BackupReadRequest& request, const Call& call, Status& reply);
  Done setup(const schema::BackupSetupRequest& request, const Call& call, schema::BackupSetupReply& reply);
  Done disable(const Change& request, const Call& call, Status& reply);
  Done pause(const Change& request, const Call& call, Status& reply);
  Done run(const Change& request, const Call& call, Status& reply);
  Done run_of_job(const Change& request, const Call& call, Status& reply);
  Done restore(const schema::BackupRestoreRequest& request, const Call& call, Status& reply);
  Done cancel_restore(const Change& request, const Call& call, Status& reply);
  Done object(const schema::BackupObjectRequest& request, const Call& call, schema::BackupObjectReply& reply);

  // Asks for backups, or for the trials or the pruning that the request names.
  Done request_work(const Change& request, std::vector<schema::BackupRepository> rows);
  Done try_sample(const std::string& node_id, const Call& call);
  Done add_backups(schema::BackupRepository& row, const Call& call);
  void show(const std::vector<schema::BackupRepository>& rows, Status& reply) const;
  void show_all(const Call& call, Status& reply) const;

  BackupContext& context_;
  Core& core_;
  BackupDuty& duty_;
  io::Permits setups_{core_.loop, 1};
  io::Permits listings_{core_.loop, 2};  // each runs restic, which takes about 70 MiB
};

}  // namespace steppe::server
