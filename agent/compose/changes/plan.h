#pragma once

#include <set>
#include <string>
#include <vector>

namespace steppe::schema {
class Job;
}

// What a change takes away from a project. `up`, `down` and the web UI show these sentences before they act. Pure.
namespace steppe::compose {

// Both jobs have their type and counts. `before` is empty for a new project.
std::vector<std::string> losses_of_update(const schema::Job& before, const schema::Job& after);
std::vector<std::string> losses_of_removal(const schema::Job& before, const std::set<std::string>& deleted_volumes);

// Whether both jobs have HTTPS names or published ports, and none in common. A stopped job counts as if it ran.
bool have_other_addresses(const schema::Job& first, const schema::Job& second);

// The servers cannot change a job's type, so such an update purges the job first.
bool changes_type(const schema::Job& before, const schema::Job& after);

// What an update changes although nothing is lost.
std::vector<std::string> notes_of_update(const schema::Job& before, const schema::Job& after);

}  // namespace steppe::compose
