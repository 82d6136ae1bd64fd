#include "agent/client/floating/contenders.h"

#include <algorithm>

#include "agent/schema/alloc.pb.h"

namespace steppe::floating {
namespace {

std::vector<Contender> highest_of_groups(const std::vector<Contender>& all) {
  std::vector<Contender> highest;
  for (const Contender& one : all) {
    const auto is_its_group = [&](const Contender& other) { return are_of_one_group(*one.alloc, *other.alloc); };
    if (std::ranges::none_of(highest, is_its_group)) highest.push_back(one);
  }
  return highest;
}

}  // namespace

bool are_of_one_group(const schema::Allocation& one, const schema::Allocation& other) {
  return one.namespace_() == other.namespace_() && one.job_id() == other.job_id() &&
         one.task_group() == other.task_group();
}

std::vector<Contender> leaders_among(const std::vector<Contender>& all) {
  std::vector<Contender> leaders = highest_of_groups(all);
  for (Contender& leader : leaders) {
    const auto older = std::ranges::find_if(all, [&](const Contender& one) {
      return one.alloc != leader.alloc && one.candidacy.rank.standing != Standing::kCanary &&
             one.candidacy.progress != Progress::kStarting && are_of_one_group(*one.alloc, *leader.alloc);
    });
    if (leader.candidacy.progress != Progress::kServing && older != all.end()) leader = *older;
  }
  return leaders;
}

Candidacy joint_candidacy(const std::vector<Contender>& all) {
  Candidacy joint = all.front().candidacy;
  for (const Contender& one : highest_of_groups(all)) {
    if (one.candidacy.rank.standing != Standing::kStopping && one.candidacy.progress != joint.progress)
      joint.progress = Progress::kRunning;
  }
  return joint;
}

}  // namespace steppe::floating
