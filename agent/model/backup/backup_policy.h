#pragma once

#include <string>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// What a job asks of the backups of its data, by meta keys. Pure.
namespace steppe::model {

struct BackupPolicy {
  bool wanted = true;
  // If `task` is set, a backup holds what `dump` prints in it, and a restore gives that to `load`. Both are for sh -c.
  std::string task = {}, dump = {}, load = {};
};

// An earlier release may have stored any value, and then the defaults apply.
BackupPolicy backup_policy(const schema::Job& job, const schema::TaskGroup& group);
// kInvalid names the group, the key and what it takes.
Result<> check_backup_policies(const schema::Job& job);

}  // namespace steppe::model
