#pragma once

#include "agent/scheduler/alloc_set.h"

namespace steppe::schema {
class TaskGroup;
}

// Decides whether an allocation is replaced by another version of its job now, or its node prepares that first
// (agent/model/updates/protocol.h).
namespace steppe::scheduler {

class EvalRun;

// Those that are further along come first.
enum class UpdateTurn : uint8_t {
  kPrepared,  // Its node has all that the new version needs.
  kAtOnce,  // Nothing can be prepared.
  kPreparing,  // It counts toward max_parallel, as the next two do.
  kToAskAgain,  // Its node has the files, and has given the update lock back.
  kToAsk,
  kParked,  // Its task holds the update lock, or its edge node is away. Others go ahead.
};

inline bool replaces_now(UpdateTurn turn) { return turn <= UpdateTurn::kAtOnce; }
inline bool needs_order(UpdateTurn turn) { return turn == UpdateTurn::kToAsk || turn == UpdateTurn::kToAskAgain; }

// `group` is of `job`, the version that is to run.
UpdateTurn update_turn(EvalRun& run, const JobAlloc& item, const schema::Job& job, const schema::TaskGroup& group);
void order_for_update(AllocSet& allocs, uint64_t version);

// These add to the plan. The allocation keeps its own version of the job.
void ask_to_prepare(EvalRun& run, const JobAlloc& item, uint64_t version);
// Does nothing, and returns false, if the allocation has no order.
bool withdraw_order(EvalRun& run, const JobAlloc& item);
// A node holds back a stop that a new version has caused. This stops such allocations again once their job is stopped or
// their node drains, for which nothing waits.
void hurry_waiting_stops(EvalRun& run, const AllocSet& allocs);

}  // namespace steppe::scheduler
