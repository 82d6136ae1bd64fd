#pragma once

#include "agent/content/registry/route.h"
#include "agent/endpoint/caller.h"
#include "agent/http/server.h"

namespace steppe::content {

// Answers the requests below /v2/ on the API's port. It has no rights of its own: each request becomes calls of the
// Content methods with the client's token. Loop thread of the HTTP server.
class RegistryApi {
 public:
  enum class Acls : uint8_t { kOff, kOn };

  // The first three outlive it.
  RegistryApi(endpoint::Caller& caller, io::Loop& loop, Rng& rng, Acls acls)
      : caller_(caller), loop_(loop), rng_(rng), acls_(acls) {}

  io::Task<void> handle(http::Request& request, http::ResponseWriter& writer, bool has_tls);

 private:
  endpoint::Caller& caller_;
  io::Loop& loop_;
  Rng& rng_;
  const Acls acls_;
};

}  // namespace steppe::content
