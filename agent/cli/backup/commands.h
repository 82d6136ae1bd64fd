#pragma once

#include <vector>

#include "agent/cli/core/command.h"
#include "init/base/secret.h"

namespace steppe::schema {
class BackupSettings;
class BackupSetupRequest;
class BackupStatusReply;
}  // namespace steppe::schema

namespace steppe::cli {

void add_backup_commands(std::vector<Command>& all);

io::Task<int> backup_setup(Context& context, const Flags& flags);
io::Task<int> backup_disable(Context& context, const Flags& flags);
io::Task<int> backup_pause(Context& context, const Flags& flags);
io::Task<int> backup_resume(Context& context, const Flags& flags);
io::Task<int> backup_run(Context& context, const Flags& flags);
io::Task<int> backup_verify(Context& context, const Flags& flags);
io::Task<int> backup_prune(Context& context, const Flags& flags);
io::Task<int> backup_show_status(Context& context, const Flags& flags);
io::Task<int> backup_list(Context& context, const Flags& flags);
io::Task<int> backup_restore(Context& context, const Flags& flags);
io::Task<int> backup_password(Context& context, const Flags& flags);
io::Task<int> backup_rebuild(Context& context, const Flags& flags);

// ---- What they share ----

inline constexpr const char* kBackupRoute = "/v1/operator/backup";

// The route of one job's backups, or of all.
struct BackupScope {
  std::string path = kBackupRoute;
  http::Query query = {};

  static BackupScope of_job(const std::string& space, const std::string& job);
  // The job is the first word, if there is one. It may have been purged, so it is not looked up.
  static BackupScope of_words(const Flags& flags);
};

// Reads the scope's status until `done` accepts it, also through a change of leader.
io::Task<Result<schema::BackupStatusReply>> await_backups(Context& context, BackupScope scope,
                                                          std::function<bool(const schema::BackupStatusReply&)> done);

// Has each ready node save and restore a sample, and warns of those that cannot. A paused cluster tries none.
io::Task<void> try_backup_samples(Context& context);

// Reads the target from the first word, the -s3-* flags, the AWS_* variables and -secret. What is not given stays as in
// `before`, which is empty for a first setup.
Result<schema::BackupSetupRequest> backup_target_of(Environment environment, const Flags& flags,
                                                    const schema::BackupSettings& before);
// The error never quotes -secret, whose value may be the secret itself by mistake.
Result<Secret> read_backup_secret(const Flags& flags);

}  // namespace steppe::cli
