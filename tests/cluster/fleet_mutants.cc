#include "tests/cluster/fleet_mutants.h"

#include "agent/fetch/staged_artifacts.h"
#include "agent/fleets/judgement.h"
#include "init/sys/kernel/beneath.h"

// As in mutants.cc.
#define STEPPE_TAKE_LOCK "_ZN6steppe6client16take_update_lockERKNS_6kernel7BeneathE"
#define STEPPE_STAGE                                                                                     \
  "_ZNK6steppe6client15StagedArtifacts5fetchERNS_2io4LoopERNS0_15ArtifactFetcherENSt7__cxx1112basic_str" \
  "ingIcSt11char_traitsIcESaIcEEENS5_7RequestENS2_8DeadlineE"
#define STEPPE_IS_HELD_UP "_ZNK6steppe6fleets5Fleet10is_held_upEm"
#define STEPPE_JUDGE_FLEET "_ZN6steppe6fleets11judge_fleetERKNS_5state8SnapshotERKNS0_5FleetERKNS0_12SurroundingsE"

namespace steppe::cluster {
namespace {

Mutant linked_in_fleet = Mutant::kNone;

// GCC 14 writes invalid assembly for a coroutine with an asm label, so linked_stage must not be one.
io::Task<Result<>> stage_nothing() { co_return Result<>(); }

}  // namespace

bool is_fleet_mutant(Mutant mutant) {
  return mutant >= Mutant::kNodeIgnoresLocks && mutant <= Mutant::kBrokenDeviceCounts;
}

void link_fleet_mutant(Mutant mutant) { linked_in_fleet = mutant; }

Result<kernel::Fd> real_take_lock(const kernel::Beneath& directory) asm("__real_" STEPPE_TAKE_LOCK);
Result<kernel::Fd> linked_take_lock(const kernel::Beneath& directory) asm("__wrap_" STEPPE_TAKE_LOCK);
Result<kernel::Fd> linked_take_lock(const kernel::Beneath& directory) {
  return linked_in_fleet == Mutant::kNodeIgnoresLocks ? kernel::Fd() : real_take_lock(directory);
}

using StagedFetch = io::Task<Result<>>(const client::StagedArtifacts*, io::Loop&, client::ArtifactFetcher&, std::string,
                                       client::ArtifactFetcher::Request, io::Deadline);
StagedFetch real_stage asm("__real_" STEPPE_STAGE);
StagedFetch linked_stage asm("__wrap_" STEPPE_STAGE);
io::Task<Result<>> linked_stage(const client::StagedArtifacts* staged, io::Loop& loop, client::ArtifactFetcher& fetcher,
                                std::string task, client::ArtifactFetcher::Request request, io::Deadline deadline) {
  if (linked_in_fleet == Mutant::kNodeDownloadsNothingAhead) return stage_nothing();
  return real_stage(staged, loop, fetcher, std::move(task), std::move(request), std::move(deadline));
}

bool real_is_held_up(const fleets::Fleet* fleet, uint64_t version) asm("__real_" STEPPE_IS_HELD_UP);
bool linked_is_held_up(const fleets::Fleet* fleet, uint64_t version) asm("__wrap_" STEPPE_IS_HELD_UP);
bool linked_is_held_up(const fleets::Fleet* fleet, uint64_t version) {
  return linked_in_fleet != Mutant::kFailuresHoldNothingUp && real_is_held_up(fleet, version);
}

fleets::Judgement real_judge(const state::Snapshot& snapshot, const fleets::Fleet& fleet,
                             const fleets::Surroundings& around) asm("__real_" STEPPE_JUDGE_FLEET);
fleets::Judgement linked_judge(const state::Snapshot& snapshot, const fleets::Fleet& fleet,
                               const fleets::Surroundings& around) asm("__wrap_" STEPPE_JUDGE_FLEET);
fleets::Judgement linked_judge(const state::Snapshot& snapshot, const fleets::Fleet& fleet,
                               const fleets::Surroundings& around) {
  fleets::Judgement judgement = real_judge(snapshot, fleet, around);
  for (auto& [node, record] : judgement.changed_records) {
    if (linked_in_fleet == Mutant::kBrokenDeviceCounts && record.has_failure())
      record.mutable_failure()->set_blame(schema::DeviceFailure::VERSION);
  }
  return judgement;
}

}  // namespace steppe::cluster
