#pragma once

#include <map>
#include <memory>
#include <optional>

#include "agent/client/backups/restic_watch.h"
#include "agent/client/backups/restore_pace.h"
#include "agent/client/standby/home_copies.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/volumes/restic/program.h"

namespace steppe::client {

// Answers ClientBackup.Order. The node never has the target's key: its restic reaches the order's repositories through the leader,
// for as long as the order's ticket is open. What is handed in outlives it. Loop thread of the client.
class NodeBackups {
 public:
  NodeBackups(VolumeHost& host, HomeCopies& copies) : node_(host.link()), copies_(copies) { host.add_part(restic_); }

  void serve(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<Result<>>;
  struct Run {
    explicit Run(io::Loop& loop) : ended(loop) {}

    io::Event ended;
    Result<schema::BackupTrialPart> result;
    std::vector<std::string> skipped_files;
    MonoTime asked_at;
    std::stop_source stop;
  };

  io::Task<endpoint::Outcome<>> take_order(const schema::BackupOrder& order, const endpoint::Call& call,
                                           schema::BackupProgress& progress);
  io::Task<void> remove_leftovers();
  io::Task<void> supervise(schema::BackupOrder order, std::shared_ptr<Run> run);
  io::Task<void> carry_out(const schema::BackupOrder& order, Run& run, std::stop_token stop);
  Done save_or_restore(schema::BackupOrder order, std::stop_token stop);
  io::Task<Result<schema::BackupTrialPart>> try_restore(const schema::BackupOrder& order, std::stop_token stop);
  Done save_sample(const schema::BackupOrder& order, std::stop_token stop);
  Done fetch_source(const schema::BackupSource& source, std::string directory, std::stop_token stop);
  Done fetch_beside(const schema::BackupOrder& order, schema::InstanceName instance, std::stop_token stop);
  Done save_files(const schema::BackupOrder& order, schema::MomentRequest request, std::stop_token stop);
  Done fetch_files(const schema::BackupOrder& order, schema::InstanceName instance, std::stop_token stop);
  Done run_in_task(const schema::BackupOrder& order, std::stop_token stop);
  Done pipe_dump(const schema::BackupOrder& order, drivers::ExecSession& session, std::stop_token stop);

  restic::Runner runner(const schema::BackupSource& source, std::stop_token stop, RestorePace* pace = nullptr);
  Done run_restic(const schema::BackupOrder& order, restic::Run run, std::stop_token stop);
  io::Task<Result<schema::BackupObjectReply>> ask_leader(std::string ticket, RestorePace* pace,
                                                         schema::BackupObjectRequest step, io::Deadline deadline);
  std::string scratch() const { return node_.settings.volumes_dir + "/.restic"; }

  NodeLink& node_;
  HomeCopies& copies_;
  ResticWatch restic_{node_};
  bool has_removed_leftovers_ = false;
  io::Permits removing_{node_.loop, 1};
  std::map<std::string, std::shared_ptr<Run>> runs_;  // by ticket
};

}  // namespace steppe::client
