#include "agent/client/alloc/disconnect.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

Duration stop_when_alone_after(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group == nullptr ? Duration::zero()
                          : Duration(std::max<int64_t>(0, group->disconnect().stop_on_client_after()));
}

Duration patience_alone(Duration stop_after, Duration ttl, Duration held) { return std::max(stop_after, ttl + held); }

}  // namespace steppe::client
