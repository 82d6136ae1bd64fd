#include "agent/endpoint/method.h"

#include <array>

#include "agent/schema/acl.pb.h"
#include "agent/schema/addresses.pb.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/compose.pb.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/connect.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/content.pb.h"
#include "agent/schema/fleets.pb.h"
#include "agent/schema/folders.pb.h"
#include "agent/schema/gossip.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/hosts.pb.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/schema/logs.pb.h"
#include "agent/schema/machine.pb.h"
#include "agent/schema/netboot.pb.h"
#include "agent/schema/changes.pb.h"
#include "agent/schema/channel.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/overview.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/schema/profile.pb.h"
#include "agent/schema/readings.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/schema/rights.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/schedules.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/sessions.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/schema/volumes.pb.h"
#include "init/base/assert.h"

namespace steppe::endpoint {
namespace {

namespace limits {
constexpr Limits kSmall = Limits::small();
constexpr Limits kJob = Limits::job();
constexpr Limits kBulk = Limits::bulk();
constexpr Limits kScarce = Limits::scarce();
constexpr Limits kScarceJob = Limits::scarce_job();
constexpr Limits kUpload = Limits::upload();
}  // namespace limits

using enum Capability;

constexpr std::array<Row, static_cast<size_t>(Method::kCount)> kRows = {{
#define STEPPE_ENDPOINT_ROW(e, name, kind, place, Request, Reply, source, certificate, limit, ...) \
  Row{Method::k##e, name, Kind::kind, Place::place, NamespaceSource::source, CertificateRole::certificate, limits::limit, CapabilitySet{__VA_ARGS__}},
    STEPPE_ENDPOINT_METHODS(STEPPE_ENDPOINT_ROW)
#undef STEPPE_ENDPOINT_ROW
}};

// A namespace to ask in and capabilities that hold in one belong together.
constexpr bool consistent(const Row& row) {
  // A right on nodes or one in a namespace admits to named volumes. The handlers ask data_lacks() about each volume.
  if (row.method == Method::kContainersVolumes || row.method == Method::kContainersRemoveVolume) return true;

  for (unsigned i = 0; i < static_cast<unsigned>(Capability::kCount); ++i) {
    const auto capability = static_cast<Capability>(i);
    if (row.any_of.has(capability) && namespaced(capability) != (row.source != NamespaceSource::kNone)) return false;
  }
  return true;
}
static_assert([] {
  for (const Row& row : kRows) {
    if (!consistent(row)) return false;
  }
  return true;
}());

template <class T>
std::unique_ptr<Message> make() {
  return std::make_unique<T>();
}
using Make = std::unique_ptr<Message> (*)();

constexpr Make kRequests[] = {
#define STEPPE_ENDPOINT_REQUEST(e, name, kind, place, Request, ...) make<schema::Request>,
    STEPPE_ENDPOINT_METHODS(STEPPE_ENDPOINT_REQUEST)
#undef STEPPE_ENDPOINT_REQUEST
};
constexpr Make kReplies[] = {
#define STEPPE_ENDPOINT_REPLY(e, name, kind, place, Request, Reply, ...) make<schema::Reply>,
    STEPPE_ENDPOINT_METHODS(STEPPE_ENDPOINT_REPLY)
#undef STEPPE_ENDPOINT_REPLY
};

size_t place(Method method) {
  STEPPE_ASSERT(method < Method::kCount);
  return static_cast<size_t>(method);
}

}  // namespace

const Row& row(Method method) { return kRows[place(method)]; }
std::span<const Row> rows() { return kRows; }

const Row* find_row(std::string_view name) {
  for (const Row& row : kRows) {
    if (row.name == name) return &row;
  }
  return nullptr;
}

std::unique_ptr<Message> new_request(Method method) { return kRequests[place(method)](); }
std::unique_ptr<Message> new_reply(Method method) { return kReplies[place(method)](); }

}  // namespace steppe::endpoint
