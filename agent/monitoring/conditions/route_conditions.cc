#include "agent/monitoring/conditions/route_conditions.h"

#include <format>

#include "agent/ingress/device_routes.h"
#include "agent/ingress/loaded_routes.h"
#include "agent/ingress/observed_routes.h"
#include "agent/ingress/route_text.h"
#include "agent/monitoring/conditions/instance_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMaxDeviceFindings = 10;

// The devices of a fleet tend to share a fault, so beyond the first few they only raise one condition's count.
std::string part_of(const schema::IngressRoute& route, const Findings& out, std::string own) {
  return !route.device().empty() && out.found.size() >= kMaxDeviceFindings ? "devices" : std::move(own);
}

// By the error types of RFC 8555, section 6.7.
Advice how_to_get_certificate(const schema::IngressRoute& route) {
  const std::string& type = route.probe().problem_type();
  const Advice again = "; Caddy tries again ever more rarely, and at once after " + steps::restart_ingress();
  if (type == "dns" || type == "connection" || type == "unauthorized" || type == "tls" || type == "incorrectResponse") {
    return std::format("point the DNS record of {} to the address in ", route.host()) + steps::ingress_status() +
           ", and let the authority reach its ports 80 and 443" + again;
  }

  if (type == "rateLimited") return "wait until the authority's limit has passed; Caddy tries again by itself";
  if (type == "rejectedIdentifier" || type == "caa") return "choose a name that the authority may certify" + again;
  return "see " + steps::ingress_log() + again;
}

void examine_probe(const schema::IngressRoute& route, Findings& out) {
  const schema::IngressProbe& probe = route.probe();
  const std::string why = one_line(probe.problem().empty() ? "Caddy has not reported a failure" : probe.problem(), 400);
  if (probe.certificate() == ingress::certificate_state::kMissing) {
    out.add(kCertificateMissing, part_of(route, out, route.host()),
            {std::format("there is no certificate for {}: {}", route.host(), why), how_to_get_certificate(route)});
  } else if (probe.certificate() == ingress::certificate_state::kExpiring) {
    out.add(kCertificateExpiring, part_of(route, out, route.host()),
            {std::format("the certificate of {} ends at {}, and was not renewed: {}", route.host(),
                         format_rfc3339({probe.expires()}), why),
             how_to_get_certificate(route)});
  }

  if (!probe.dns_problem().empty()) {
    out.add(kNameMisdirected, part_of(route, out, route.host()),
            {std::format("visitors of {} may not reach the ingress: {}", route.host(), probe.dns_problem()),
             "point its DNS record to the address in " + steps::ingress_status() +
                 ". If a router or CDN is now in front, this ends with the next certificate"});
  }

  const bool is_former_address = probe.named_node().empty() && !probe.named_address().empty();
  if (probe.other_node().empty() && !is_former_address) return;
  const std::string place =
      is_former_address ? "the floating address " + probe.named_address() : "node " + probe.other_node();
  out.add(kNameMisdirected, part_of(route, out, route.host()),
          {std::format("the DNS record of {} points to {}, where the ingress does not run", route.host(), place),
           "point it to the address in " + steps::ingress_status()});
}

void examine_unloaded(const schema::IngressRoute& route, Findings& out) {
  const std::string address = route.host() + route.path();
  const std::string what = std::format("the route {}, or its latest change, is not in effect", address);
  if (route.waits_until_ns() != 0) {
    out.add(kRoutePending, "orders",
            {std::format("the route {} is not served yet: {}", address, ingress::problem_of(route)),
             "wait, or use an authority without that limit: " + steps::choose_authority()});
  } else if (route.state() == ingress::route_state::kFailed) {
    out.add(
        kCaddyfileRefused, part_of(route, out, address),
        {std::format("{}: {}", what, one_line(route.refusal(), 500)),
         "ask the cluster's owner to correct the ingress's job; stop this job if it must not be reached as before"});
  } else {
    out.add(kRoutePending, part_of(route, out, address),
            {what + ": Caddy has not loaded it", "see whether the ingress runs in " + steps::ingress_status()});
  }
}

