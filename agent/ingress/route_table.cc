#include "agent/ingress/route_table.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/schema/job.pb.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/json/writer.h"
#include "init/upgrade/sha256.h"

namespace steppe::ingress {
namespace {

constexpr size_t kMaxRoutesOfJob = 100, kMaxRoutes = 2000;
// The sites pass through one entry of the log, and the node's store for a start without servers.
constexpr size_t kMaxRouteBytes = 3 << 20;
constexpr std::string_view kOverLimit = "a job can have ";
constexpr std::string_view kNotEnabled = "its service lacks traefik.enable=true";

// One job's wish for one route, by its text or by one of its instances.
struct Ask {
  const AskingJob* job = nullptr;
  std::string service;
  Route route;
  const Instance* instance = nullptr;
  bool has_canary_tags = false;
  bool is_remembered = false;  // from the row of a job whose tags cannot be read now
  bool keeps_socket = false;
};

// The leader can fill in a node's name only where it is part of the host.
bool has_label_only_in_hosts(const std::vector<Route>& routes) {
  const auto has_label = [](const std::string& text) { return text.contains(kDeviceLabel); };
  return std::ranges::none_of(routes, [&](const Route& route) {
    return has_label(route.path) || has_label(route.refusal) ||
           std::ranges::any_of(route.treatment.strips | std::views::join, has_label) ||
           std::ranges::any_of(route.treatment.logins, has_label, &Login::user);
  });
}

void add_declared(const schema::TaskGroup& group, const schema::Service& service, Declared& out) {
  std::vector<std::string> tags;
  std::ranges::copy_if(service.tags(), std::back_inserter(tags), is_route_tag);
  if (tags.empty() && std::ranges::none_of(service.canary_tags(), is_route_tag)) return;

  std::vector<Route> routes = routes_of(tags);
  if ((!tags.empty() && service.name().contains("${")) || std::ranges::any_of(tags, has_other_variables) ||
      !has_label_only_in_hosts(routes)) {
    out.has_variables = true;
    routes.clear();
  }

  Declared::Service& declared = out.services.emplace_back(service.name());
  declared.has_canary_tags = !service.canary_tags().empty();
  declared.has_count_zero = group.count() == 0;
  declared.group = group.name();
  for (Route& route : routes)
    (route.is_pattern() ? declared.device_patterns : declared.routes).push_back(std::move(route));
}

// Lets the job keep the names of those services for which `asks` has none.
void remember(const AskingJob& job, const Rows& before, std::vector<Ask>& asks) {
  const auto row = before.find(job.space + "/" + job.id);
  if (row == before.end()) return;

  std::set<std::string> known;
  for (const Ask& ask : asks) {
    if (!ask.route.host.empty()) known.insert(ask.service);
  }
  for (const schema::IngressRoute& old : row->second.routes()) {
    if (old.state() == route_state::kTaken || old.refusal() == kNotEnabled) continue;
    if (old.host().empty() || known.contains(old.service())) continue;

    const Route route{.host = old.host(), .path = old.path(), .device = old.device()};
    asks.push_back({.job = &job, .service = old.service(), .route = route, .is_remembered = true});
  }
}

// Many owners run Traefik with exposedByDefault=false, and leave the rules of services that they have taken off it. A
// route that the ingress has accepted stays without traefik.enable=true.
void refuse_unless_enabled(const AskingJob& job, const Rows& before, std::vector<Ask>& asks) {
  const auto row = before.find(job.space + "/" + job.id);
  const auto is_barred = [&](const Ask& ask) {
    const auto has_accepted = [&](const schema::IngressRoute& old) {
      return old.host() == ask.route.host && old.path() == ask.route.path && old.state() != route_state::kRefused &&
             old.state() != route_state::kTaken;
    };
    return !ask.route.is_enabled && (row == before.end() || std::ranges::none_of(row->second.routes(), has_accepted));
  };

  // The state "stopped" would count as accepted.
  if (job.is_stopped) std::erase_if(asks, is_barred);
  for (Ask& ask : asks) {
    if (!is_barred(ask)) continue;

    ask.route.refusal = kNotEnabled;
    if (!ask.route.treatment.logins.empty()) ask.route.closes = std::max(ask.route.closes, Closes::kPath);
  }
}

void refuse_without_login(Route& route) {
  if (!route.needs_login || !route.treatment.logins.empty() || !route.refusal.empty()) return;

  route.refusal = std::format("its option login needs {} in its name, and no other variable", kNodeNameVariable);
  route.closes = Closes::kPath;
}

std::vector<Ask> asks_of(const AskingJob& job, const Rows& before) {
  const bool has_canary_tags = std::ranges::any_of(job.declared.services, &Declared::Service::has_canary_tags);
  std::vector<Ask> out;
  for (const Declared::Service& service : job.declared.services) {
    for (const Route& route : service.routes) out.push_back({&job, service.name, route, nullptr, has_canary_tags});
  }
  for (const DeviceRoute& one : job.device_routes)
    out.push_back({.job = &job, .service = one.service, .route = one.route, .keeps_socket = one.keeps_socket});
  for (const Instance& instance : job.instances) {
    for (const Route& route : instance.routes)
      out.push_back({&job, instance.service, route, &instance, has_canary_tags});
  }

  refuse_unless_enabled(job, before, out);
  for (Ask& ask : out) refuse_without_login(ask.route);
  if (job.declared.has_variables || (job.is_stopped && job.declared.has_device_patterns())) remember(job, before, out);
  return out;
}

bool is_idle(const Ask& ask) { return ask.job->is_stopped || ask.is_remembered; }

// Returns the namespace of each host. `asks` has the oldest job first.
std::map<std::string, std::string> holders_of(const std::vector<Ask>& asks, const Rows& before) {
  std::set<std::pair<std::string, std::string>> held;
  for (const auto& [id, row] : before) {
    for (const schema::IngressRoute& route : row.routes()) {
      if (route.state() != route_state::kTaken) held.emplace(route.host(), row.namespace_());
    }
  }

  std::map<std::string, std::string> out;
  for (const Ask& ask : asks) {
    if (held.contains({ask.route.host, ask.job->space})) out.emplace(ask.route.host, ask.job->space);
  }
  for (const Ask& ask : asks) {
    if (!is_idle(ask)) out.emplace(ask.route.host, ask.job->space);
  }
  out.erase("");
  return out;
}

std::string upstream_of_socket(const Ask& ask) {
  return "unix//secrets/" + socket_name(*ask.job, ask.service, ask.route, ask.instance);
}

// All that one namespace asks for at one host and path.
struct Target {
  std::vector<const Ask*> asks;

