#pragma once

#include "agent/schema/ingress.pb.h"
#include "agent/schema/overview.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::overview {

// Adds the job's HTTPS names, floating addresses and ports, in that order. `routes` has only this job's. Pure.
void describe_addresses(const state::Snapshot& snapshot, const schema::Job& job,
                        const schema::IngressStatusReply& routes, schema::JobOverviewReply& out);

}  // namespace steppe::overview
