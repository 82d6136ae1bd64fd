#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "init/io/stream.h"
#include "init/io/wait.h"

namespace steppe::resolver {

// Whether the name is below .consul or .nomad.
bool is_catalog_name(std::string_view host);

// One address of such a name. Empty: the node's catalogue has none, and the host's name servers are asked.
using CatalogLookup = std::function<io::Task<std::string>(std::string host, io::Deadline deadline)>;

// A lookup may also answer that the name must not be used. Then no name server is asked, since it may be the agent's own.
inline std::string refusal(const std::string& why) { return "!" + why; }
// Returns a lookup's answer for `host`, or kUnavailable with the reason of a refusal.
Result<std::string> unless_refused(const std::string& host, std::string answer);

// Returns "web.service.SPACE.ns.consul" for "web.service.consul". Empty: it is no service, or has a namespace already.
std::string name_in_namespace(std::string_view host, std::string_view space);

struct Sources {
  CatalogLookup catalog = {};
  std::string servers = {};  // "IP:PORT,IP:PORT" in place of those of /etc/resolv.conf
};

// The addresses of a host's name, in the order in which they are to be tried, at most 8; an IP address is its own. It asks
// the catalogue, /etc/hosts and the name servers. For a name that those do not know, it asks the C library, whose modules
// may (mDNS, the host's own name). kUnavailable, also at the deadline; kCancelled when stopped. Loop thread only.
io::Task<Result<std::vector<io::Address>>> resolve(io::Loop& loop, std::string host, uint16_t port,
                                                   io::Deadline deadline, Sources sources = {});

}  // namespace steppe::resolver