  bool is_closed() const {
    return std::ranges::any_of(asks, [](const Ask* ask) { return ask->route.closes != Closes::kNothing; });
  }

  bool is_public() const {
    return std::ranges::any_of(asks, [](const Ask* ask) { return ask->route.is_public; });
  }

  bool is_device() const {
    return std::ranges::any_of(asks, [](const Ask* ask) { return !ask->route.device.empty(); });
  }

  // While an update adds a login, instances with and without it are asked for. The job's text comes first.
  const Treatment& treatment() const {
    const auto rank = [](const Ask* ask) {
      return std::pair(ask->route.treatment.logins.empty(), ask->instance != nullptr);
    };
    return std::ranges::min(asks, {}, rank)->route.treatment;
  }

  // The node's DNS follows instances without a reload of the proxy, which would end WebSockets. It serves only if the
  // name stands for just the instances that ask for this route.
  std::string lookup(const InstanceCounts& counts) const {
    const std::string name = lookup_name(asks[0]->job->space, asks[0]->service);
    std::set<const Instance*> instances;
    for (const Ask* ask : asks) {
      if (ask->has_canary_tags || ask->route.port != 0 || lookup_name(ask->job->space, ask->service) != name) return "";
      if (!ask->route.device.empty() || (ask->instance != nullptr && ask->instance->way != Way::kCaddy)) return "";
      if (ask->instance != nullptr) instances.insert(ask->instance);
    }

    const auto count = counts.find(name);
    const bool is_plain = name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.") == std::string::npos &&
                          !asks[0]->service.contains('.') && asks[0]->job->space.size() <= 63;
    return is_plain && instances.size() == (count == counts.end() ? 0 : count->second) ? name : "";
  }

