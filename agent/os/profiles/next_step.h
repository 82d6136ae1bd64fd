#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/os/profiles/survey.h"

// Decides what the leader does to keep machines at their targets. Pure.
//
//   a rollout of profiles                        a new version   a stable version, or a removal
//   ends with a machine done                     is stable       stays
//   has more failures than max_failures          has failed      stays; those machines wait for the next apply
//   is aborted by an operator                    is halted       is halted
//   is aborted with -revert                      has failed      is halted
//   no longer leads to its machines' targets     the rollout is aborted, and the next one takes over. If most machines
//                                                were done, the version is stable
namespace steppe::profiles {

struct NextStep {
  std::vector<NodeId> done_waiting;  // newcomers.h

  // Of these, only the first that is not empty counts.
  std::vector<schema::Profile> changed;
  std::vector<schema::Profile> expired;  // were deleted long ago, and no machine has them
  std::string outdated;  // a rollout's id
  std::optional<rollout::Selection> start;
};
NextStep next_step(const Survey& survey);

// Returns null if the rollout does not deliver the profile.
const schema::RolloutProfile* entry_for(const schema::Rollout& rollout, std::string_view profile);

}  // namespace steppe::profiles
