#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/client/templates/template_variables.h"
#include "init/base/secret.h"
#include "init/io/task.h"
#include "init/io/wait.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// What the client asks of the servers on behalf of a task. Loop thread of the client only.
class WorkloadLink {
 public:
  virtual ~WorkloadLink() = default;

  struct Signing {
    Secret node_secret;
    std::string alloc_id, task;
    std::vector<std::string> names;  // of identities
  };
  // One token for each name.
  virtual io::Task<Result<std::vector<Secret>>> sign_identities(Signing what, io::Deadline deadline) = 0;
  // As the task whose default identity `token` is. Waits, five minutes at most, while the index is `min_index` or less.
  virtual io::Task<Result<KnownVariables>> watch_variables(Secret token, std::vector<VariableRead> keys,
                                                           uint64_t min_index, io::Deadline deadline) = 0;

  // Makes the socket `api.sock` in that directory, and gives what answers there until `stop`. Empty: no task has one.
  std::function<Result<io::Task<void>>(const kernel::Beneath& secrets, std::stop_token stop)> open_task_api;
};

}  // namespace steppe::client
