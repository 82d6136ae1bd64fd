// Hetzner Cloud's list of servers, API v1.
#include "agent/cluster/discover/cloud/search.h"

namespace steppe::discover {
namespace {

std::string hetzner_address(const Document& server, std::string_view type) {
  if (type == "private_v4") return server.first("private_net/ip");
  const std::string family = type == "public_v4" ? "public_net/ipv4" : "public_net/ipv6";
  if (server.has(family + "/blocked", "true")) return "";
  const std::string ip = server.first(family + "/ip");
  // A server has a whole IPv6 network, and is set up with its first address.
  return ip.ends_with("::/64") ? ip.substr(0, ip.size() - 3) + "1" : ip;
}

}  // namespace

Result<> search_hetzner(Search& search) {
  const std::string token = search.setting("api_token", {"HCLOUD_TOKEN"});
  const std::string location = search.setting("location", {"HCLOUD_LOCATION"});
  if (token.empty()) return Error(Code::kDenied, "expected api_token=, or HCLOUD_TOKEN in the environment");
  WebRequest request{.origin = "https://api.hetzner.cloud", .headers = {{"Authorization", "Bearer " + token}}};
  for (std::string number = "1"; !number.empty();) {
    request.target = "/v1/servers?" + encoded({{"label_selector", search.provider.get("label_selector")},
                                               {"status", "running"},
                                               {"per_page", "50"},
                                               {"page", number}});
    STEPPE_TRY(const Document page, search.document(request));
    for (const Document* server : page.all("servers")) {
      if (location.empty() || server->has("location/name", location) ||
          server->has("datacenter/location/name", location))
        search.add(hetzner_address(*server, search.provider.get("address_type", "private_v4")));
    }
    number = page.first("meta/pagination/next_page");
  }
  return {};
}

}  // namespace steppe::discover
