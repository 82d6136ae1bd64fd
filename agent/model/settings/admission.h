#pragma once

#include <cstddef>
#include <map>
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

// The keys that look like a setting and are none, each with a sentence that has the nearest match.
std::map<std::string, std::string> unknown_keys_of(const schema::Job& job);

// The first of those sentences. Only a job that was stored with such keys may keep them.
inline constexpr size_t kMaxUnknownKeys = 20;
std::vector<std::string> warnings_of(const schema::Job& job);

// Rewrites the values of the settings that have `is_respelled`.
void respell(schema::Job& job);

}  // namespace steppe::job_settings
