#pragma once

#include "agent/server/keyring/members.h"

namespace steppe::server {

// Returns the member as an operator wants it, or 400 with the reason. Writes nothing.
endpoint::Outcome<StoredMember> updated_member(Core& core, StoredMember member,
                                               const schema::MemberUpdateRequest& request);

}  // namespace steppe::server
