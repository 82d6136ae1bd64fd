#pragma once

#include <string>
#include <string_view>

#include "agent/endpoint/identity.h"
#include "agent/server/core/vault_identity.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::schema {
class Job;
class WorkloadClaims;
}  // namespace steppe::schema

// The tokens by which tasks say who they are (decision 0044). None is stored: a server signs one when the task's node
// asks, and the state says whether it still counts.
namespace steppe::server {

class Keyring;

// kDenied unless a root key that the cluster still has signed it, it has not expired, it is the task's default identity
// or has that one's audience, and its alloc has not ended on its node. `expires` is set to 0 for one that does not.
Result<endpoint::Workload> verify_workload(Keyring& keyring, const state::Snapshot& snapshot, std::string_view token,
                                           WallTime now, WallTime* expires = nullptr);

struct WorkloadSigning {
  std::string_view region;
  std::string_view issuer;
  WallTime now;
  VaultIdentity vault;
};
// Returns what the identity `name` of a task says; kNotFound when the job has no such task or identity. One without a
// ttl says the same each time.
Result<schema::WorkloadClaims> workload_claims(Keyring& keyring, const state::Snapshot& snapshot,
                                               const state::AllocView& alloc, const schema::Job& job,
                                               std::string_view task, std::string_view name,
                                               const WorkloadSigning& signing);
// Whether the job asks for that identity, and so may show it to others. Otherwise it serves the task's templates, or
// stands in for a token of the cluster's own Consul API.
bool is_for_others(const schema::Job& job, std::string_view group, std::string_view task, std::string_view name);

// Whether a task that still runs may hold a token that was signed before that index.
bool workloads_signed_before(const state::Snapshot& snapshot, uint64_t index);
// The same of tokens for others that are not renewed within `time`.
bool lasting_tokens_signed_before(const state::Snapshot& snapshot, uint64_t index, Duration time);

}  // namespace steppe::server
