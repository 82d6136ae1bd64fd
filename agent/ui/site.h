#pragma once

#include <string>

#include "agent/http/server.h"

namespace steppe::ui {

// What the page is told before it has a token.
struct SiteSettings {
  bool enabled = true;
  bool acls = false;
  std::string label = {}, label_background = {}, label_color = {};
};

// "/", "/ui" and everything below it.
bool is_site_path(std::string_view path);

// The answer to a request for such a path. All links in it are relative, so a reverse proxy can serve the agent under
// any prefix.
http::Response serve_site(const http::Request& request, const SiteSettings& settings);

}  // namespace steppe::ui
