#pragma once

#include <string>
#include <vector>

#include "agent/lib/resolver/resolver.h"
#include "agent/schema/containers.pb.h"
#include "init/io/loop.h"
#include "init/io/wait.h"

// The agent runs itself as `steppe model-lookup` for each lookup, so that it reads no answer of the Hub. The child has no
// capability, and reaches no file but what TLS and names need. The token goes to it in a sealed file in memory.
namespace steppe::hub {

inline constexpr const char* kLookupCommand = "model-lookup";
int run_lookup_command();

struct LookupSettings {
  std::string program;  // the agent's own absolute path
  std::vector<std::string> environment = {};  // KEY=value: proxies, and the authorities to trust
  resolver::CatalogLookup catalog = {};
};

// Runs find_pin() in the child, for at most 45 seconds. The commit of the artifact's pin is the known one.
io::Task<Result<schema::ModelPin>> look_up_in_child(io::Loop& loop, LookupSettings settings, std::string endpoint,
                                                    schema::ModelLookupRequest request, std::stop_token stop);

}  // namespace steppe::hub
