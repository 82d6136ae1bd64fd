#pragma once

#include <optional>
#include <string>
#include <string_view>

// A volume that no service writes to has a home without a job, named "VOLUME@ID". Where rows and routes need a job's id,
// "volume VOLUME" stands in for it. No job has a space in its id. These names are stored. Pure.
namespace steppe::model {

inline constexpr std::string_view kVolumeOwnerPrefix = "volume ";

inline std::string volume_owner(std::string_view volume) { return std::string(kVolumeOwnerPrefix).append(volume); }

// Returns nothing for the id of a job.
inline std::optional<std::string> volume_of_owner(std::string_view owner) {
  if (!owner.starts_with(kVolumeOwnerPrefix)) return std::nullopt;
  return std::string(owner.substr(kVolumeOwnerPrefix.size()));
}

// Returns the job's id, or what stands in for it.
inline std::string owner_of_home(std::string_view job_id, std::string_view home_name) {
  return job_id.empty() ? volume_owner(home_name.substr(0, home_name.rfind('@'))) : std::string(job_id);
}

}  // namespace steppe::model
