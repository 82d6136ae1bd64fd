#include "agent/model/backup/backup_policy.h"

#include <format>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

std::string backup_meta(const google::protobuf::Map<std::string, std::string>& meta, const char* key) {
  const auto found = meta.find(key);
  return found == meta.end() ? "" : std::string(trim(found->second));
}

Result<> read_dump_commands(const schema::Task& task, BackupPolicy& policy) {
  if (task.meta().contains(kBackupKey))
    return {Code::kInvalid, std::format("move meta {} from task \"{}\" to its group or job", kBackupKey, task.name())};
  if (!task.meta().contains(kBackupDumpKey) && !task.meta().contains(kBackupLoadKey)) return {};
  if (!policy.task.empty()) return {Code::kInvalid, std::format("only one task may have meta {}", kBackupDumpKey)};

  policy.task = task.name();
  policy.dump = backup_meta(task.meta(), kBackupDumpKey);
  policy.load = backup_meta(task.meta(), kBackupLoadKey);
  if (!policy.dump.empty() && !policy.load.empty()) return {};
  return {Code::kInvalid, std::format("task \"{}\" needs a command in both meta {} and {}", task.name(), kBackupDumpKey,
                                      kBackupLoadKey)};
}

Result<BackupPolicy> parse_backup_policy(const schema::Job& job, const schema::TaskGroup& group) {
  BackupPolicy policy;
  for (const auto* meta : {&job.meta(), &group.meta()}) {
    for (const char* key : {kBackupDumpKey, kBackupLoadKey}) {
      if (meta->contains(key)) return {Code::kInvalid, std::format("move meta {} to the task that runs it", key)};
    }
    if (!meta->contains(kBackupKey)) continue;

    const std::string word = lower(backup_meta(*meta, kBackupKey));
    policy.wanted = word == "on" || word == "true";
    if (!policy.wanted && word != "off" && word != "false")
      return {Code::kInvalid, std::format(R"(meta {} = "{}" must be "on" or "off")", kBackupKey, word)};
  }

  for (const schema::Task& task : group.tasks()) STEPPE_TRY_VOID(read_dump_commands(task, policy));
  if (job.type() != "service" && !policy.task.empty())
    return {Code::kInvalid, std::format("only a service is backed up: remove meta {}", kBackupDumpKey)};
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
