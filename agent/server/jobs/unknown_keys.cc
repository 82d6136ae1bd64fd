#include "agent/server/jobs/unknown_keys.h"

#include <map>

#include "agent/model/settings/admission.h"
#include "agent/schema/job.pb.h"
#include "agent/server/jobs/job_items.h"

namespace steppe::server {

std::vector<std::string> unknown_key_errors(const state::Snapshot& snapshot, const schema::Job& job) {
  std::map<std::string, std::string> unknown = job_settings::unknown_keys_of(job);
  const auto excuse_keys_of = [&](const schema::Job& kept) {
    for (const auto& [key, sentence] : job_settings::unknown_keys_of(kept)) unknown.erase(key);
  };

  const auto stored = unknown.empty() ? std::nullopt : snapshot.job(job.namespace_(), job.id());
  if (stored) {
    excuse_keys_of(stored->decode());
    // A revert has the number of the version that it brings back.
    if (const auto earlier = kept_version(snapshot, *stored, job.version())) excuse_keys_of(*earlier);
  }

  std::vector<std::string> errors;
  for (const auto& [key, sentence] : unknown) {
    if (errors.size() < job_settings::kMaxUnknownKeys) errors.push_back(sentence);
  }
  return errors;
}

}  // namespace steppe::server
