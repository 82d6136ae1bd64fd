#pragma once

#include <memory>
#include <vector>

#include "agent/client/floating/protocol/contest.h"

namespace steppe::schema {
class Allocation;
}

// The allocations of one node that have the same address: the groups of a job, and a group's old and new allocation.
// The functions require at least one contender, and the highest first. Pure.
namespace steppe::floating {

// An allocation that the servers have granted the address.
struct Contender {
  std::shared_ptr<const schema::Allocation> alloc;
  Candidacy candidacy;
};

bool are_of_one_group(const schema::Allocation& one, const schema::Allocation& other);

// Returns the contender of each group that gets new connections. An older one that runs keeps them until the
// group's highest serves.
std::vector<Contender> leaders_among(const std::vector<Contender>& all);

// The node runs once one group does, and serves when all do.
Candidacy joint_candidacy(const std::vector<Contender>& all);

}  // namespace steppe::floating
