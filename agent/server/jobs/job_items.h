#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "agent/endpoint/failure.h"
#include "agent/server/core/core.h"
#include "agent/state/snapshot.h"
#include "init/io/task.h"

namespace google::protobuf {
template <class T>
class RepeatedPtrField;
}

namespace steppe::schema {
class Job;
class JobScalingEvents;
class ScalingEvent;
}  // namespace steppe::schema

namespace steppe::server {

// What the servers keep beside a job in the item table: what scaling did, and names of its versions. Both end with the job.

// Keeps one more event of a group; the oldest beyond 20 go.
io::Task<endpoint::Outcome<>> note_scaling(Core& core, std::string ns, std::string job_id, std::string group,
                                           schema::ScalingEvent event);
schema::JobScalingEvents scaling_events(const state::Snapshot& snapshot, const state::JobView& job);

// Fills in the ids and indexes under which the job's scaling policies are listed.
void show_policies(schema::Job* job);

// A job with a tagged version is no garbage.
bool has_tags(const state::Snapshot& snapshot, const state::JobView& job);
// One of the job's last versions, or an older one that a tag or a device keeps.
std::optional<schema::Job> kept_version(const state::Snapshot& snapshot, const state::JobView& job, uint64_t version);
// The file that a version came from. One that came without (a stop, a start, an automatic revert) has that of the
// newest version before it with the same specification.
std::optional<schema::JobSubmission> job_source(const state::Snapshot& snapshot, std::string_view ns,
                                                std::string_view job_id, uint64_t version);

// Fills in the tags of versions of jobs.
void show_tags(const state::Snapshot& snapshot, std::initializer_list<schema::Job*> jobs);
// The same for a job's versions, newest first, and adds those that only their tags have kept.
void add_tagged_versions(const state::Snapshot& snapshot, std::string_view ns, std::string_view job_id,
                         google::protobuf::RepeatedPtrField<schema::Job>* versions);

}  // namespace steppe::server
