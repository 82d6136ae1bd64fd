#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/job.pb.h"
#include "init/base/result.h"

// The files that a model's pin names, as ordinary artifacts. Pure.
namespace steppe::hub {

// A pin is stored with each version of its job.
inline constexpr int kMaxFiles = 1000;

// The variable of an agent's environment that names a mirror, as for Hugging Face's own tools.
inline constexpr const char* kEndpointVariable = "HF_ENDPOINT";

// Returns the Hub's URL without a slash at its end. `environment` is a map of the agent's variables, and may be null.
template <class Map>
std::string endpoint_in(const Map* environment) {
  std::string url;
  if (environment != nullptr && environment->contains(kEndpointVariable)) url = environment->at(kEndpointVariable);
  while (url.ends_with('/')) url.pop_back();
  return url.empty() ? "https://huggingface.co" : url;
}

bool is_commit(std::string_view text);
bool is_sha256_digest(std::string_view text);

// kInvalid unless the pin has a commit, and between one and kMaxFiles files with digests and safe paths, sorted by path.
Result<> check_pin(const schema::ModelPin& pin);

struct Repository {
  std::string endpoint, name;

  std::string url_of(std::string_view commit, std::string_view path) const;
};

// One download of a task.
struct Download {
  schema::TaskArtifact artifact;
  // For a file of a model: its own size, that of the files before it, and that of the whole model. Otherwise 0.
  uint64_t bytes = 0, bytes_before = 0, model_bytes = 0;
};

// Returns the task's artifacts in their order, with one for each file in the place of a model. A token stays a reference
// to its secret. kInvalid if a model has no pin or a damaged one.
Result<std::vector<Download>> downloads_of(const schema::Task& task, const std::string& endpoint);

}  // namespace steppe::hub
