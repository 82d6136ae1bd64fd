#include "agent/server/ingress/mobility.h"

#include <algorithm>
#include <set>

#include "agent/ingress/ingress_job.h"
#include "agent/model/floating/floating_address.h"
#include "agent/schema/job.pb.h"
#include "agent/server/standby/standbys.h"

namespace steppe::ingress {
namespace {

// Each is a host, and the end of its certificate.
std::set<std::pair<std::string, int64_t>> seen_certificates(const Rows& rows) {
  std::set<std::pair<std::string, int64_t>> seen;
  for (const auto& [id, row] : rows) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.probe().certificate() == certificate_state::kValid) seen.emplace(route.host(), route.probe().expires());
    }
  }
  return seen;
}

}  // namespace

std::string floating_address_of_ingress(const state::Snapshot& snapshot) {
  const auto view = snapshot.job(kNamespace, kJob);
  const schema::Job job = view ? view->decode() : schema::Job();
  return job.task_groups().empty() ? "" : model::floating_address_of(job.task_groups(0));
}

void copy_new_certificates(const state::Snapshot& snapshot, const Rows& rows, const Rows& before,
                           server::ItemBatch& batch) {
  if (std::ranges::includes(seen_certificates(before), seen_certificates(rows))) return;

  for (schema::ItemWrite& write : server::request_copies(snapshot, kNamespace, kJob)) batch.add(std::move(write));
}

}  // namespace steppe::ingress
