#pragma once

#include <string_view>

#include "agent/endpoint/harms.h"
#include "agent/state/snapshot.h"

namespace steppe::schema {
class Job;
class JobSubmission;
}  // namespace steppe::schema

namespace steppe::server {

// False if harms_of_job() is empty whatever else is registered meanwhile, but for a project of the job's own name.
bool may_do_harm(const state::Snapshot& snapshot, const schema::Job& job);

// What registering the admitted job would do: share a live name, replace another project, or move a project's secrets
// out of their pool. Pure.
schema::Harms harms_of_job(const state::Snapshot& snapshot, const schema::Job& job,
                           const schema::JobSubmission& submission);

// What stopping the job would do. Only the ingress's has a harm: the ports behind logins open. Pure.
schema::Harms harms_of_stop(const state::Snapshot& snapshot, std::string_view space, std::string_view id);

}  // namespace steppe::server
