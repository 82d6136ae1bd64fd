#pragma once

#include <set>
#include <string>

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// An older program may damage what a newer one has written. These rules hold on all nodes. Pure.
namespace steppe::model {

// Whether the group's text has a writable mount that lasts.
bool mounts_data(const schema::Job& job, const schema::TaskGroup& group);

// Returns the groups that have data or are in `stateful`, and those that depend on them: a service may migrate its
// database when it starts.
std::set<std::string> groups_that_reach_data(const schema::Job& job, const std::set<std::string>& stateful);

// Whether a node that has run `failed` may start `former` again unasked. It may if each group that reaches data is
// unchanged, or has `auto_revert`. `stateful` are groups with data that their text does not show, as in an image's VOLUME.
bool may_go_back(const schema::Job& failed, const schema::Job& former, const std::set<std::string>& stateful);

}  // namespace steppe::model
