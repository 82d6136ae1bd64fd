#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/os/profiles/library.h"
#include "agent/os/rollout/selection.h"
#include "init/base/clock.h"

namespace steppe::profiles {

// Says how far one machine is from its target.
struct Standing {
  enum class State : uint8_t {
    kCurrent,
    kDue,  // It can have its turn.
    kSettling,  // A trial has to end first.
    kWaiting,  // It goes on by itself at some time.
    kBlocked,  // It needs an operator.
  };

  State state = State::kCurrent;
  std::string reason;
  Layers layers;  // that select it
  // Its `profiles` are those that the machine is behind on. The first one's limits apply.
  schema::RolloutNode turn;
  schema::MachineProfileReport has;
  bool uses_all_extensions = false;
  bool in_turn = false;  // It counts as having what its present turn gives it.

  bool is_selected_by(std::string_view profile) const;
  bool is_behind_on(std::string_view profile) const;
};

// Compares every machine with the profiles' targets. Pure; its time grows with machines times profiles.
class Survey {
 public:
  // A change of a profile does not stop the turns that have begun, so its plan takes them as finished.
  enum class BegunTurns : uint8_t { kAsReported, kFinished };

  // `profiles` need not be the stored ones.
  Survey(state::Snapshot snapshot, std::vector<schema::Profile> profiles, WallTime now,
         BegunTurns begun = BegunTurns::kAsReported);
  Survey(const Survey&) = delete;
  Survey& operator=(const Survey&) = delete;

  const state::Snapshot& snapshot() const { return snapshot_; }
  WallTime now() const { return now_; }
  const std::vector<schema::Profile>& profiles() const { return profiles_; }
  // Has, in the order of their names, the machines that a profile selects or still has to leave.
  const std::vector<Standing>& machines() const { return machines_; }

  // Returns the rollout for this machine, which is due, and for the others that are due under the same limits.
  rollout::Selection rollout_with(const Standing& first) const;

 private:
  struct Facts {
    const schema::Profile* profile = nullptr;
    const schema::ProfileVersion* limits = nullptr;  // its target, or else its last version
    bool window_open = true;
    std::vector<schema::Image> builds;
    std::map<std::string_view, const schema::ProfileSetback*> setbacks;
  };

  void add_machine(const rollout::KnownMachine& machine, Standing standing);
  std::vector<std::string> changed_profiles(std::string_view from, std::string_view to) const;
  std::string aim_at_image(const rollout::KnownMachine& machine, Standing& standing);
  std::pair<Standing::State, std::string> hindrance(const rollout::KnownMachine& machine,
                                                    const Standing& standing) const;

  const state::Snapshot snapshot_;
  const std::vector<schema::Profile> profiles_;
  const WallTime now_;
  const Layers targets_;
  const std::vector<schema::Image> images_;
  rollout::TurnMaker maker_;
  std::map<std::string, Facts, std::less<>> facts_;
  std::vector<Standing> machines_;
};

}  // namespace steppe::profiles
