#include "agent/server/services/connect_authority.h"

#include <format>

#include "agent/tls/service_mesh.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr int kMostFormerRoots = 4;  // each adds a certificate to every handshake

}  // namespace

Result<SigningAuthority> first_authority(const std::string& trust_domain) {
  STEPPE_TRY(const tls::MeshAuthority made, tls::make_mesh_authority(trust_domain));

  SigningAuthority authority{.key = made.key};
  authority.shown.set_certificate(made.certificate);
  authority.shown.set_trust_domain(trust_domain);
  return authority;
}

Result<SigningAuthority> rotated(const SigningAuthority& current, WallTime now) {
  schema::ConnectAuthority before = current.shown;
  drop_expired_roots(before, now);
  if (before.former_size() >= kMostFormerRoots) {
    return {Code::kInvalid,
            std::format("{} former roots are still trusted, which is the limit: wait until they expire, "
                        "or run `steppe connect ca retire`",
                        kMostFormerRoots)};
  }

  STEPPE_TRY(const tls::Successor made,
             tls::make_successor({before.trust_domain(), before.certificate(), current.key}));
  SigningAuthority next{.key = made.authority.key};
  next.shown.set_certificate(made.authority.certificate);
  next.shown.set_trust_domain(before.trust_domain());
  next.shown.set_rotated_ns(now.unix_ns);

  schema::ConnectFormerRoot& former = *next.shown.add_former();
  former.set_certificate(before.certificate());
  former.set_cross_certificate(made.cross_certificate);
  former.set_trusted_until_ns((now + kLeafLife).unix_ns);
  next.shown.mutable_former()->MergeFrom(before.former());
  return next;
}

void drop_expired_roots(schema::ConnectAuthority& authority, WallTime now) {
  auto& former = *authority.mutable_former();
  while (!former.empty() && former.rbegin()->trusted_until_ns() < now.unix_ns) former.RemoveLast();
}

std::string trusted_roots(const schema::ConnectAuthority& authority) {
  std::string roots = authority.certificate();
  for (const schema::ConnectFormerRoot& former : authority.former()) roots += former.certificate();
  return roots;
}

std::string cross_chain(const schema::ConnectAuthority& authority) {
  std::string chain;
  for (const schema::ConnectFormerRoot& former : authority.former()) chain += former.cross_certificate();
  return chain;
}

std::string authority_id(const schema::ConnectAuthority& authority) {
  return std::format("{:08x}", crc32c(as_bytes(trusted_roots(authority))));
}

}  // namespace steppe::server
