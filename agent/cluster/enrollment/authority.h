#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/enrollment.pb.h"
#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/base/secret.h"

// The cluster's certificate authority. No clock, disk or network.
//
// A rotation needs no coordination. The old root signs the new one, and every new certificate carries these cross
// certificates, so whoever knows only an old root accepts it: an agent that was off, a join token, a browser. In the
// other direction agents trust the old root until its last certificate has ended, or until it is retired.
namespace steppe::enrollment {

inline constexpr Duration kDefaultTtl = std::chrono::days(90);
inline constexpr Duration kBackdated = std::chrono::hours(1);  // by tls::Authority::sign()
inline constexpr int kMostFormerRoots = 8;  // each adds a certificate to every handshake
inline constexpr int kMostNames = 64;

struct Authority {
  schema::ClusterAuthority shown;
  Secret key;
};

// "10s" to "8760h".
Result<Duration> parse_certificate_ttl(std::string_view text);

Result<Authority> new_authority(Duration certificate_ttl);
Result<Authority> rotate(const Authority& current, WallTime now);
void retire_former_roots(schema::ClusterAuthority& authority);

// PEM.
std::string trusted_roots(const schema::ClusterAuthority& authority, WallTime now);
// As JoinToken::pin.
Result<std::string> root_pin(std::string_view certificate);
// The present or former root with this pin, and nothing else. `authority` may come from anybody. Empty: there is none.
std::string pinned_root(const schema::ClusterAuthority& authority, std::string_view pin);

// "server.global.nomad"
std::string role_name(std::string_view role, std::string_view region);
// Whether an agent may ask for this name. The names of roles are the authority's to give.
bool may_request(std::string_view name);

// Signs the request's key for its role and names. The caller has checked that role, names and pool are due.
Result<schema::EnrollGrant> issue(const Authority& authority, const schema::EnrollRequest& request,
                                  const std::string& region, WallTime now);
// Returns what the request's voucher attests, which is nothing for one of an older server. kDenied: it is not one for
// the request's member and role. A rotation ends all vouchers.
Result<schema::MemberVoucher> open_voucher(const Authority& authority, const schema::EnrollRequest& request);

}  // namespace steppe::enrollment
