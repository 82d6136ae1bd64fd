#include "agent/model/groups/name_servers.h"

#include "agent/schema/job.pb.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::model {

std::vector<std::string> upstream_name_servers(const schema::TaskGroup& group) {
  constexpr size_t kMaxServers = 8;
  std::vector<std::string> servers;
  for (const schema::Task& task : group.tasks()) {
    const auto listed = task.config().find("dns_servers");
    if (listed == task.config().end()) continue;

    const auto& items = listed->second.list().items();
    for (int i = 1; i < items.size() && items[0].text() == kDockerNameServer && servers.size() < kMaxServers; ++i) {
      if (const auto address = kernel::IpAddress::parse(items[i].text()); address.ok())
        servers.push_back(address->text());
    }
  }
  return servers;
}

}  // namespace steppe::model
