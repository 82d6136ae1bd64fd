#pragma once

#include <string>

#include "agent/endpoint/identity.h"
#include "agent/schema/overview.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::secrets {

// Returns the jobs whose text reads the variable, as far as `caller` may read them. A job stands for its runs. Pure.
schema::VariableReadersReply readers_of(const state::Snapshot& snapshot, const std::string& space,
                                        const std::string& path, const endpoint::Identity& caller);

}  // namespace steppe::secrets
