#pragma once

#include <optional>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/binds.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"

// A job that release 0.2.0 translated has writable uploads, which end with their allocations. Before `up` replaces such
// a task, this brings what it has written into the volume that its bind gets (decision 0505).
namespace steppe::cli {

struct ReplacedProject {
  const schema::Job& present;  // with the modify index that it must still have
  const schema::Job& next;
  const schema::AllocListReply& allocs;
  const std::vector<compose::Bind>& binds;  // of `next`
  std::vector<compose::Bind> overwritten;  // whose written files the owner gives up
};

// It may stop groups in order to get their last writes, and then returns the job's new modify index. An error says what
// to do, and leaves all files where they are.
io::Task<Result<std::optional<uint64_t>>> carry_written_uploads(Context& context, const ReplacedProject& project);

}  // namespace steppe::cli
