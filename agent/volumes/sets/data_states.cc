#include "agent/volumes/sets/data_states.h"

#include <algorithm>
#include <array>
#include <utility>

namespace steppe::volumes {
namespace {

struct StateRow {
  DataState state;
  std::string_view name;
  unsigned actions = 0;

  constexpr StateRow(DataState its_state, std::string_view its_name, std::initializer_list<DataAction> allowed)
      : state(its_state), name(its_name) {
    for (const DataAction action : allowed) actions |= 1U << std::to_underlying(action);
  }

  constexpr bool has(DataAction action) const { return (actions >> std::to_underlying(action) & 1U) != 0; }
};

constexpr auto state_table() {
  using enum DataAction;
  using enum DataState;
  return std::to_array<StateRow>({
      {kSound, "sound", {kRun, kCopy, kBackUp, kMove, kFailOver, kHandOver, kRestore, kImport, kChoose}},
      {kMoving, "moving", {kRun, kCopy, kBackUp, kMove, kFailOver, kImport, kChoose}},
      {kStrayed, "strayed", {kRun, kBackUp, kMove, kFailOver, kRestore, kImport, kChoose}},
      {kFailing, "failing", {kRun, kBackUp, kMove, kFailOver, kFailOverUnasked, kRestore, kImport, kChoose}},
      {kSplit, "split", {kRun, kMove, kFailOver, kRestore, kImport, kChoose}},
      {kLost, "lost", {kRun, kMove, kFailOver, kFailOverUnasked, kRestore, kImport, kChoose}},
      {kAway, "away", {kRun, kMove, kFailOver, kFailOverUnasked, kRestore, kImport, kChoose}},
      {kHomeless, "homeless", {kRun, kMove, kFailOver, kRestore, kImport, kChoose}},
      {kRestoring, "restoring", {kRun}},
      {kInstalling, "installing", {}},
  });
}

constexpr auto kStateTable = state_table();

static_assert(kStateTable.size() == std::to_underlying(DataState::kInstalling) + 1);
static_assert(std::ranges::is_sorted(kStateTable, {}, &StateRow::state));

constexpr bool only_before(DataState first, DataAction action) {
  return std::ranges::none_of(kStateTable, [=](const StateRow& row) { return row.state >= first && row.has(action); });
}

// Doubtful files never replace the one standby copy, and missing ones never become the latest backup.
static_assert(only_before(DataState::kStrayed, DataAction::kCopy));
static_assert(only_before(DataState::kSplit, DataAction::kBackUp));
// Only one operation at a time replaces the volumes, and no task starts meanwhile.
static_assert(only_before(DataState::kRestoring, DataAction::kMove));
static_assert(only_before(DataState::kRestoring, DataAction::kFailOver));
static_assert(only_before(DataState::kRestoring, DataAction::kRestore));
static_assert(only_before(DataState::kRestoring, DataAction::kImport));
static_assert(only_before(DataState::kRestoring, DataAction::kChoose));
static_assert(only_before(DataState::kInstalling, DataAction::kRun));
static_assert(only_before(DataState::kMoving, DataAction::kHandOver));
// A home that can still be copied is never given up unasked, except by a handover, which copies it first.
static_assert(std::ranges::none_of(kStateTable, [](const StateRow& row) {
  return row.has(DataAction::kCopy) && row.has(DataAction::kFailOverUnasked);
}));

}  // namespace

bool allows(DataState state, DataAction action) { return kStateTable.at(std::to_underlying(state)).has(action); }

std::string_view name_of(DataState state) { return kStateTable.at(std::to_underlying(state)).name; }

}  // namespace steppe::volumes
