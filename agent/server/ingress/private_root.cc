#include "agent/server/ingress/private_root.h"

#include <format>
#include <iterator>
#include <utility>

#include "agent/ingress/tags/route_tags.h"
#include "agent/tls/certificate.h"
#include "init/base/bytes.h"

namespace steppe::ingress {

Result<PrivateRoot> make_private_root() {
  STEPPE_TRY(const tls::Key key, tls::make_key());
  STEPPE_TRY(const std::string public_key, tls::write_public_pem(key.get()));

  // A browser that trusts several clusters tells their roots apart by name.
  const tls::Order order{.subject = std::format("Steppe Private Root {:08x}", crc32c(as_bytes(public_key))),
                         .kind = tls::Order::Kind::kAuthority,
                         .permitted_domains = {std::begin(kPrivateDomains), std::end(kPrivateDomains)}};
  STEPPE_TRY(const tls::Certificate made, tls::make_certificate(key.get(), order));

  STEPPE_TRY(std::string certificate, tls::write_pem(made.get()));
  STEPPE_TRY(std::string private_key, tls::write_private_pem(key.get()));
  return PrivateRoot{std::move(certificate), Secret(std::move(private_key))};
}

}  // namespace steppe::ingress
