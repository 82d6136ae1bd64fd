#pragma once

#include "agent/scheduler/alloc_set.h"

namespace steppe::schema {
class TaskGroup;
}

// Decides whether an allocation is replaced by the job's new version now, or its node prepares that first.
namespace steppe::scheduler {

class EvalRun;

// Those that are further along come first.
enum class UpdateTurn : uint8_t {
  kPrepared,  // Its node has all that the new version needs.
  kAtOnce,  // Nothing can be prepared.
  kPreparing,  // It counts toward max_parallel, as the next one does.
  kToAsk,
  kParked,  // Its task holds the update lock, or its edge node is away. Others go ahead.
};

inline bool replaces_now(UpdateTurn turn) { return turn <= UpdateTurn::kAtOnce; }

UpdateTurn update_turn(EvalRun& run, const JobAlloc& item, const schema::TaskGroup& group);
void order_for_update(AllocSet& allocs, uint64_t version);

// Adds the request to the plan. The allocation keeps its own version of the job.
void ask_to_prepare(EvalRun& run, const JobAlloc& item);

}  // namespace steppe::scheduler
