#pragma once

#include <string>

#include "agent/acl/settings.h"
#include "agent/lib/resolver/resolver.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::providers {

// acl::Settings::fetch over HTTP or HTTPS: 10 s and 1 MiB at most. A GET follows five redirects, but none from
// HTTPS to HTTP. kUnavailable for a status other than 200.
io::Task<Result<std::string>> ask_provider(io::Loop& loop, io::Network& network, resolver::CatalogLookup catalog,
                                           acl::WebRequest asked);

}  // namespace steppe::providers
