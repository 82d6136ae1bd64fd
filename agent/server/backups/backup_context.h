#pragma once

#include <map>

#include "agent/schema/standby.pb.h"
#include "agent/server/backups/repository_access.h"
#include "agent/server/snapshots/s3_store.h"
#include "agent/server/snapshots/saving.h"
#include "agent/server/volumes/volume_context.h"
#include "agent/volumes/restic/program.h"
#include "agent/volumes/restic/volume_sizes.h"
#include "init/io/hang_guard.h"

namespace steppe::server {

// The settings with their secrets.
struct BackupTarget {
  schema::BackupSettings settings;
  schema::BackupKeys keys;
  uint64_t index = 0;  // of their row, when it was read
};

// What the leader's work on backups has in common: the target, restic here and on nodes, and the rows. Loop thread.
class BackupContext {
 public:
  using Rights = RepositoryAccess::Rights;

  // What is handed in outlives it.
  BackupContext(Core& of_server, endpoint::Caller& nodes, io::Network& network, std::string server_dir,
                std::function<SnapshotContent()> capture);
  ~BackupContext();

  Core& core;
  const std::function<SnapshotContent()> capture_state;
  std::string scratch() const { return server_dir_ + "/restic"; }
  std::map<std::string, int64_t> check_turns;  // the next one, by the repository's path
  std::map<std::string, restic::SizesByBackup> known_sizes;  // likewise

  // kNotFound: no backups are set up.
  Result<BackupTarget> stored_target();
  std::shared_ptr<RepositoryAccess> open(const BackupTarget& target, std::string path, Rights rights);
  io::Task<Result<bool>> has_repository(const BackupTarget& target, std::string path, std::stop_token stop);
  // Returns the paths that may have a repository with backups, whether or not the cluster has their rows.
  io::Task<Result<std::vector<std::string>>> repository_paths(const BackupTarget& target, std::stop_token stop);
  io::Task<Result<bool>> is_on_server_disk(const BackupTarget& target, std::stop_token stop);

  // Checks that this server has a restic that is new enough.
  io::Task<Result<>> check_restic(std::stop_token stop) const;
  // Runs restic on this server, and removes the locks that it leaves.
  io::Task<Result<std::string>> run_here(const BackupTarget& target, std::string path, Rights rights, restic::Run run,
                                         std::stop_token stop);
  // Runs restic here with the right to read. `target` outlives the result.
  restic::Runner reader(const BackupTarget& target, std::string path, std::stop_token stop);
  io::Task<Result<schema::MomentManifest>> manifest_of(const BackupTarget& target, std::string path, std::string id,
                                                       std::stop_token stop);
  // Reads the repository without writing a lock. The newest is first.
  io::Task<Result<std::vector<schema::Backup>>> list(const BackupTarget& target, std::string path,
                                                     std::stop_token stop);

  // Has the order's node run restic, to its end. Only that node gets `access`, and may read the order's sources, and only
  // until then. A run with a name outlasts this leader's term: the next leader takes it over by the same name.
  io::Task<Result<schema::BackupProgress>> run_on_node(const BackupTarget& target,
                                                       std::shared_ptr<RepositoryAccess> access,
                                                       schema::BackupOrder order, std::stop_token stop,
                                                       std::string run_name = {});
  // Checks that the node answers, and has restic.
  io::Task<Result<>> probe(std::string node_id, std::stop_token stop);
  // Returns null unless this ticket is open for this node.
  std::shared_ptr<RepositoryAccess> access_for(const std::string& ticket, const std::string& node_id) const;
  // Adds the progress of a node's current run for this row to an answer.
  void describe_node_run(schema::BackupRepository& repository) const;
  // Closes it, and logs a lock that stays.
  io::Task<void> close(std::shared_ptr<RepositoryAccess> access);

  // Lets `edit` change a row and add other writes, and stores them, again until nobody has written in between.
  using Writes = std::vector<schema::ItemWrite>;
  using Edit = std::function<Result<>(const state::Snapshot&, schema::BackupRepository&, Writes&)>;
  io::Task<Result<>> change(std::string path, Edit edit);

 private:
  struct Ticket {
    std::string node_id;
    std::shared_ptr<RepositoryAccess> access;
    std::string row_path;
  };

  Result<std::unique_ptr<SnapshotStore>> open_store(const BackupTarget& target, io::Deadline deadline);
  io::Task<Result<bool>> has_foreign_backups(std::string home_key);
  io::Task<Result<schema::BackupProgress>> follow(schema::BackupOrder order, std::stop_token stop);

  VolumeContext volumes_;
  io::Network& network_;
  const std::string server_dir_;
  std::map<std::string, io::HangGuard> directories_;
  std::map<std::string, Ticket> tickets_;
  std::shared_ptr<providers::KeptConnections> connections_;  // to the S3 server
  std::string connected_to_;
};

}  // namespace steppe::server
