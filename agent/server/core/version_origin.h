#pragma once

#include <cstdint>
#include <string_view>

#include "agent/endpoint/identity.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Who has caused a log entry that may have made a version of a job. It is valid during note_version().
struct VersionOrigin {
  std::string_view space, job_id;
  // Of the entry itself. An outcome's job_modify_index is an earlier caller's if the entry has changed nothing.
  uint64_t index = 0;
  std::string_view action;  // JobSubmitter.action
  const endpoint::Identity* by = nullptr;  // null: the servers
};

// Call it once the entry is applied. It does not wait.
inline void note_version(const Core& core, const VersionOrigin& origin) {
  if (core.on_job_version) core.on_job_version(origin);
}

}  // namespace steppe::server
