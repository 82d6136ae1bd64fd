#pragma once

#include <string>
#include <string_view>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/base/rng.h"
#include "init/base/secret.h"

// The names and passwords of the repositories below a backup target. They are a stored format: a backup that is years
// old must open with them. Pure.
namespace steppe::restic {

// The cluster's own repository. Each of its backups has these two files.
inline constexpr const char* kClusterRepository = "cluster";
inline constexpr const char* kStateFile = "state.snap";
inline constexpr const char* kRecoveryKeyFile = "recovery.key";

// A backup with this tag has this one file: the output of the job's dump command.
inline constexpr const char* kDumpName = "dump";
// The manifest of a backup with this tag names volumes that it lacks.
inline constexpr const char* kPartialTag = "partial";

// No object of a repository may be larger, since gateways and servers hold one in memory.
inline constexpr Bytes kMaxObjectBytes = Bytes::mib(64);
// The part of an object that one call between agents carries.
inline constexpr Bytes kPieceBytes = Bytes::mib(2);
// The file that `backup setup` has each node save and restore.
inline constexpr Bytes kSampleBytes = Bytes::kib(64);

// Returns "homes/NAMESPACE/JOB.GROUP.INDEX". A digest is appended if the job's or the group's name has more than
// letters, digits, '-' and '_', so that no two instances share a path.
std::string home_repository(std::string_view space, std::string_view job, std::string_view instance);
// Returns "homes/NAMESPACE/volumes/VOLUME.ID" for a home without a job, by the same rule.
std::string volume_repository(std::string_view space, std::string_view home);
// Returns "homes/NAMESPACE/files/JOB.GROUP.INDEX", for the files of an instance whose own repository has its dumps.
std::string repository_beside_dumps(std::string_view own);

// A repository that another has superseded has its file "config" under this name, so that restic alone finds no stale
// "latest" there.
inline constexpr const char* kSupersededConfig = "config.superseded";

Secret new_secret(Rng& rng);
// Accepts what new_secret() makes, with white space around it. The error never quotes the text.
Result<Secret> parse_secret(std::string_view text);
// Returns the HMAC-SHA-256 of the path under the secret's text, in hex.
Result<Secret> password_of(const Secret& secret, std::string_view repository);

// Tells whether the text is a SHA-256 in lower-case hex, which names all objects but "config".
bool is_object_id(std::string_view text);

}  // namespace steppe::restic
