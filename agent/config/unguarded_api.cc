#include "agent/config/unguarded_api.h"

namespace steppe::config {

bool is_api_unguarded_by_omission(const std::vector<File>& files, const AgentConfig& config) {
  if (config.acl.enabled || config.cluster.enabled || (config.tls.http && config.tls.verify_https_client)) return false;

  // A key that the files leave out keeps its value.
  AgentConfig written;
  written.bind_addr.clear();
  written.acl.enabled = true;
  if (!load(files, &written, nullptr).ok()) return true;
  return written.bind_addr.empty() && written.addresses.http.empty() && written.advertise.http.empty() &&
         written.acl.enabled;
}

}  // namespace steppe::config
