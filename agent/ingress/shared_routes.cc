#include "agent/ingress/shared_routes.h"

#include <format>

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
std::map<std::string, std::set<std::string>> jobs_by_address(std::span<const schema::IngressRoutes> rows) {
  std::map<std::string, std::set<std::string>> jobs;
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

}  // namespace

std::vector<std::string> sharing_warnings(const schema::Job& job, std::span<const schema::IngressRoutes> rows) {
  if (rows.empty() || job.stop()) return {};

  auto jobs = jobs_by_address(rows);
  const Declared declared = Declared::of(job);
  std::vector<std::string> warnings;
  for (const Declared::Service& service : declared.services) {
    for (const Route& route : service.routes) {
      const auto users = jobs.extract(route.host + lower(route.path));
      if (!users || !route.refusal.empty() || users.mapped().contains(job.id())) continue;

      warnings.push_back(std::format("https://{}{} is in use by the job {}, so {} gets a share of its visitors",
                                     route.host, route.path,
                                     join(other_jobs(users.mapped(), job.id()), " and the job "), job.id()));
    }
  }
  return warnings;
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
