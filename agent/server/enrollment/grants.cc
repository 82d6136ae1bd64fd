#include "agent/server/enrollment/grants.h"

#include <algorithm>

#include "agent/server/core/refusals.h"
#include "agent/server/enrollment/admission.h"
#include "agent/server/enrollment/certificate_names.h"
#include "agent/server/enrollment/join_tokens.h"
#include "agent/server/enrollment/member_sweep.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/state/tables/tables.h"
#include "init/machine/join_token.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr size_t kMemberSecretSize = 64;
constexpr size_t kLongestHardware = 128;
constexpr int kMostMemberCards = 16;
constexpr size_t kCardTextSize = 17;
constexpr size_t kLongestAppliedName = 300;  // has room for the suffix that makes a name unique
constexpr Duration kTimeToLeave = std::chrono::seconds(10);  // a host that leaves stops its agent after the removal

// A member that joins again stays the same member. A server's token promotes it.
Outcome<> rejoin_by_token(const schema::JoinTokenRecord& token, StoredMember& member) {
  if (token.role() == machine::kServerRole) member.row.set_role(token.role());
  if (!token.name().empty() && token.name() != member.row.name()) return endpoint::permission_denied();

  if (!token.node_pool().empty()) member.row.set_node_pool(token.node_pool());
  member.row.set_edge(token.edge());
  member.row.set_token_id(token.id());
  return {};
}

Outcome<> present_token(Core& core, const schema::EnrollRequest& request, StoredMember& member, MemberChange& change) {
  STEPPE_TRY(const schema::JoinTokenRecord token, check_join_token(core, request.join_token(), request.role()));
  const bool repeated = member.row.token_id() == token.id() && member.row.role() == token.role();
  if (repeated) return {};

  STEPPE_TRY_VOID(spend_join_token(token, change.items()));
  if (request.dry_run()) return {};
  return member.present() ? rejoin_by_token(token, member) : admit_by_token(core, request, token, member, change);
}

// A voucher that is newer than the record shows a promotion or demotion that a restore has lost.
void recover_role(Core& core, const schema::EnrollRequest& request, const schema::MemberVoucher& voucher,
                  StoredMember& member) {
  const bool decided_since = member.row.role_assigned() && member.index > core.store.snapshot().restored_index();
  if (decided_since || voucher.issued() <= member.row.issued()) return;

  member.row.set_role(request.role());
  member.row.set_role_assigned(voucher.role_assigned());
}

Outcome<> present_credential(Core& core, const enrollment::Authority& authority, const schema::EnrollRequest& request,
                             StoredMember& member, MemberChange& change) {
  if (!request.join_token().empty()) return present_token(core, request, member, change);

  const Result<schema::MemberVoucher> voucher = enrollment::open_voucher(authority, request);
  if (member.present()) {
    if (voucher.ok()) recover_role(core, request, *voucher, member);
    return {};
  }

  if (!voucher.ok() || voucher->issued() < voucher_horizon(core.store.snapshot())) return not_a_member();
  admit_by_voucher(core, request, *voucher, member, change);
  return {};
}

// Fills in what a new member, or one of an older server, has no record of yet.
void complete_record(Core& core, const schema::EnrollRequest& request, schema::ClusterMember& row) {
  const state::Snapshot snapshot = core.store.snapshot();
  if (row.node_pool().empty()) {
    const std::vector<NodeId> nodes = nodes_of_member(core, row);
    if (!nodes.empty()) row.set_node_pool(std::string(snapshot.node(nodes.back())->pool()));
    else if (request.follows_grants()) row.set_node_pool(request.node_pool().empty() ? "default" : request.node_pool());
  }

  row.set_follows_grants(request.follows_grants());
  row.set_hardware(request.hardware());
  if (!request.cards().empty()) *row.mutable_cards() = request.cards();
  row.set_unattended(request.unattended());
}

void keep_public_names(const schema::EnrollRequest& request, schema::ClusterMember& row) {
  for (const std::string& asked : request.names()) {
    const std::string name = canonical_host(asked);
    if (is_public_host(name) && !std::ranges::contains(row.allowed_names(), name)) row.add_allowed_names(name);
  }
}

Outcome<schema::EnrollGrant> sign_for_member(Core& core, const enrollment::Authority& authority,
                                             const schema::EnrollRequest& request, const StoredMember& member) {
  schema::EnrollRequest due = request;
  due.set_role(member.row.role());
  due.set_role_assigned(member.row.role_assigned());
  due.set_edge(member.row.edge());
  due.set_name(member.row.name());
  due.set_node_pool(member.row.node_pool());
  *due.mutable_names() = member.row.names();
  STEPPE_TRY(schema::EnrollGrant grant, enrollment::issue(authority, due, core.settings.region, core.loop.wall()));

  *grant.mutable_names() = request.names();
  *grant.mutable_withheld_names() = member.row.withheld_names();
  *grant.mutable_servers() = server_addresses(core);
  if (const auto& keys = core.shared_keys.keys(); member.is_server() && !keys.empty())
    grant.set_gossip_key(base64(as_bytes(keys.front().reveal())));
  return grant;
}

