#include "agent/ingress/shared_routes.h"

#include <algorithm>
#include <functional>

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

// Unlike Declared, this also reads the jobs whose children have the routes, and the tags of canaries.
void each_route(const schema::Job& job, const std::function<void(const schema::Service&, const Route&)>& visit) {
  const auto visit_services = [&](const auto& owner) {
    for (const schema::Service& service : owner.services()) {
      for (const auto* tags : {&service.tags(), &service.canary_tags()}) {
        for (const Route& route : routes_of({tags->begin(), tags->end()})) visit(service, route);
      }
    }
  };

  for (const schema::TaskGroup& group : job.task_groups()) {
    visit_services(group);
    std::ranges::for_each(group.tasks(), visit_services);
  }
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

std::set<std::string> addresses_in(const schema::Job& job) {
  std::set<std::string> addresses;
  each_route(job, [&](const schema::Service&, const Route& route) {
    if (route.refusal.empty()) addresses.insert(route.host + lower(route.path));
  });
  return addresses;
}

std::set<std::string> unshared_addresses_in(const schema::Job& job) {
  std::set<std::string> addresses;
  each_route(job, [&](const schema::Service& service, const Route& route) {
    if (route.refusal.empty() && !std::ranges::contains(service.tags(), kShareTag))
      addresses.insert(route.host + lower(route.path));
  });
  return addresses;
}

bool has_login(const schema::Job& job) {
  bool found = false;
  each_route(job,
             [&](const schema::Service&, const Route& route) { found = found || !route.treatment.logins.empty(); });
  return found;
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
