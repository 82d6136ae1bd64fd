#include "agent/model/backup/backup_policy.h"

#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

Result<> read_dump_commands(const schema::Task& task, BackupPolicy& policy) {
  const job_settings::Value dump = job_settings::kBackupDump.of(task), load = job_settings::kBackupLoad.of(task);
  if (!dump.is_given && !load.is_given) return {};
  if (!policy.task.empty())
    return {Code::kInvalid, std::format("only one task may have meta {}", job_settings::kBackupDump.key)};

  policy.task = task.name();
  policy.dump = dump.text;
  policy.load = load.text;
  if (dump.is_given && load.is_given) return {};
  return {Code::kInvalid, std::format("task \"{}\" needs a command in both meta {} and {}", task.name(),
                                      job_settings::kBackupDump.key, job_settings::kBackupLoad.key)};
}

Result<BackupPolicy> parse_backup_policy(const schema::Job& job, const schema::TaskGroup& group) {
  BackupPolicy policy{.wanted = job_settings::kBackup.of(job, group).is_on()};
  for (const schema::Task& task : group.tasks()) STEPPE_TRY_VOID(read_dump_commands(task, policy));
  if (job.type() != "service" && !policy.task.empty())
    return {Code::kInvalid,
            std::format("only a service has a task for a dump: remove meta {}", job_settings::kBackupDump.key)};
  return policy;
}

}  // namespace

BackupPolicy backup_policy(const schema::Job& job, const schema::TaskGroup& group) {
  return parse_backup_policy(job, group).value_or(BackupPolicy());
}

Result<> check_backup_policies(const schema::Job& job) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    STEPPE_TRY_VOID(parse_backup_policy(job, group).wrap(std::format("group \"{}\"", group.name())));
  }
  return {};
}

}  // namespace steppe::model
