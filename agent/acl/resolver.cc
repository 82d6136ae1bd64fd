#include "agent/acl/resolver.h"

#include <algorithm>
#include <limits>

#include "agent/acl/node_reader.h"
#include "agent/endpoint/route.h"
#include "agent/endpoint/router.h"
#include "agent/schema/acl.pb.h"

namespace steppe::acl {
namespace {

using endpoint::CertificateRole;
using endpoint::Outcome;

constexpr Duration kAnswerHolds = std::chrono::seconds(1);
constexpr Duration kFirstAnswerWithin = std::chrono::seconds(5);  // as long as any call waits for a leader
constexpr Duration kNextAnswerWithin = std::chrono::seconds(1);
constexpr size_t kMostEntries = 8192;

Proof proof_of(const Secret& token) {
  if (token.empty()) return {};
  return {.digest = endpoint::token_digest(token.reveal()), .jwt = endpoint::is_jwt(token.reveal()) ? token : Secret()};
}

Proof proof_of(const endpoint::Asking& asking) {
  const endpoint::CallContext& context = asking.context;
  if (!context.token_digest.empty() && asking.row.place == endpoint::Place::kNode)
    return {.digest = context.token_digest};
  return proof_of(context.token);
}

// Anybody may ask for metrics, and a token gives more of them. One that is not accepted counts as none.
bool has_optional_token(const endpoint::Asking& asking) {
  return asking.row.method == endpoint::Method::kAgentMetrics && !asking.context.token.empty();
}

io::Task<Outcome<IdentityPtr>> found_or(io::Task<Outcome<IdentityPtr>> finding, IdentityPtr otherwise) {
  Outcome<IdentityPtr> found = co_await std::move(finding);
  if (!found.ok()) co_return otherwise;
  co_return found;
}

}  // namespace

endpoint::Failure token_not_found() { return endpoint::permission_denied(); }

Resolver::Resolver(io::Loop& loop, Duration outage)
    : loop_(loop),
      outage_(outage),
      node_(endpoint::granted_identity("node", {{"", {endpoint::Capability::kNodeSelf}}})) {
  const IdentityPtr nobody = endpoint::granted_identity("anonymous", {});
  const IdentityPtr server = endpoint::management_identity("server");
  for (const endpoint::Row& row : endpoint::rows()) {
    IdentityPtr& own = by_row_.emplace_back();
    if (row.certificate == CertificateRole::kAnyone) own = nobody;
    else if (std::ranges::contains(endpoint::http_routes(), row.method, &endpoint::HttpRoute::method)) continue;
    else if (row.certificate > CertificateRole::kClient) own = server;
    else if (row.any_of.has(endpoint::Capability::kNodeSelf)) own = node_;
  }
}

void Resolver::attach(endpoint::Caller& servers, Records* records) {
  servers_ = &servers;
  records_ = records;
}

Outcome<IdentityPtr> Resolver::unless_expired(const Entry& entry) const {
  if (entry.expires != 0 && entry.expires <= loop_.wall().unix_ns)
    return endpoint::Failure(403, Code::kDenied, "ACL token expired");
  return entry.identity;
}

Outcome<IdentityPtr> Resolver::remember(const Proof& proof, const schema::ACLGrant& grant,
                                        std::optional<uint64_t> version) const {
  Result<IdentityPtr> identity = compiler_.compile(grant, serves() ? records_->denials() : nullptr);
  if (!identity.ok()) {
    entries_.erase(proof.digest);
    return endpoint::Failure(403, Code::kDenied,
                             "a policy of this token is not understood: " + identity.error().message());
  }
  if (entries_.size() >= kMostEntries && !entries_.contains(proof.digest)) entries_.clear();
  Entry& entry = entries_[proof.digest];
  const MonoTime now = loop_.now();
  entry = {*std::move(identity), grant.expiration_time(), version, now, now + kAnswerHolds};
  // A workload's identity ends with its alloc, which the version does not follow.
  if (version && !grant.has_workload()) entry.ask_again = {std::numeric_limits<int64_t>::max()};
  return unless_expired(entry);
}

Outcome<IdentityPtr> Resolver::look_up(const Proof& proof, bool fresh) const {
  const std::optional<uint64_t> version = serves() ? std::optional(records_->version()) : std::nullopt;
  const auto known = entries_.find(proof.digest);
  if (known != entries_.end() && known->second.version == version && loop_.now() < known->second.ask_again)
    return unless_expired(known->second);
  if (!version) return IdentityPtr();
  const Outcome<schema::ACLGrant> grant = records_->grant(proof);
  if (grant.ok()) return remember(proof, *grant, version);
  if (known != entries_.end()) entries_.erase(known);
  if (fresh || records_->leads()) return grant.error();
  return IdentityPtr();
}

Outcome<IdentityPtr> Resolver::resolve(const Secret& token) const {
  STEPPE_TRY(IdentityPtr identity, look_up(proof_of(token), false));
  if (identity == nullptr) return Error(Code::kUnavailable, "this agent does not know the token yet");
  return identity;
}

Outcome<IdentityPtr> Resolver::known(const endpoint::Asking& asking) const {
  const IdentityPtr& own = by_row_[static_cast<size_t>(asking.row.method)];
  if (own && !has_optional_token(asking)) return own;
  if (!loop_.on_thread()) return IdentityPtr();
  const Secret& token = asking.context.token;
  if (asking.row.any_of.has(endpoint::Capability::kNodeSelf) && !token.empty() && serves() &&
      records_->is_node(endpoint::text_field(asking.request, "node_id"), token.reveal())) {
    return node_;
  }
  if (asking.row.method == endpoint::Method::kVariablesWatch && serves()) {
    const std::optional<NodeToken> node = read_node_token(token.reveal());
    if (node && records_->is_node(node->id, node->secret)) return node_reader_identity();
  }
  Outcome<IdentityPtr> found = look_up(proof_of(asking), asking.context.fresh);
  if (own && !found.ok()) return own;
  return found;
}

io::Task<Outcome<IdentityPtr>> Resolver::find(endpoint::Asking asking) const {
  io::Task<Outcome<IdentityPtr>> finding = io::call_on(loop_, *asking.context.home, ask(asking));
  if (!has_optional_token(asking)) return finding;
  return found_or(std::move(finding), by_row_[static_cast<size_t>(asking.row.method)]);
}

io::Task<Outcome<IdentityPtr>> Resolver::ask(endpoint::Asking asking) const {
  if (Outcome<IdentityPtr> here = known(asking); !here.ok() || *here != nullptr) co_return here;
  const Proof proof = proof_of(asking);
  const auto last_heard = [&]() -> Entry* {
    const auto at = entries_.find(proof.digest);
    return at != entries_.end() && !serves() && loop_.now() - at->second.heard < outage_ ? &at->second : nullptr;
  };
  schema::ACLReadRequest request;
  request.set_id(proof.digest);
  request.set_jwt(proof.jwt.reveal());
  const Duration patience = last_heard() != nullptr ? kNextAnswerWithin : kFirstAnswerWithin;
  endpoint::CallContext context{
      .home = &loop_, .peer = {.role = CertificateRole::kClient}, .deadline = io::Deadline::in(loop_, patience)};
  const auto reply = co_await servers_->call<endpoint::Method::kACLResolveToken>(request, std::move(context));
  if (reply.ok()) co_return remember(proof, (*reply)->grant(), std::nullopt);
  if (reply.error().code() == Code::kDenied) entries_.erase(proof.digest);
  Entry* last = last_heard();
  if (last == nullptr) co_return reply.error();
  last->ask_again = std::min(loop_.now() + kAnswerHolds, last->heard + outage_);
  co_return unless_expired(*last);
}

}  // namespace steppe::acl
