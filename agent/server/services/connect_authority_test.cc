#include "agent/server/services/connect_authority.h"

#include <gtest/gtest.h>

namespace steppe::server {
namespace {

// tests/integration/outages/steady.sh has the handshakes between generations.
TEST(ConnectAuthority, AFormerRootIsTrustedForACertificatesLife) {
  const WallTime now{1'000'000};
  const SigningAuthority first = first_authority("x.consul").value();
  schema::ConnectAuthority second = rotated(first, now).value().shown;
  EXPECT_NE(authority_id(second), authority_id(first.shown));

  drop_expired_roots(second, now + kLeafLife);
  EXPECT_EQ(trusted_roots(second), second.certificate() + first.shown.certificate());
  EXPECT_NE(cross_chain(second), "");

  drop_expired_roots(second, now + kLeafLife + Duration(1));
  EXPECT_EQ(trusted_roots(second) + cross_chain(second), second.certificate());
}

TEST(ConnectAuthority, TheFifthRotationWaitsForTheFirstToExpire) {
  SigningAuthority authority = first_authority("x.consul").value();
  for (int i = 0; i < 4; ++i) authority = rotated(authority, {}).value();

  EXPECT_EQ(rotated(authority, {}).error().code(), Code::kInvalid);
  EXPECT_EQ(rotated(authority, WallTime() + 2 * kLeafLife).value().shown.former_size(), 1);
}

}  // namespace
}  // namespace steppe::server
