#include "agent/tls/https_redirect.h"

#include <algorithm>
#include <cctype>

#include "init/base/concat.h"
#include "init/base/text.h"

namespace steppe::tls {

std::string https_location(std::string_view request) {
  const std::vector<std::string_view> words = split(request.substr(0, request.find('\r')), ' ');
  if (words.size() != 3 || (words[0] != "GET" && words[0] != "HEAD") || !words[1].starts_with('/')) return "";

  const std::string_view target = words[1];
  std::string_view host;
  bool wants_page = target == "/" || target == "/ui" || target.starts_with("/ui/");
  for (const std::string_view line : split(request, '\n')) {
    const std::string header = lower(line);
    if (header.starts_with("host:") && line.ends_with('\r')) host = trim(line.substr(5));
    if (header.starts_with("accept:") && header.contains("text/html")) wants_page = true;
  }

  const auto of_host = [](unsigned char c) {
    return std::isalnum(c) != 0 || std::string_view(".-_:[]").contains(static_cast<char>(c));
  };
  const auto of_target = [](unsigned char c) { return c > ' ' && c < 0x7f; };
  if (!wants_page || host.empty() || !std::ranges::all_of(host, of_host) || !std::ranges::all_of(target, of_target))
    return "";

  const bool has_port = host.contains(':') && !host.ends_with(']');
  return concat({"https://", host, has_port ? "" : ":80", target});
}

}  // namespace steppe::tls