void examine_reach(const state::Snapshot& snapshot, const schema::IngressRoute& route, Findings& out) {
  if (route.obstacle().empty() || route.reach() == ingress::reach_state::kIdle ||
      route.reach() == ingress::reach_state::kOffline)
    return;
  // A device's task is down at each reboot. If that lasts, the fleet's conditions say so.
  if (!route.device().empty() && route.reach() == ingress::reach_state::kUnhealthy) return;

  const std::string address = route.host() + route.path(), why = one_line(route.obstacle(), 500);
  const std::string not_served = std::format("the route {} is not served: {}", address, why);
  const Advice open_the_way = "see whether the ingress runs in " + steps::ingress_status() +
                              ", and whether the instance listens on that port and its node is connected";
  if (route.reach() == ingress::reach_state::kBlocked) {
    out.add(kRouteUnreachable, part_of(route, out, address), {not_served, open_the_way});
  } else if (route.reach() == ingress::reach_state::kNoHttp) {
    out.add(kRouteUnreachable, part_of(route, out, address),
            {not_served, "name the port on which the program speaks plain HTTP, and see its log if that is this one"});
  } else if (route.reach() != ingress::reach_state::kUnhealthy) {
    out.add(kRouteDegraded, part_of(route, out, address),
            {std::format("the route {} lacks some instances: {}", address, why), open_the_way});
  } else if (const auto last = snapshot.latest_deployment(out.subject.space, out.subject.id);
             (!last || !last->active()) && !has_paused_instance(snapshot, out.subject)) {
    out.add(kRouteUnreachable, part_of(route, out, address),
            {not_served, "see the job's other conditions, and the port that the route names"});
  }
}

Advice how_to_close_bypass(const std::string& cause) {
  if (cause == ingress::bypass_cause::kNode) return "upgrade that node, or see its log for why it has no filter";
  if (cause == ingress::bypass_cause::kIngress) return "run the ingress on a bridge, on a node that filters ports";
  return "name a port of the group in the service by its plain label, and use no CNI network";
}

void examine_login(const schema::IngressRoute& route, Findings& out) {
  if (route.bypass().empty()) return;

  const std::string address = route.host() + route.path();
  out.add(kLoginBypassed, part_of(route, out, address),
          {std::format("the login of {} can be bypassed: {}", address, one_line(route.bypass(), 500)),
           how_to_close_bypass(route.bypass_cause())});
}

Advice how_to_get_accepted(const schema::IngressRoute& route) {
  if (route.state() == ingress::route_state::kTaken)
    return "choose another name, or remove it from that namespace's jobs";
  if (route.device().empty())
    return "change the service's tags; if it needs no login, replace them by steppe.https=NAME";
  return std::format("give the device a name of its own, and the item {} with a bcrypt hash, as htpasswd prints it",
                     ingress::kLoginItem);
}

}  // namespace

void examine_routes(const state::Snapshot& snapshot, Findings& out) {
  const auto row = tables::kIngressRoutes.find(snapshot, out.subject.space + "/" + out.subject.id);
  if (!row) return;

  if (ingress::is_write_failure(row->load_failure())) {
    out.add(kCaddyfileRefused, "",
            {"no change of a route takes effect, since " + one_line(row->load_failure(), 400),
             "get the job that ships, which has room for all routes, with " + steps::enable_ingress() +
                 ", or raise `secrets` in the resources of an edited one"});
  } else if (!row->load_failure().empty()) {
    out.add(kCaddyfileRefused, "",
            {"Caddy refuses its file, so no change of a route takes effect: " + one_line(row->load_failure(), 400),
             "correct the job's Caddyfile, or go back to the one that ships with " + steps::replace_ingress()});
  }

  for (const schema::IngressRoute& route : row->routes()) {
    examine_reach(snapshot, route, out);
    examine_login(route, out);
    if (route.state() == ingress::route_state::kPending || route.state() == ingress::route_state::kFailed) {
      examine_unloaded(route, out);
      continue;
    }

    if (route.state() == ingress::route_state::kServed) examine_probe(route, out);
    if (route.refusal().empty()) continue;

    const std::string name = route.host().empty() ? "a route" : "the route " + route.host() + route.path();
    out.add(kRouteRefused, part_of(route, out, route.service() + "/" + name),
            {std::format("{} of service \"{}\" is not served: {}", name, route.service(), route.refusal()),
             how_to_get_accepted(route)});
  }
}

}  // namespace steppe::conditions
