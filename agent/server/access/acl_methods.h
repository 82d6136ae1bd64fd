#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/acl/jwt.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/core/item_batch.h"

namespace steppe::server {

inline constexpr size_t kLongestAclText = 256;  // a description, a token's name
inline constexpr std::string_view kRedactedSecret = "redacted";

// 400 "<what> 0 invalid: ..." unless there are no faults.
endpoint::Outcome<> refuse_faults(std::string_view what, const std::vector<std::string>& faults);

// With the names that its roles have now, and without those that are gone.
void show_role_links(const state::Snapshot& snapshot, schema::ACLToken& token);

// What AclEndpoint registers. Loop thread only.
class AclMethods {
 public:
  using Call = endpoint::Call;
  using Done = io::Task<endpoint::Outcome<>>;
  using Read = schema::ACLReadRequest;
  using Reply = schema::ACLReply;

  explicit AclMethods(Core& core) : core_(core), records_(core), naming_(core.loop, 1) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  // acl_endpoint.cc
  template <class Request>
  Done serve(Done (AclMethods::*method)(const Request&, const Call&, Reply&), const Request& request, const Call& call,
             Reply& reply);
  Done read(const Read& request, const Call& call, Reply& reply);
  Done remove(const schema::ACLDeleteRequest& request, const Call& call, Reply& reply);
  Done put_policy(const schema::ACLPolicyRequest& request, const Call& call, Reply& reply);
  Done put_role(const schema::ACLRoleRequest& request, const Call& call, Reply& reply);
  Done commit(ItemBatch batch, Reply& reply);

  // acl_reads.cc
  endpoint::Outcome<uint64_t> look(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                   Reply& reply);
  endpoint::Outcome<> look_at_tokens(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                     Reply& reply);
  endpoint::Outcome<> look_at_policies(const state::Snapshot& snapshot, const Read& request, const Call& call,
                                       Reply& reply);
  // acl_duties.cc
  endpoint::Outcome<uint64_t> look_for_region(const state::Snapshot& snapshot, const Read& request, Reply& reply);

  // acl_tokens.cc
  Done bootstrap(const schema::ACLTokenRequest& request, const Call& call, Reply& reply);
  Done upsert_token(const schema::ACLTokenRequest& request, const Call& call, Reply& reply);
  io::Task<uint64_t> asked_reset_index();
  Done wait_for_keys(io::Deadline deadline);
  // Gives a token its ids where it has none, and stores it together with `batch`.
  Done store_token(schema::ACLToken token, ItemBatch batch, Reply& reply);

  // acl_one_time.cc
  Done make_one_time(const schema::ACLOneTimeRequest& request, const Call& call, Reply& reply);
  Done exchange_one_time(const schema::ACLOneTimeRequest& request, const Call& call, Reply& reply);

  // acl_login.cc
  struct Fetched {
    std::string body;
    MonoTime at;
  };
  // Between the provider's page and the way back from it.
  struct Visit {
    std::string method, client_nonce, redirect_uri, nonce;
    Secret verifier;
    MonoTime until;
  };
  Done put_method(const schema::ACLAuthMethodRequest& request, const Call& call, Reply& reply);
  Done put_rule(const schema::ACLBindingRuleRequest& request, const Call& call, Reply& reply);
  Done login(const schema::ACLLoginRequest& request, const Call& call, Reply& reply);
  Done begin_visit(const schema::ACLLoginRequest& request, const Call& call, Reply& reply);
  Done end_visit(const schema::ACLLoginRequest& request, const Call& call, Reply& reply);
  io::Task<Result<std::string>> fetch_kept(acl::WebRequest request, Duration oldest);
  io::Task<Result<schema::Value>> discover(const schema::ACLAuthConfig& config);
  io::Task<Result<schema::Value>> verify(const schema::ACLAuthConfig& config, const std::string& token);
  io::Task<Result<schema::Value>> redeem(const schema::ACLAuthMethod& method, const schema::ACLLoginRequest& request,
                                         const Visit& visit);
  Done bind(const schema::ACLAuthMethod& method, const schema::Value& claims, Reply& reply);

  Core& core_;
  AclRecords records_;
  io::Permits naming_;  // held from looking whether a name is free until it is taken
  std::map<std::string, Fetched> fetched_;  // by URL and authority
  std::map<std::string, Visit> visits_;  // by state
};

}  // namespace steppe::server
