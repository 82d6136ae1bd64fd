#pragma once

#include <memory>

#include "agent/endpoint/denial.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::schema {
class Job;
}

namespace steppe::server {

class AclMethods;

// The methods of tokens, policies, roles and logins. Without ACLs each is 400 "ACL support disabled".
class AclEndpoint {
 public:
  explicit AclEndpoint(Core& core);
  ~AclEndpoint();
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  std::unique_ptr<AclMethods> methods_;
};

// 403 unless the caller may mount each volume of the job in the way that the job asks for it, and run its CSI plugins.
endpoint::Outcome<> authorise_volumes(const endpoint::Call& call, const schema::Job& job);
// The rights that authorise_volumes() would name.
std::vector<endpoint::Lack> volume_lacks(const endpoint::Identity& who, const std::string& space,
                                         const schema::Job& job);

// ACLs are on, this region makes the first token, and nobody has asked for it.
bool awaits_bootstrap(Core& core);

// Starts the leader's duties to remove expired tokens, and to copy the rows of the authoritative region.
void start_acl_duties(Core& core);

// The authoritative region, where that is another one and the request writes what all regions share; else empty.
std::string acl_authority_for(Core& core, endpoint::Method method, const endpoint::Message& request);

}  // namespace steppe::server