io::Task<Outcome<schema::EnrollGrant>> store_grant(Core& core, const schema::EnrollRequest& request, Sponsor sponsor) {
  STEPPE_CO_TRY(const enrollment::Authority authority, open_cluster_authority(core));
  StoredMember member = find_member(core.store.snapshot(), member_id(request.member_secret()));
  if (member.row.removed()) co_return not_a_member();
  if (!member.present()) {
    STEPPE_CO_TRY_VOID(check_member_name(request.name()));
    STEPPE_CO_TRY_VOID(check_member_pool(request.node_pool()));
  }

  const std::string role_before = member.row.role();  // A new member has none.
  MemberChange change(core);
  if (sponsor == Sponsor::kNobody) STEPPE_CO_TRY_VOID(present_credential(core, authority, request, member, change));
  else if (!member.present()) admit_by_adoption(core, request, member, change);
  if (request.dry_run()) co_return schema::EnrollGrant();

  const bool takes_role = member.row.role_assigned() && request.follows_grants();
  if (member.row.role() != request.role() && !takes_role) co_return endpoint::permission_denied();

  const bool predates_records = member.present() && member.row.issued() == 0;
  if (predates_records || sponsor == Sponsor::kAdministrator) keep_public_names(request, member.row);
  complete_record(core, request, member.row);
  decide_certificate_names(core, request, member, change);
  STEPPE_CO_TRY(schema::EnrollGrant grant, sign_for_member(core, authority, request, member));

  member.row.set_issued(std::max(grant.issued(), member.row.issued()));
  member.row.set_expires(grant.expires());
  member.row.set_generation(authority.shown.generation());
  change.put(member);
  change.erase_if_stored(tables::kMemberNotices, member.row.id());
  if (member.row.role() != role_before) change.erase_if_stored(tables::kAgentRefusals, member.row.name());
  STEPPE_CO_TRY(const uint64_t index, co_await change.commit());

  if (!member.present())
    core.log.info("an agent has enrolled", {{"name", member.row.name()}, {"role", member.row.role()}});
  grant.mutable_meta()->set_index(index);
  co_return grant;
}

// Only an agent that has shown a secret of this cluster is reported, so strangers cannot fill the table.
io::Task<void> report_refused_agent(Core& core, const schema::EnrollRequest& request, const endpoint::Failure& why) {
  const StoredMember member = find_member(core.store.snapshot(), member_id(request.member_secret()));
  if (request.join_token().empty()) {
    if (member.present() && member.row.role() != request.role() && why.code() == Code::kDenied) {
      co_await note_refusal(core, {member.row.name(), "it runs in another role than the cluster has on record",
                                   "run `steppe cluster join` on it with a server's token"});
      co_return;
    }

    if (!member.row.removed() || core.loop.wall().unix_ns - member.row.removed_at() < kTimeToLeave.count()) co_return;
    co_await note_refusal(core,
                          {member.row.name(),
                           member.row.replaced() ? "another machine has replaced it, but it still runs"
                                                 : "it was removed, but it still runs",
                           "switch it off, take it out with `steppe cluster leave`, or give it a new join token"});
    co_return;
  }

  // Whoever types `cluster join` sees the error.
  if (!request.unattended() || member.index != 0 || !check_member_name(request.name()).ok()) co_return;
  if (!is_known_join_token(core, request.join_token())) co_return;
  co_await note_refusal(core,
                        {request.name(), why.message(), "check the join token and the name in its configuration"});
}

}  // namespace

Outcome<> check_application(const schema::EnrollRequest& request) {
  if (request.member_secret().size() != kMemberSecretSize)
    return endpoint::bad_request("MemberSecret: expected 64 random hexadecimal digits");
  if (request.name().size() > kLongestAppliedName) return check_member_name(request.name());
  if (request.hardware().size() > kLongestHardware)
    return endpoint::bad_request("Hardware: expected at most 128 bytes");
  const auto is_card = [](const std::string& card) { return card.size() == kCardTextSize; };
  if (request.cards_size() > kMostMemberCards || !std::ranges::all_of(request.cards(), is_card))
    return endpoint::bad_request("Cards: expected at most 16 MAC addresses");
  if (request.names_size() > enrollment::kMostNames || !std::ranges::all_of(request.names(), enrollment::may_request))
    return endpoint::bad_request("Names: expected at most 64 IP addresses and DNS names, none of them below .nomad");
  return check_agent_role(request.role());
}

io::Task<Outcome<schema::EnrollGrant>> grant_membership(Core& core, schema::EnrollRequest request, Sponsor sponsor) {
  STEPPE_CO_TRY_VOID(check_application(request));
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());

  Outcome<schema::EnrollGrant> grant = co_await store_grant(core, request, sponsor);
  if (!grant.ok()) {
    co_await report_refused_agent(core, request, grant.error());
    co_return grant;
  }

  if (request.refused()) co_await prolong_refusal(core, grant->name());
  grant->set_region(core.settings.region);
  co_return grant;
}

Outcome<schema::EnrollGrant> renew_lagging_server(Core& core, const schema::EnrollRequest& request) {
  STEPPE_TRY_VOID(check_application(request));
  StoredMember member = find_member(core.store.snapshot(), member_id(request.member_secret()));
  if (member.row.removed()) return not_a_member();

  // This server's state may be behind, so the asker goes on to the next one.
  const endpoint::Failure ask_another(503, Code::kUnavailable, "this server has no newer authority for that member");
  if (!member.present() || !seat_of_member(core, member.row)) return ask_another;
  STEPPE_TRY(const enrollment::Authority authority, open_cluster_authority(core));
  if (authority.shown.generation() <= request.generation()) return ask_another;

  MemberChange unwritten(core);
  decide_certificate_names(core, request, member, unwritten);
  STEPPE_TRY(schema::EnrollGrant grant, sign_for_member(core, authority, request, member));
  grant.clear_voucher();  // the agent asks the leader for one, which then records the renewal
  core.log.info("a server that missed a rotation is renewed without a leader", {{"name", member.row.name()}});
  return grant;
}

}  // namespace steppe::server
