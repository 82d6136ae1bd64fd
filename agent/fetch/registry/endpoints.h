#pragma once

#include <string>
#include <vector>

#include "agent/fetch/registry/reference.h"
#include "agent/fetch/registry/registry_client.h"
#include "drivers/api/container_options.h"

// Where a node asks for an image, and with which certificates.
namespace steppe::registry {

bool is_loopback(std::string_view host);

enum class Verification : uint8_t { kOn, kOffByJob };

// Mirrors first, without credentials and certificates. Pure.
//
// A mirror's path stands before /v2 for Docker, and before the repository for podman and Harbor. Both are tried, unless
// the URL has the /v2 in it.
std::vector<Endpoint> list_endpoints(const drivers::RegistryOptions& options, const Reference& name,
                                     Verification verification = Verification::kOn);

// Whether a job's auth.server_address, a host or URL, means `host`. Without a port it means any. Pure.
bool names_registry(std::string_view server_address, std::string_view host);

// Reads a directory of Docker's certs.d, if it exists: every *.crt is an authority, and the first *.cert with its *.key
// is the client certificate. Blocks.
Result<> read_certificates(const std::string& directory, Endpoint& endpoint);

}  // namespace steppe::registry