  std::set<std::string> upstreams() const {
    std::set<std::string> out;
    for (const Ask* ask : asks) {
      if (ask->keeps_socket) out.insert(upstream_of_socket(*ask));
      if (ask->instance == nullptr || !ask->instance->is_healthy || out.size() >= kMaxUpstreams) continue;

      const std::string address = lower(ask->instance->address_of(ask->route));
      const bool is_plain =
          address.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-.:[]") == std::string::npos &&
          ask->instance->address.find_first_of("[]") == std::string::npos;
      if (ask->instance->way != Way::kCaddy) out.insert(upstream_of_socket(*ask));
      else if (is_plain && ask->instance->port_of(ask->route) != 0 && !ask->instance->address.empty())
        out.insert(address);
    }
    return out;
  }
};

template <class Texts>
void write_texts(json::Writer& out, std::string_view key, const Texts& texts) {
  out.key(key);
  out.begin_array();
  for (const std::string& text : texts) out.text(text);
  out.end_array();
}

// Caddy cuts a prefix as it is written, and would leave a path without its first slash. So each step is also given as a
// regular expression, whose match is replaced by a slash. A job that release 0.2.0 stored reads only the prefixes.
void write_strips(json::Writer& out, const Treatment& treatment) {
  std::vector<std::string> prefixes, patterns;
  for (const std::vector<std::string>& step : treatment.strips) {
    std::string pattern;
    for (std::string prefix : step) {
      if (prefix.ends_with('/')) prefix.pop_back();
      if (prefix.empty()) break;

      prefixes.push_back(prefix);
      if (!pattern.empty()) pattern += '|';
      for (const char c : prefix) pattern += c == '.' ? std::string("[.]") : std::string(1, c);
    }
    // Only whole segments, or /appadmin would get past the login of /app/admin.
    patterns.push_back(std::format("(?i)^({})(/|$)", pattern));
  }

  write_texts(out, "StripPrefixes", prefixes);
  if (!patterns.empty()) write_texts(out, "StripPatterns", patterns);
}

void write_target(json::Writer& out, const std::string& path, const Target& target, const InstanceCounts& counts) {
  const bool is_closed = target.is_closed();
  const Treatment treatment = is_closed ? Treatment() : target.treatment();
  const std::string lookup = is_closed ? "" : target.lookup(counts);

  out.begin_object();
  out.key("Path");
  out.text(path);
  out.key("Closed");
  out.boolean(is_closed);
  out.key("Compress");
  out.boolean(treatment.compress);
  out.key("Lookup");
  out.text(lookup);
  write_texts(out, "Upstreams", is_closed || !lookup.empty() ? std::set<std::string>() : target.upstreams());
  write_strips(out, treatment);
  if (target.is_public()) {
    out.key("Public");
    out.boolean(true);
  }

  out.key("Logins");
  out.begin_array();
  for (const Login& login : treatment.logins) {
    out.begin_object();
    out.key("User");
    out.text(login.user);
    out.key("Hash");
    out.text(login.bcrypt_hash);
    out.end_object();
  }
  out.end_array();
  out.end_object();
}

std::string digest_of_target(const Target& target, const InstanceCounts& counts) {
  std::string text;
  json::Writer out(&text);
  write_target(out, "", target, counts);
  return std::format("{:08x}", crc32c(as_bytes(text)));
}

// A stored or edited template may begin a line with the bare host. Caddy's directives have no dot and are in lower case,
// and it takes a host in any.
std::string unlike_a_directive(std::string host) {
  if (!host.empty() && !host.contains('.')) host[0] = static_cast<char>(std::toupper(host[0]));
  return host;
}

// By path in lower case, as Caddy compares them. In this order a path comes before its own prefixes.
using Site = std::map<std::string, Target, std::greater<>>;

std::string sites_json(const std::map<std::string, Site>& sites, const InstanceCounts& counts,
                       const std::set<std::string>& withheld) {
  std::string text;
  json::Writer out(&text);
  out.begin_array();
  for (const auto& [host, site] : sites) {
    if (withheld.contains(host)) continue;
    // A name with nothing to serve needs no certificate.
    if (std::ranges::all_of(site, [](const auto& entry) { return entry.second.is_closed(); })) continue;

    out.begin_object();
    out.key("Host");
    out.text(unlike_a_directive(host));
    out.key("Private");
    out.boolean(is_private_name(host));
    if (!host.contains('.')) {
      out.key("Dotless");
      out.boolean(true);
    }
    if (std::ranges::any_of(site | std::views::values, &Target::is_device)) {
      out.key("Device");
      out.boolean(true);
    }
    out.key("Routes");
    out.begin_array();
    for (const auto& [path, target] : site) write_target(out, path, target, counts);
    out.end_array();
    out.end_object();
  }
  out.end_array();
  return text;
}

struct RowsInMaking {
  Rows rows;
  std::set<std::tuple<const AskingJob*, std::string, std::string, std::string, std::string>> listed;
};

// Returns null if the row has the route already.
schema::IngressRoute* add_to_row(const Ask& ask, std::string_view state, const std::string& refusal,
                                 RowsInMaking& all) {
  if (!all.listed.emplace(ask.job, ask.route.host, ask.route.path, ask.service, refusal).second) return nullptr;

  schema::IngressRoutes& row = all.rows[ask.job->space + "/" + ask.job->id];
  row.set_namespace_(ask.job->space);
  row.set_job_id(ask.job->id);
  row.set_job_modify_index(ask.job->job_modify_index);

  schema::IngressRoute& route = *row.add_routes();
  route.set_host(ask.route.host);
  route.set_path(ask.route.path);
  route.set_service(ask.service);
  route.set_state(std::string(state));
  route.set_refusal(refusal);
  route.set_device(ask.route.device);
  return &route;
}

// No less than a route takes in the sites, or its instances in the rows.
size_t bytes_of(const Ask& ask, size_t instances) {
  constexpr size_t kRoute = 220, kLogin = 24, kInstance = 160;
  size_t bytes = kRoute + ask.route.host.size() + ask.route.path.size() + ask.job->space.size() + ask.service.size();
  for (const Login& login : ask.route.treatment.logins) bytes += kLogin + login.user.size() + login.bcrypt_hash.size();
  for (const std::string& prefix : ask.route.treatment.strips | std::views::join) bytes += 4 * prefix.size() + 24;
  return bytes + kInstance * std::min(instances, kMaxUpstreams);
}

struct Usage {
  size_t routes = 0, bytes = 0;
};

// The routes of devices count as their patterns.
Usage usage_of(const AskingJob& job, const std::vector<Ask>& asks) {
  struct Distinct {
    const Ask* largest = nullptr;
    size_t instances = 0;
  };
  std::map<std::tuple<std::string_view, std::string_view, std::string_view, std::string_view>, Distinct> all;
  for (const Ask& ask : asks) {
    Distinct& one = all[{ask.route.host, ask.route.path, ask.service, ask.route.refusal}];
    if (one.largest == nullptr || bytes_of(ask, 0) > bytes_of(*one.largest, 0)) one.largest = &ask;
    if (ask.instance != nullptr) ++one.instances;
  }

  Usage usage;
  for (const Declared::Service& service : job.declared.services) usage.routes += service.device_patterns.size();
  for (const Distinct& one : all | std::views::values) {
    if (one.largest->route.device.empty()) ++usage.routes;
    usage.bytes += bytes_of(*one.largest, one.instances);
  }
  return usage;
}

// Leaving out only some routes of a job could leave out its login.
void apply_limits(const AskingJob& job, const Rows& before, std::vector<Ask>& asks, Usage& total) {
  const Usage own = usage_of(job, asks);
  if (own.routes <= kMaxRoutesOfJob && total.routes + own.routes <= kMaxRoutes &&
      total.bytes + own.bytes <= kMaxRouteBytes) {
    total = {total.routes + own.routes, total.bytes + own.bytes};
    return;
  }

  const std::string refusal =
      std::format("{}{} routes, and all jobs together {}, of {} MiB with their logins and instances", kOverLimit,
                  kMaxRoutesOfJob, kMaxRoutes, kMaxRouteBytes >> 20);
  asks = {{.job = &job, .service = asks[0].service, .route = {.refusal = refusal}}};
  remember(job, before, asks);
}

// What is served stays so: a job that is new, has changed or was refused gets only the room that is left.
std::vector<Ask> asks_within_limits(const std::vector<AskingJob>& jobs, const Rows& before) {
  const auto rank = [&](const AskingJob& job) {
    const auto row = before.find(job.space + "/" + job.id);
    const auto is_over = [](const schema::IngressRoute& route) { return route.refusal().starts_with(kOverLimit); };
    if (row == before.end() || std::ranges::any_of(row->second.routes(), is_over)) return 2;
    return row->second.job_modify_index() == job.job_modify_index ? 0 : 1;
  };

  std::vector<std::vector<Ask>> by_job(jobs.size());
  Usage total;
  for (const int turn : {0, 1, 2}) {
    for (auto&& [job, asks] : std::views::zip(jobs, by_job)) {
      if (rank(job) != turn) continue;
      asks = asks_of(job, before);
      if (!asks.empty()) apply_limits(job, before, asks, total);
    }
  }
  return by_job | std::views::join | std::views::as_rvalue | std::ranges::to<std::vector>();
}

}  // namespace

Declared Declared::of(const schema::Job& job) {
  Declared out;
  if (job.has_periodic() || (job.has_parameterized_job() && !job.dispatched())) return out;

  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Service& service : group.services()) add_declared(group, service, out);
    for (const schema::Task& task : group.tasks()) {
      for (const schema::Service& service : task.services()) add_declared(group, service, out);
    }
  }
  return out;
}

