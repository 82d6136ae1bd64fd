#pragma once

#include "agent/server/keyring/members.h"

// Gives a new member its name and pool. Where a member has that name already:
//
//   the newcomer                                     the holder is down    the holder runs
//   is the same machine, and has lost its state      replaces it           waits
//   has a token that was made for this name          replaces it           waits
//   is a server, as is the holder                    replaces it           gets a unique name
//   was approved by `steppe node replace`            shares the name until it has become that node
//   is anybody else                                  gets a unique name    gets a unique name
//
// These functions require Core::member_changes. They fill in `member`, and the caller puts it into `change`.
namespace steppe::server {

// 503 (kUnavailable): it has to wait.
endpoint::Outcome<> admit_by_token(Core& core, const schema::EnrollRequest& request,
                                   const schema::JoinTokenRecord& token, StoredMember& member, MemberChange& change);

// Takes back a member that joined after the snapshot from which the state was restored.
void admit_by_voucher(Core& core, const schema::EnrollRequest& request, const schema::MemberVoucher& voucher,
                      StoredMember& member, MemberChange& change);

// Takes in an agent that an administrator has named. It keeps its name.
void admit_by_adoption(Core& core, const schema::EnrollRequest& request, StoredMember& member, MemberChange& change);

}  // namespace steppe::server
