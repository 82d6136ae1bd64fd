#pragma once

#include "agent/endpoint/failure.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/core.h"

// Answers an agent that asks for a certificate.
namespace steppe::server {

endpoint::Outcome<> check_application(const schema::EnrollRequest& request);

enum class Sponsor : uint8_t { kNobody, kAdministrator };
// For the leader. Without a sponsor, the request needs a member's secret, a join token or a voucher.
io::Task<endpoint::Outcome<schema::EnrollGrant>> grant_membership(Core& core, schema::EnrollRequest request,
                                                                  Sponsor sponsor);

// For any server; it writes nothing. Renews a server that has missed a rotation, whose vote may be needed for a leader.
endpoint::Outcome<schema::EnrollGrant> renew_lagging_server(Core& core, const schema::EnrollRequest& request);

}  // namespace steppe::server
