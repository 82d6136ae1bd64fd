#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/client/hooks/retry.h"
#include "agent/client/hooks/start_retry.h"
#include "agent/client/hooks/task_hook.h"
#include "agent/client/link/workload_link.h"

namespace steppe::client {

inline constexpr std::string_view kDefaultIdentity = "default";

// The workload identities that the servers have signed for one task. They are in memory, and under stores_values()
// also on the disk. Loop thread only.
class TaskIdentities {
 public:
  // `servers` may be null: then nothing is signed.
  TaskIdentities(const TaskHookContext& context, WorkloadLink* servers) : context_(context), servers_(servers) {}

  // One try. New tokens replace those of the same names. If no server answers, stored ones stand in for missing ones.
  io::Task<Result<>> sign(std::vector<std::string> names, std::stop_token stop);
  // The default identity, which is signed if there is none yet. One try.
  io::Task<Result<Secret>> own(std::stop_token stop);

  Secret token(std::string_view name) const;  // empty: it has not been signed
  void forget(std::string_view name);

 private:
  using Tokens = std::map<std::string, Secret, std::less<>>;

  io::Task<void> load();
  io::Task<void> store(const std::vector<std::string>& names);

  const TaskHookContext context_;
  WorkloadLink* servers_;
  Tokens tokens_, stored_;
  io::Permits loading_{context_.loop, 1};
  bool loaded_ = false;
};

// Pauses before the next try to reach the servers, and logs a lasting failure. kCancelled when stopped.
io::Task<Result<>> pause_for_servers(const TaskHookContext& context, io::Backoff& backoff, Error why,
                                     std::stop_token stop);

// The same for a wait that holds up the task, whose events show the error.
StartRetry retry_with_events(const TaskHookContext& context);

}  // namespace steppe::client
