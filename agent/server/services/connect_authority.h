#pragma once

#include <string>

#include "agent/schema/connect.pb.h"
#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/base/secret.h"

// Connect's authority and its rotation. Sidecars learn of a new root at different times, so both sides must accept each
// other meanwhile:
//
//   a new certificate   comes with the new root's key signed by the former root, which an older peer trusts
//   an old certificate  is accepted because the former root stays trusted until the last of them has expired
namespace steppe::server {

inline constexpr Duration kLeafLife = std::chrono::hours(72);

struct SigningAuthority {
  schema::ConnectAuthority shown;
  Secret key;
};

Result<SigningAuthority> first_authority(const std::string& trust_domain);
// kInvalid while too many former roots are trusted.
Result<SigningAuthority> rotated(const SigningAuthority& current, WallTime now);

void drop_expired_roots(schema::ConnectAuthority& authority, WallTime now);
std::string trusted_roots(const schema::ConnectAuthority& authority);  // PEM, the active one first
std::string cross_chain(const schema::ConnectAuthority& authority);  // PEM, to follow a service's certificate
// Differs after each rotation or retirement.
std::string authority_id(const schema::ConnectAuthority& authority);

}  // namespace steppe::server
