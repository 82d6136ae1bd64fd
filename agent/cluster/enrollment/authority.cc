#include "agent/cluster/enrollment/authority.h"

#include <algorithm>
#include <format>

#include "agent/cluster/connections/member_id.h"
#include "agent/lib/cipher/cipher.h"
#include "agent/tls/certificate.h"
#include "agent/tls/mutual.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"

namespace steppe::enrollment {
namespace {

constexpr Duration kShortestTtl = std::chrono::seconds(10);
constexpr Duration kLongestTtl = std::chrono::days(365);
constexpr size_t kVoucherSealDigits = 64;

struct Root {
  tls::Key key;
  tls::Order order;
  Authority authority;
};

// Each root has a subject of its own: verifiers look for an issuer by it.
Result<Root> make_root() {
  Root root;
  STEPPE_TRY(root.key, tls::make_key());
  STEPPE_TRY(const std::string public_key, tls::write_public_pem(root.key.get()));
  root.order.subject = std::format("Steppe cluster {:08x}", crc32c(as_bytes(public_key)));
  root.order.kind = tls::Order::Kind::kAuthority;

  STEPPE_TRY(const tls::Certificate certificate, tls::make_certificate(root.key.get(), root.order));
  STEPPE_TRY(*root.authority.shown.mutable_certificate(), tls::write_pem(certificate.get()));
  STEPPE_TRY(std::string key, tls::write_private_pem(root.key.get()));
  root.authority.key = Secret(std::move(key));
  return root;
}

Result<std::string> cross_sign(const Authority& issuer, const Root& root) {
  STEPPE_TRY(const auto certificates, tls::read_certificates(issuer.shown.certificate(), "the root certificate"));
  STEPPE_TRY(const tls::Key key, tls::read_private_key(issuer.key.reveal()));
  STEPPE_TRY(const tls::Certificate cross,
             tls::make_certificate(root.key.get(), root.order, certificates.front().get(), key.get()));
  return tls::write_pem(cross.get());
}

// A voucher is a seal followed by the sealed facts, both in hexadecimal. Members' secrets have one length.
Result<std::string> seal_voucher(const Authority& authority, const schema::EnrollRequest& request,
                                 const std::string& facts) {
  const Secret member(std::format("voucher {} {}{}", request.role(), request.member_secret(), facts));
  STEPPE_TRY(const Secret derived, cipher::derive(authority.key, member));
  return hex(as_bytes(derived.reveal())) + facts;
}

Result<std::string> make_voucher(const Authority& authority, const schema::EnrollRequest& request, WallTime now) {
  schema::MemberVoucher voucher;
  voucher.set_name(request.name());
  voucher.set_node_pool(request.node_pool());
  voucher.set_role_assigned(request.role_assigned());
  voucher.set_edge(request.edge());
  voucher.set_issued(now.unix_ns);
  return seal_voucher(authority, request, hex(as_bytes(voucher.SerializeAsString())));
}

}  // namespace

Result<Duration> parse_certificate_ttl(std::string_view text) {
  const Result<Duration> ttl = parse_duration(text);
  if (ttl.ok() && *ttl >= kShortestTtl && *ttl <= kLongestTtl) return *ttl;
  return {Code::kInvalid, "the lifetime of certificates is a duration from 10s to 8760h"};
}

Result<Authority> new_authority(Duration certificate_ttl) {
  STEPPE_TRY(Root root, make_root());
  STEPPE_TRY(const std::string pin, root_pin(root.authority.shown.certificate()));

  root.authority.shown.set_id(hex(as_bytes(pin).first(8)));
  root.authority.shown.set_generation(1);
  root.authority.shown.set_certificate_ttl(certificate_ttl.count());
  return std::move(root.authority);
}

Result<Authority> rotate(const Authority& current, WallTime now) {
  STEPPE_TRY(Root root, make_root());
  schema::ClusterAuthority& next = root.authority.shown;
  next.set_id(current.shown.id());
  next.set_generation(current.shown.generation() + 1);
  next.set_certificate_ttl(current.shown.certificate_ttl());
  *next.mutable_restored_from() = current.shown.restored_from();

  schema::ClusterFormerRoot& former = *next.add_former();
  former.set_certificate(current.shown.certificate());
  former.set_trusted_until(now.unix_ns + current.shown.certificate_ttl());
  STEPPE_TRY(*former.mutable_cross_certificate(), cross_sign(current, root));

  next.mutable_former()->MergeFrom(current.shown.former());
  if (next.former_size() > kMostFormerRoots) {
    if (next.former().rbegin()->trusted_until() > now.unix_ns)
      return {Code::kInvalid, "8 former roots are still trusted, which is the limit: run `steppe cluster ca retire`"};
    next.mutable_former()->RemoveLast();
  }
  return std::move(root.authority);
}

void retire_former_roots(schema::ClusterAuthority& authority) {
  for (schema::ClusterFormerRoot& former : *authority.mutable_former()) former.clear_trusted_until();
  authority.set_generation(authority.generation() + 1);
}

std::string trusted_roots(const schema::ClusterAuthority& authority, WallTime now) {
  std::string roots = authority.certificate();
  for (const schema::ClusterFormerRoot& former : authority.former()) {
    if (former.trusted_until() > now.unix_ns) roots += former.certificate();
  }
  return roots;
}

Result<std::string> root_pin(std::string_view certificate) {
  STEPPE_TRY(const auto read, tls::read_certificates(certificate, "the root certificate"));
  // A second certificate would be trusted along with the pinned one.
  if (read.size() != 1) return {Code::kInvalid, "a root is one certificate"};

  STEPPE_TRY(const std::string pin, tls::pin_of(read.front().get()));
  return unbase64(pin.substr(std::string_view("sha256//").size()));
}

std::string pinned_root(const schema::ClusterAuthority& authority, std::string_view pin) {
  const auto matches = [&](const std::string& root) {
    const Result<std::string> found = root_pin(root);
    return found.ok() && *found == pin;
  };
  if (matches(authority.certificate())) return authority.certificate();

  for (const schema::ClusterFormerRoot& former : authority.former()) {
    if (matches(former.certificate())) return former.certificate();
  }
  return "";
}

std::string role_name(std::string_view role, std::string_view region) {
  return std::format("{}.{}.nomad", role, region);
}

bool may_request(std::string_view name) {
  // The names become a list with commas, and OpenSSL's reader of addresses stops at a space.
  const bool address = name.find_first_not_of("0123456789abcdefABCDEF.:") == std::string_view::npos;
  return (address && tls::is_ip_address(name)) || (tls::is_dns_name(name) && !lower(name).ends_with(".nomad"));
}

Result<schema::MemberVoucher> open_voucher(const Authority& authority, const schema::EnrollRequest& request) {
  const std::string facts = request.voucher().substr(std::min(request.voucher().size(), kVoucherSealDigits));
  STEPPE_TRY(const std::string expected, seal_voucher(authority, request, facts));

  schema::MemberVoucher voucher;
  if (!equal_in_constant_time(expected, request.voucher()) || !voucher.ParseFromString(unhex(facts).value_or("")))
    return {Code::kDenied, "the voucher is not one of this authority"};
  return voucher;
}

Result<schema::EnrollGrant> issue(const Authority& authority, const schema::EnrollRequest& request,
                                  const std::string& region, WallTime now) {
  if (request.names_size() > kMostNames || !std::ranges::all_of(request.names(), may_request))
    return {Code::kInvalid, "Names: expected at most 64 IP addresses and DNS names, none of them below .nomad"};

  std::vector<std::string> names{role_name(request.role(), region)};
  names.insert(names.end(), request.names().begin(), request.names().end());
  names.push_back(connections::member_certificate_name(connections::member_id(request.member_secret())));
  // The context on a promoted host still expects a client.
  if (request.role() == machine::kServerRole) names.push_back(role_name(machine::kClientRole, region));
  const Duration ttl(authority.shown.certificate_ttl());

  schema::EnrollGrant grant;
  STEPPE_TRY(const auto signer, tls::Authority::from_pem(authority.shown.certificate(), authority.key.reveal()));
  STEPPE_TRY(*grant.mutable_certificate(), signer.sign(request.public_key(), names, now, ttl));
  for (const auto& former : authority.shown.former()) *grant.mutable_certificate() += former.cross_certificate();

  grant.set_role(request.role());
  grant.set_name(request.name());
  grant.set_node_pool(request.node_pool());
  grant.set_role_assigned(request.role_assigned());
  grant.set_edge(request.edge());
  grant.set_region(region);
  grant.set_issued(now.unix_ns);
  grant.set_expires((now + ttl).unix_ns);
  *grant.mutable_names() = request.names();
  *grant.mutable_authority() = authority.shown;
  STEPPE_TRY(*grant.mutable_voucher(), make_voucher(authority, request, now));
  if (request.role() == machine::kServerRole) grant.set_authority_key(authority.key.reveal());
  return grant;
}

}  // namespace steppe::enrollment
