#pragma once

#include <map>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/schema/rpc.pb.h"

// `compose up -d` returns when a release has started, and leaves the verdict to the servers (decision 0593).
namespace steppe::cli {

struct ReleaseStart {
  std::string waiting;  // the reason; "" when each group has a replica of the release, and all of those have started
  bool has_trouble = false;
  std::map<std::string, int64_t> later;  // by group: the replicas that the servers have still to replace
};
// Pure.
ReleaseStart start_of_release(const schema::Deployment& deployment, const schema::JobAllocationsReply& allocs);

// Waits until the evaluation's release has started. Returns false if it does not simply start, or has its verdict first:
// monitor_eval() then tells how it ends.
io::Task<Result<bool>> await_release_start(Context& context, std::string eval_id);

}  // namespace steppe::cli
