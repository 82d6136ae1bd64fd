#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/base/secret.h"

// What the agent tells a sidecar: the messages Sidecar* of agent/schema/connect.proto, which describes their fields. They are
// read without the schema, whose tables would take more memory than the rest of the sidecar.
namespace steppe::proxy {

struct Identity {
  std::string certificate;
  Secret key;
  std::string authority;
};

struct Routes {
  struct Endpoint {
    std::string address;
    int64_t weight = 0;
  };
  struct Upstream {
    std::string service, listen;
    std::vector<Endpoint> endpoints;
    bool denied = false;
  };
  struct ExposedPath {
    std::string listen, path, local;
  };

  std::string service, listen, local, metrics, outbound;
  std::vector<Upstream> upstreams, virtual_upstreams;
  std::vector<ExposedPath> exposed;
  std::map<std::string, bool> sources;
  bool other_sources = false;
};

// Unknown keys are skipped: the agent may be newer than a running sidecar. kInvalid names the line and column.
Result<Identity> parse_identity(std::string_view text);
Result<Routes> parse_routes(std::string_view text);

}  // namespace steppe::proxy
