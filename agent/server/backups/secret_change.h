#pragma once

#include <functional>
#include <set>

#include "agent/server/backups/backup_context.h"

// Changes the secret of the backups. Each repository's password is derived from it, so each gets a new key file.
//
//   stored keys      work                                       the next state is stored once
//   secret, next     adds the next secret's key to each         no restore runs, since a node may have the old password
//   secret, former   waits for a backup of the state, and then  that is done
//                    removes all other keys of each
//   secret
//
// The stored `secret` opens every repository at all times. Each step may be repeated, so the next leader goes on with
// it. The owner has the new secret before the change begins. No key is removed until the latest saved state has the new
// secret, because a cluster that is rebuilt from it must open the repositories.
//
// restic cannot change the key that encrypts the data. A copy of an old key file still opens a repository with the old
// secret.
namespace steppe::server {

bool is_changing_secret(const schema::BackupKeys& keys);

// Loop thread.
class SecretChange {
 public:
  // restic's lock would fail a pruning, so other work on a repository takes turns with this.
  struct Turns {
    std::function<bool(const std::string& path)> try_take;
    std::function<void(const std::string& path)> give_back;
  };

  SecretChange(BackupContext& context, Turns turns) : context_(context), turns_(std::move(turns)) {}

  // Returns when no change is left, or backups are paused. It does nothing while another call runs.
  io::Task<void> run(std::stop_token stop);
  void describe(schema::BackupStatusReply& reply) const;

 private:
  using Done = io::Task<Result<>>;

  // Returns nothing unless a change is stored, and the cluster may write to the target.
  std::optional<BackupTarget> target_to_change() const;
  Done advance(BackupTarget target, std::stop_token stop);
  Done change_repositories(const BackupTarget& target, std::stop_token stop);
  Done change_repository(const BackupTarget& target, std::string path, std::stop_token stop);
  Done store_next_state(BackupTarget target);

  BackupContext& context_;
  const Turns turns_;
  bool is_running_ = false;
  std::string step_, error_;  // for people
  uint64_t index_ = 0;  // of the settings for which `changed_` holds
  std::set<std::string> changed_;  // paths
};

}  // namespace steppe::server
