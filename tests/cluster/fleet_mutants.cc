#include "tests/cluster/fleet_mutants.h"

#include "agent/fetch/fetcher.h"
#include "agent/fleets/judgement.h"
#include "init/sys/kernel/beneath.h"

// As in mutants.cc.
#define STEPPE_TAKE_LOCK "_ZN6steppe6client16take_update_lockERKNS_6kernel7BeneathE"
#define STEPPE_MAY_STAY "_ZN6steppe6client16may_stay_on_diskERKNS0_15ArtifactFetcher7RequestE"
#define STEPPE_IS_HELD_UP "_ZNK6steppe6fleets5Fleet10is_held_upEm"
#define STEPPE_JUDGE_FLEET "_ZN6steppe6fleets11judge_fleetERKNS_5state8SnapshotERKNS0_5FleetERKNS0_12SurroundingsE"

namespace steppe::cluster {
namespace {

Mutant linked_in_fleet = Mutant::kNone;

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

bool real_may_stay(const client::ArtifactFetcher::Request& request) asm("__real_" STEPPE_MAY_STAY);
bool linked_may_stay(const client::ArtifactFetcher::Request& request) asm("__wrap_" STEPPE_MAY_STAY);
bool linked_may_stay(const client::ArtifactFetcher::Request& request) {
  return linked_in_fleet != Mutant::kNodeDownloadsNothingAhead && real_may_stay(request);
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
