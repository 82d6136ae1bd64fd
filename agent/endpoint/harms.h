#pragma once

#include "agent/endpoint/failure.h"
#include "agent/schema/harms.h"

namespace steppe::schema {
class WriteRequest;
}

namespace steppe::endpoint {

// Fails with 409 and the harms that the request has not named, if there are any. A handler lists the harms from the
// state that it is about to change, and calls this before it changes anything. A plan returns the same list.
Outcome<> require_consent(const schema::WriteRequest& write, const schema::Harms& harms);

}  // namespace steppe::endpoint
