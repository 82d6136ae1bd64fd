#pragma once

#include "agent/model/settings/setting.h"

// The rows of job_settings.h that commands write.
namespace steppe::job_settings {

inline constexpr Setting kCompose{
    .key = "steppe_compose",
    .places = kJob,
    .type = {.is_switch = true},
    .author = Author::kSteppe,
    .help = "Marks the job of a Compose project",
};

inline constexpr Setting kStopped{
    .key = "steppe_stopped",
    .places = kGroup,
    .type = {.min_number = 1, .max_number = INT32_MAX},
    .change = Change::kInPlace,
    .author = Author::kSteppe,
    .help = "The count that a group had before `compose stop`",
};

inline constexpr Setting kOneOff{
    .key = "steppe_one_off",
    .places = kGroup,
    .type = {.text = "a service's name"},
    .author = Author::kSteppe,
    .help = "Marks the group that `compose run` has added for that service",
};

inline constexpr Setting kHostPaths{
    .key = "steppe_host_paths",
    .places = kJob,
    .type = {.words = {"node", "namespace"}},
    .fallback = "node",
    .change = Change::kInPlace,
    .author = Author::kSteppe,
    .help = "Whose a project's [absolute paths](compose-storage.md#absolute-paths) are",
};

inline constexpr Setting kBindVolumes{
    .key = "steppe_bind_volumes",
    .places = kJob,
    .type = {.text = "a list of names"},
    .change = Change::kInPlace,
    .author = Author::kSteppe,
    .help = "The volumes that a project's binds have beside its tree",
};

inline constexpr Setting kUnpinnedDigest{
    .key = "steppe_unpinned_digest",
    .places = kTask,
    .type = {.text = "a digest"},
    .author = Author::kSteppe,
    .help = "The image that a revert of `job redeploy` goes back to",
};

}  // namespace steppe::job_settings
