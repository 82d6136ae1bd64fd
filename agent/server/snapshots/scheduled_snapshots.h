#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/harms.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/snapshots/saving.h"
#include "init/io/hang_guard.h"

namespace steppe::server {

// The methods SnapshotSchedule.*, and the leader's duty to follow the schedule. The time of the last snapshot is in the
// state, so an election neither repeats nor skips one. Loop thread.
class ScheduledSnapshots {
 public:
  ScheduledSnapshots(Core& core, io::Network& network, std::string server_dir, std::function<SnapshotContent()> capture)
      : core_(core), network_(network), server_dir_(std::move(server_dir)), capture_(std::move(capture)) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Request = schema::SnapshotScheduleRequest;
  using Reply = schema::SnapshotScheduleReply;
  using Status = schema::SnapshotScheduleStatus;

  Done get(const schema::SnapshotScheduleReadRequest& request, const endpoint::Call& call, Reply& reply);
  Done set(const Request& request, const endpoint::Call& call, Reply& reply);
  Done erase(const Request& request, const endpoint::Call& call, Reply& reply);
  Done run_now(const Request& request, const endpoint::Call& call, Reply& reply);

  Result<schema::SnapshotSchedule> stored_schedule();
  Result<std::unique_ptr<SnapshotStore>> open_store(const schema::SnapshotSchedule& schedule, std::stop_token stop);
  io::Task<Result<schema::Harms>> retention_harms(schema::SnapshotSchedule before, schema::SnapshotSchedule wanted,
                                                  std::stop_token stop);
  io::Task<Result<>> save(schema::SnapshotSchedule schedule, Status& status, std::stop_token stop);
  Done save_as_scheduled(Status& status, std::stop_token stop);
  Done commit(std::vector<schema::ItemWrite> writes);
  Done save_if_due(DutyPass& pass);

  Core& core_;
  io::Network& network_;
  const std::string server_dir_;
  const std::function<SnapshotContent()> capture_;

  std::map<std::string, io::HangGuard> directories_;
  io::Permits turn_{core_.loop, 1};  // of those who save by the stored schedule
  io::Permits changes_{core_.loop, 1};  // of those who set one
};

}  // namespace steppe::server
