#pragma once

#include "init/base/result.h"

namespace steppe::tls {

// kDenied if OpenSSL's reason is an alert by which the peer refuses our certificate, else kIo. Under TLS 1.3 a client
// gets that alert only after its handshake, when it reads or writes.
Code code_of_reason(int reason);

}  // namespace steppe::tls
