#pragma once

#include <string>

#include "agent/server/keyring/members.h"

// Decides which of the names that an agent asks for are in its certificate.
//
//   name                                                  client         server
//   loopback, or the member's own name                    yes            yes
//   another member's name, also below a private domain    no             no
//   a server's address                                    no             yes
//   public                                                if allowed     yes
//   in another member's certificate                       if allowed     yes
//
// A server has the authority's key, so its configuration counts as an administrator's word.
namespace steppe::server {

// Returns one spelling for all that a verifier takes as the same DNS name or address.
std::string canonical_host(std::string_view name);
// Whether a site on the internet could have this DNS name or address.
bool is_public_host(std::string_view name);

// Sets the member's `names` and `withheld_names`. Clients that hold a name which is now this member's are told to renew.
void decide_certificate_names(Core& core, const schema::EnrollRequest& request, StoredMember& member,
                              MemberChange& change);

}  // namespace steppe::server
