#pragma once

#include <map>
#include <string_view>

#include "agent/schema/job.pb.h"

namespace steppe::model {

// find_group() for a caller that looks up every group of a job. The job must outlive it unchanged.
class GroupIndex {
 public:
  explicit GroupIndex(const schema::Job& job) {
    for (const schema::TaskGroup& group : job.task_groups()) groups_.emplace(group.name(), &group);
  }
  // Null when the job has no such group.
  const schema::TaskGroup* find(std::string_view name) const {
    const auto found = groups_.find(name);
    return found == groups_.end() ? nullptr : found->second;
  }

 private:
  std::map<std::string_view, const schema::TaskGroup*> groups_;
};

}  // namespace steppe::model
