#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "agent/acl/token_identity.h"
#include "agent/endpoint/caller.h"
#include "agent/endpoint/identity.h"
#include "init/io/loop.h"

namespace steppe::acl {

// What a caller has shown. Neither: it is anonymous.
struct Proof {
  std::string digest;  // endpoint::token_digest()
  Secret jwt = {};  // a workload's, which is not known by its digest
};

// What a server's own state says. On its loop.
class Records {
 public:
  virtual ~Records() = default;
  virtual bool serves() const = 0;  // false: this agent has no state of the cluster now
  virtual bool leads() const = 0;
  // Changes whenever a token, a policy or a role does.
  virtual uint64_t version() = 0;
  // 403 for a token that is not known. One that has expired is given: the caller looks at the clock.
  virtual endpoint::Outcome<schema::ACLGrant> grant(const Proof& proof) = 0;
  virtual bool is_node(std::string_view node_id, const std::string& secret) = 0;
  virtual std::shared_ptr<DenialLog> denials() const { return nullptr; }
};

// Who calls, in a cluster with ACLs.
//
//   the row                                                   the identity
//   is open to every peer                                     none: health and logins need no valid token
//   has no HTTP route, and is for servers                     the server's own; the peer's role was its proof
//   has no HTTP route, and is for nodes                       kNodeSelf; its handler compares the node's secret
//   is for nodes too, and the token is that node's secret     kNodeSelf
//   any other                                                 the token's, or anonymous, whoever passed the call on
//
// A server goes by its state, and asks the leader about a token that it does not know yet. Any other agent asks a server,
// and again when the answer is a second old; while none answers, the last answer holds for `outage`.
class Resolver final : public endpoint::Resolver {
 public:
  // `loop` is the server's and the router's; it outlives the resolver.
  Resolver(io::Loop& loop, Duration outage);
  // Before the first call. `records` is null on an agent that is never a server. Both outlive the last call.
  void attach(endpoint::Caller& servers, Records* records);

  // By this agent's own state and what it remembers; kUnavailable when that does not say. On the loop.
  endpoint::Outcome<IdentityPtr> resolve(const Secret& token) const override;
  endpoint::Outcome<IdentityPtr> known(const endpoint::Asking& asking) const override;
  io::Task<endpoint::Outcome<IdentityPtr>> find(endpoint::Asking asking) const override;
  bool enforces() const override { return true; }

 private:
  struct Entry {
    IdentityPtr identity;
    int64_t expires = 0;  // Unix nanoseconds; 0: never
    std::optional<uint64_t> version;  // of the own state that it came from
    MonoTime heard, ask_again;
  };

  // Null: a server has to be asked. `fresh`: the own state is as new as the call.
  endpoint::Outcome<IdentityPtr> look_up(const Proof& proof, bool fresh) const;
  io::Task<endpoint::Outcome<IdentityPtr>> ask(endpoint::Asking asking) const;
  endpoint::Outcome<IdentityPtr> remember(const Proof& proof, const schema::ACLGrant& grant,
                                          std::optional<uint64_t> version) const;
  endpoint::Outcome<IdentityPtr> unless_expired(const Entry& entry) const;
  bool serves() const { return records_ != nullptr && records_->serves(); }

  io::Loop& loop_;
  Duration outage_;
  endpoint::Caller* servers_ = nullptr;
  Records* records_ = nullptr;
  IdentityPtr node_;
  std::vector<IdentityPtr> by_row_;  // null: the token says
  // On the loop only.
  mutable Compiler compiler_;
  mutable std::unordered_map<std::string, Entry> entries_;  // by digest
};

endpoint::Failure token_not_found();

}  // namespace steppe::acl
