#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "agent/schema/api.pb.h"
#include "agent/schema/job.pb.h"

// Compares a job's file with the stored job. The servers' plan would need the right to submit, ask registries about
// every tag, and show a moved tag as a difference. Pure.
namespace steppe::cli::declared {

// Returns a stored job without all that the servers, `job stop` and `compose run` have added.
schema::Job without_server_fields(schema::Job job);

// The same with all defaults, for a job from a file or from the servers.
schema::Job comparable(schema::Job job);

bool is_same_job(const schema::Job& one, const schema::Job& other);
bool is_same_but_for_counts(schema::Job one, schema::Job other);

// Keeps the digests that `job redeploy` has written into the names of images whose tags are unchanged.
void keep_digests(const schema::Job& stored, schema::Job& wanted);

// Whether a group's count comes from scaling, and the file's count has not changed since. `submitted` is the count
// in the stored job's text, if that is known.
bool keeps_scaled_count(const schema::TaskGroupScaleStatus& scale, int64_t wanted, std::optional<int64_t> submitted);

}  // namespace steppe::cli::declared
