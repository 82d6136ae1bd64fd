#pragma once

#include <string>
#include <vector>

namespace steppe::schema {
class Job;
}

// What the table of job settings says about a submitted job. Pure.
namespace steppe::job_settings {

// One for each setting that is in the wrong block or has a wrong value. The rooms of the features check what concerns
// several settings.
std::vector<std::string> errors_of(const schema::Job& job);

// One for each key that looks like a setting and is none, with the nearest match. At most 20.
std::vector<std::string> warnings_of(const schema::Job& job);

// Rewrites the values of the settings that have `is_respelled`.
void respell(schema::Job& job);

}  // namespace steppe::job_settings
