// Tags come from any job. No route that is served has a character that the proxy's configuration would take as syntax.
#include <cstddef>
#include <cstdint>

#include "agent/ingress/tags/route_tags.h"
#include "init/base/assert.h"
#include "init/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::vector<std::string_view> lines = steppe::split({reinterpret_cast<const char*>(data), size}, '\n');
  for (const steppe::ingress::Route& route : steppe::ingress::routes_of({lines.begin(), lines.end()})) {
    std::string all = route.host + route.path;
    for (const auto& step : route.treatment.strips) all += steppe::join(step, "");
    for (const steppe::ingress::Login& login : route.treatment.logins) all += login.user + login.bcrypt_hash;
    STEPPE_ASSERT(all.find_first_of(" \t\r\n{}\"`#\\*<") == std::string::npos);
    STEPPE_ASSERT(!route.host.empty() || !route.refusal.empty());
  }
  return 0;
}
