#pragma once

#include "agent/http/server.h"
#include "agent/ui/site.h"

namespace steppe::agent {

// A browser's GET of a route that changes something (the garbage collection routes take GET). Any page can cause one
// with an image tag, and it carries no Origin header that the server could check.
bool is_forgeable_write(const http::Request& request);

// Decides who answers an HTTP request: the site, the multiplexer or `api`. Forgeable writes are refused.
http::Handler front_door(io::Loop& loop, ui::SiteSettings site, http::Handler api);

}  // namespace steppe::agent
