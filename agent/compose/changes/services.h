#pragma once

#include <functional>
#include <set>
#include <string>

#include "agent/schema/job.pb.h"

// A service is a task of its project's job. Services that share a network are one group, and change together. Pure.
namespace steppe::compose {

using Names = std::set<std::string>;

// Fills in the defaults that this room relies on, in a job that was just parsed.
void add_type_and_counts(schema::Job& job);

// The names of the tasks, without those of one-off containers.
Names services_of(const schema::Job& job);
// Returns null if there is no such task.
const schema::TaskGroup* group_of_service(const schema::Job& job, const std::string& task);
// Adds the groups that these wait for, directly or not.
Names with_dependencies(const schema::Job& job, Names groups);

void remove_groups(schema::Job& job, const std::function<bool(const schema::TaskGroup&)>& is_removed);
// Turns a stopped job into a running one whose services are all stopped. They keep their digests and their data's node.
void stop_by_groups(schema::Job& job);

// Returns `wanted` with only the `chosen` of its groups, and with all other groups of `running` as they are. No group
// then waits for one that is absent.
schema::Job update_groups(schema::Job running, schema::Job wanted, const Names& chosen);

}  // namespace steppe::compose
