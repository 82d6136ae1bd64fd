#pragma once

// Keys of `meta` that stored jobs have, and that are no settings. A job that has one gets no warning.
namespace steppe::job_settings {

// Release 0.3.0 marks by it the jobs for which model::is_docker_project() holds.
inline constexpr const char* kRetiredEditionKey = "steppe_edition";

}  // namespace steppe::job_settings
