#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/acl/resolver.h"
#include "agent/endpoint/harms.h"
#include "agent/schema/acl.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"

// The rows of ACLs. A token is found by the digest of its secret, so requests are judged without any key; the secret itself
// is sealed, for those who may read it back.
namespace steppe::server {

inline constexpr std::string_view kBootstrapRow = "done";
inline constexpr std::string_view kAnonymousPolicy = "anonymous";  // of requests without a token

bool is_sealed_kind(std::string_view kind);
// The row's message: of a sealed one, the part that stands in the clear.
std::string shown_part(std::string_view kind, const state::ItemView& item);

std::optional<schema::ACLRole> role_by_name(const state::Snapshot& snapshot, std::string_view name);

// The accessor of a token whose secret the cluster drew follows from the digest, so such a token is one row. A secret that
// somebody chose may be weak: its accessor is random, and a second row leads to it.
std::string derived_accessor(std::string_view digest);
std::optional<schema::ACLToken> token_by_digest(const state::Snapshot& snapshot, std::string_view digest);

// Its own and those of its roles, whether they exist or not.
std::set<std::string> policies_of_token(const state::Snapshot& snapshot, const schema::ACLToken& token);
// Changes with every row that judging reads.
uint64_t acl_version(const state::Snapshot& snapshot);

// Its row, then the digest's where it needs one. `token` has its digest; its secret and its indexes are not stored with it.
Result<> put_token(Keyring& keyring, ItemBatch& batch, schema::ACLToken token, std::string_view secret);
void erase_token(ItemBatch& batch, const schema::ACLToken& token);
// `lose-management`, if this is a management token and no other one lasts as long.
schema::Harms harms_without_token(const state::Snapshot& snapshot, const schema::ACLToken& token);

class AclRecords final : public acl::Records {
 public:
  // `core` outlives it.
  explicit AclRecords(
      Core& core, std::function<bool()> serves = [] { return true; })
      : core_(core), serves_(std::move(serves)) {}

  bool serves() const override { return serves_(); }
  bool leads() const override { return core_.leader; }
  uint64_t version() override;
  endpoint::Outcome<schema::ACLGrant> grant(const acl::Proof& proof) override;
  bool is_node(std::string_view node_id, const std::string& secret) override;
  std::shared_ptr<acl::DenialLog> denials() const override { return core_.denials; }

  // Those that are attached to its namespace, job, group or task, each by its whole name.
  std::set<std::string> policies_of_workload(const state::Snapshot& snapshot, const endpoint::Workload& task);

 private:
  Core& core_;
  std::function<bool()> serves_;
  uint64_t state_index_ = 0, version_ = 0;  // the version is that of the state at this index
  std::vector<schema::ACLPolicy> attached_;  // the policies that have a job, without their rules
  uint64_t attached_at_ = 0;
};

}  // namespace steppe::server
