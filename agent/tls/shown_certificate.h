#pragma once

#include <memory>
#include <string>

#include "init/base/clock.h"
#include "init/io/stream.h"

namespace steppe::tls {

struct ShownCertificate {
  std::string issuer;  // its common name
  WallTime from, until;
  bool is_for_host = false;
};

// Makes a handshake as a client of `host`, and returns what the server has shown, without judging its authority.
// kDenied if the server ends the handshake by an alert, as one does that has no certificate for the name.
io::Task<Result<ShownCertificate>> look_at_certificate(std::unique_ptr<io::Stream> stream, std::string host,
                                                       io::Deadline deadline);

}  // namespace steppe::tls