bool Declared::has_device_patterns() const {
  return std::ranges::any_of(services, [](const Service& service) { return !service.device_patterns.empty(); });
}

std::string Instance::address_of(const Route& route) const {
  return address.contains(':') ? std::format("[{}]:{}", address, port_of(route))
                               : std::format("{}:{}", address, port_of(route));
}

std::string target_key(std::string_view alloc_id, int64_t port) { return std::format("{}:{}", alloc_id, port); }

// A collision would lead one route to another's instance, so the digest is a cryptographic one.
std::string socket_name(const AskingJob& job, std::string_view service, const Route& route, const Instance* instance) {
  const std::string target = route.device.empty() ? target_key(instance->alloc_id, instance->port_of(route))
                                                  : std::format("{} {} {} {} {}/{}", route.device_id, route.port,
                                                                job.space, service.size(), service, job.id);
  return "relay-" + hex(upgrade::sha256(as_bytes(target))).substr(0, 32);
}

std::string lookup_name(std::string_view space, std::string_view service) {
  return lower(std::format("{}.service.{}.ns.consul.", service, space));
}

RouteTable make_route_table(std::vector<AskingJob> jobs, const InstanceCounts& counts, const Rows& before,
                            const std::set<std::string>& withheld) {
  std::ranges::stable_sort(jobs, {}, &AskingJob::create_index);
  const std::vector<Ask> asks = asks_within_limits(jobs, before);
  const std::map<std::string, std::string> holders = holders_of(asks, before);
  const auto holder_of = [&](const Ask& ask) {
    const auto found = holders.find(ask.route.host);
    return found == holders.end() ? std::string() : found->second;
  };

  std::map<std::string, Site> sites;
  std::set<std::string> closed_hosts;
  for (const Ask& ask : asks) {
    if (is_idle(ask) || holder_of(ask) != ask.job->space) continue;
    if (ask.route.closes == Closes::kHost) closed_hosts.insert(ask.route.host);
    if (ask.route.refusal.empty() || ask.route.closes == Closes::kPath)
      sites[ask.route.host][lower(ask.route.path)].asks.push_back(&ask);
  }
  for (const std::string& host : closed_hosts) sites.erase(host);

  RouteTable out{.sites = sites_json(sites, counts, withheld)};
  out.has_private_names = std::ranges::any_of(sites, [](const auto& entry) { return is_private_name(entry.first); });
  RowsInMaking made;
  for (const Ask& ask : asks) {
    const std::string holder = holder_of(ask);
    if (is_idle(ask)) {
      if (holder == ask.job->space) add_to_row(ask, route_state::kStopped, "", made);
    } else if (!holder.empty() && holder != ask.job->space) {
      add_to_row(ask, route_state::kTaken, std::format("the namespace {} has that name", holder), made);
    } else if (!ask.route.refusal.empty()) {
      add_to_row(ask, route_state::kRefused, ask.route.refusal, made);
    } else if (closed_hosts.contains(ask.route.host) || sites[ask.route.host][lower(ask.route.path)].is_closed()) {
      add_to_row(ask, route_state::kRefused, "a refused route of that name may be its login", made);
    } else if (schema::IngressRoute* route = add_to_row(ask, route_state::kServed, "", made)) {
      route->set_digest(digest_of_target(sites[ask.route.host][lower(ask.route.path)], counts));
    }
  }
  out.rows = std::move(made.rows);
  return out;
}

}  // namespace steppe::ingress
