#include "agent/server/events/read_rights.h"

namespace steppe::server {

using endpoint::Capability;

bool may_read_jobs(const endpoint::Call& call, std::string_view space) {
  return call.identity().allows(Capability::kReadJob, space);
}

bool may_ask_for(const endpoint::Call& call, Readable kind) {
  const endpoint::Identity& who = call.identity();
  const bool everywhere = call.space() == "*";
  switch (kind) {
    case Readable::kJobs:
      return everywhere ? who.allows_somewhere(Capability::kReadJob) : may_read_jobs(call, call.space());
    case Readable::kNodes: return who.allows(Capability::kNodeRead, {});
    case Readable::kNodePools: return who.allows(Capability::kNodePoolRead, {});
    case Readable::kNamespaced:
      return !who.accessor().empty() || who.workload() != nullptr || who.sees_namespace(call.space());
    case Readable::kAnything:
      return may_ask_for(call, Readable::kJobs) || may_ask_for(call, Readable::kNodes) ||
             may_ask_for(call, Readable::kNodePools);
  }
  return false;
}

}  // namespace steppe::server
