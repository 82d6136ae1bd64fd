#pragma once

#include <string>

#include "drivers/api/container_options.h"
#include "init/base/secret.h"
#include "init/io/child.h"

namespace steppe::registry {

// The user name that marks a password as an identity token, as in the protocol of Docker's credential helpers.
inline constexpr const char* kIdentityTokenUser = "<token>";

struct Credentials {
  std::string username;
  Secret password;
  bool empty() const { return username.empty() && password.empty(); }
};

// What Docker's config.json says about a registry: credentials, or the helper that has them. Pure.
struct ConfigEntry {
  Credentials credentials;
  std::string helper;
};
Result<ConfigEntry> find_in_docker_config(std::string_view text, const std::string& host);

// The node's credentials for a registry: from the plugin's auth.config, else its auth.helper. Empty when there are none.
// A helper is the program docker-credential-NAME, run with `environment` and found in its PATH.
io::Task<Result<Credentials>> node_credentials(io::Loop& loop, io::Processes& processes,
                                               const drivers::ContainerOptions& options,
                                               std::vector<std::string> environment, std::string host,
                                               io::Deadline deadline);

}  // namespace steppe::registry
