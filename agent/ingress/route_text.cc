#include "agent/ingress/route_text.h"

#include <format>

#include "agent/ingress/route_table.h"
#include "init/base/clock.h"
#include "init/base/text.h"

namespace steppe::ingress {

std::string url_of(const schema::IngressStatusReply& status, const schema::IngressRoute& route) {
  if (route.host().empty()) return "";
  const bool is_usual = status.https_port() == 443 || status.https_port() == 0;
  return std::format("https://{}{}{}", route.host(), is_usual ? "" : std::format(":{}", status.https_port()),
                     route.path());
}

std::string state_text(const schema::IngressRoute& route) {
  return route.state() == route_state::kServed && route.relayed() ? "served (relayed)" : route.state();
}

std::string problem_of(const schema::IngressRoute& route) {
  const schema::IngressProbe& probe = route.probe();
  if (route.state() == route_state::kPending && route.refusal().empty()) return "Caddy has not loaded it yet";
  if (route.waits_until_ns() != 0)
    return std::format("{}, until about {:.10}", route.refusal(), format_rfc3339({route.waits_until_ns()}));
  if (route.state() != route_state::kServed) return route.refusal();

  std::vector<std::string> out;
  if (!route.obstacle().empty()) out.push_back(route.obstacle());
  if (!route.bypass().empty()) out.push_back("its login can be bypassed: " + route.bypass());
  for (const std::string& other : route.shared_with())
    out.push_back(std::format("the job {} shares its visitors", other));
  if (!probe.other_node().empty()) out.push_back("its DNS record points to node " + probe.other_node());
  if (!probe.dns_problem().empty()) out.push_back(probe.dns_problem());
  if (!probe.problem().empty()) out.push_back("no new certificate: " + probe.problem());
  else if (probe.certificate().empty()) out.emplace_back("its certificate has not been seen yet");
  else if (probe.certificate() != certificate_state::kValid) out.emplace_back("no new certificate yet");
  return join(out, "; ");
}

}  // namespace steppe::ingress
