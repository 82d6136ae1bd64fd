#include "agent/ingress/shared_routes.h"

#include <algorithm>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

constexpr size_t kMaxSharingJobs = 10;

bool takes_visitors(const schema::IngressRoute& route) {
  return route.state() != route_state::kStopped && route.state() != route_state::kTaken &&
         route.state() != route_state::kRefused;
}

// By host and path. Only one namespace has a host.
AddressUsers jobs_by_address(std::span<const schema::IngressRoutes> rows) {
  AddressUsers jobs;
  for (const schema::IngressRoutes& row : rows) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (takes_visitors(route)) jobs[route.host() + lower(route.path())].insert(row.job_id());
    }
  }
  return jobs;
}

std::vector<std::string> other_jobs(const std::set<std::string>& jobs, const std::string& own) {
  std::vector<std::string> others;
  for (auto job = jobs.begin(); job != jobs.end() && others.size() < kMaxSharingJobs; ++job) {
    if (*job != own) others.push_back(*job);
  }
  return others;
}

std::set<std::string> addresses_but_for(const schema::Job& job, const std::set<std::string>& left_out) {
  std::set<std::string> addresses;
  const Declared declared = Declared::of(job);
  for (const Declared::Service& service : declared.services) {
    if (left_out.contains(service.name)) continue;
    for (const Route& route : service.routes) {
      if (route.refusal.empty()) addresses.insert(route.host + lower(route.path));
    }
  }
  return addresses;
}

}  // namespace

// A service that is scaled to 0 keeps its addresses, since no later scaling is asked about them.
std::set<std::string> addresses_in(const schema::IngressRoutes& row) {
  std::set<std::string> addresses;
  for (const schema::IngressRoute& route : row.routes()) {
    if (route.state() != route_state::kTaken && route.state() != route_state::kRefused)
      addresses.insert(route.host() + lower(route.path()));
  }
  return addresses;
}

std::set<std::string> addresses_in(const schema::Job& job) { return addresses_but_for(job, {}); }

std::set<std::string> unshared_addresses_in(const schema::Job& job) {
  std::set<std::string> sharing;
  const auto add_sharing = [&](const auto& owner) {
    for (const schema::Service& service : owner.services()) {
      if (std::ranges::contains(service.tags(), kShareTag)) sharing.insert(service.name());
    }
  };

  for (const schema::TaskGroup& group : job.task_groups()) {
    add_sharing(group);
    std::ranges::for_each(group.tasks(), add_sharing);
  }
  return addresses_but_for(job, sharing);
}

bool may_have_route_tags(std::string_view encoded_job) {
  const std::string text = lower(encoded_job);
  return text.contains(kHttpsTag) || text.contains("urlprefix-") || text.contains("traefik.");
}

void note_shared_routes(std::span<schema::IngressRoutes> rows) {
  const auto jobs = jobs_by_address(rows);
  for (schema::IngressRoutes& row : rows) {
    for (schema::IngressRoute& route : *row.mutable_routes()) {
      if (!takes_visitors(route)) continue;
      for (const std::string& other : other_jobs(jobs.at(route.host() + lower(route.path())), row.job_id()))
        route.add_shared_with(other);
    }
  }
}

}  // namespace steppe::ingress
