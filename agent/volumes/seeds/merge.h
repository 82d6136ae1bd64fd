#pragma once

#include <set>
#include <string>

#include "agent/volumes/seeds/seed.h"

// Compares three states of each path: the seed's, the baseline's (what the volume was last sent), and the volume's.
//
//   the seed has            the volume has       result
//   the baseline's content  anything             nothing but new owners and modes, unless a service has set its own
//   other content           that content         nothing
//   other content           the baseline's       it is replaced, or deleted
//   other content           a third one, or none a conflict
namespace steppe::seeds {

struct Change {
  enum class Action : uint8_t { kPlace, kDelete, kSetAccess };

  Action action = Action::kPlace;
  Entry wanted = {}, found = {};
};

// Its paths count from the volume's top.
struct Merge {
  std::map<std::string, Change> changes;  // with those that overwrite the conflicts
  std::set<std::string> conflicts;
};

// (blocks) Changes nothing. `top` is the seed's place in the volume.
Result<Merge> plan_merge(const kernel::Beneath& volume, const std::string& top, const Seed& seed,
                         const Entries& baseline);

// Records the seed as what the volume was last sent.
void advance_baseline(const std::string& top, const Seed& seed, Entries& baseline);

}  // namespace steppe::seeds
