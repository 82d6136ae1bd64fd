#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/result.h"
#include "init/io/stream.h"

// Servers by the SRV records of DNS (RFC 2782).
namespace steppe::discover {

// "_steppe._tcp.example.org"
bool is_srv_name(std::string_view name);

// (blocks) The answer of the name servers of /etc/resolv.conf.
Result<std::string> ask_for_srv(const std::string& name);

// The addresses of all targets in an answer, at most kMostServers. Priorities and weights are not heeded: a cluster
// needs all its servers. A target that does not resolve is an error only when none does.
using Resolve = std::function<Result<std::vector<io::Address>>(const std::string& host, uint16_t port)>;
Result<std::vector<io::Address>> srv_addresses(ByteView answer, const Resolve& resolve);

}  // namespace steppe::discover
