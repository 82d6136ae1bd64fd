// DigitalOcean's list of droplets, API v2.
#include "agent/cluster/discover/cloud/search.h"

namespace steppe::discover {

Result<> search_digitalocean(Search& search) {
  const std::string token = search.setting("api_token", {"DIGITALOCEAN_TOKEN"}), region = search.provider.get("region");
  if (token.empty()) return Error(Code::kDenied, "expected api_token=, or DIGITALOCEAN_TOKEN in the environment");
  WebRequest request{.origin = "https://api.digitalocean.com", .headers = {{"Authorization", "Bearer " + token}}};
  for (int number = 1;; ++number) {
    request.target =
        "/v2/droplets?" +
        encoded({{"tag_name", search.provider.get("tag_name")}, {"per_page", "200"}, {"page", std::to_string(number)}});
    STEPPE_TRY(const Document page, search.document(request));
    for (const Document* droplet : page.all("droplets")) {
      if (!region.empty() && !droplet->has("region/slug", region)) continue;
      for (const Document* network : droplet->all("networks/v4")) {
        if (network->has("type", "private")) search.add(network->first("ip_address"));
      }
    }
    if (page.first("links/pages/next").empty()) return {};
  }
}

}  // namespace steppe::discover
