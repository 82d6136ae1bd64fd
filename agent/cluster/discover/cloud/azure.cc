// Resource Manager's lists of network interfaces: of a subscription, or of a scale set in uniform mode.
#include "agent/cluster/discover/cloud/search.h"
#include "init/base/text.h"

namespace steppe::discover {
namespace {

constexpr const char* kResourceManager = "https://management.azure.com";

WebRequest azure_metadata(const std::string& path) {
  return {.origin = kMetadata, .target = "/metadata/" + path, .headers = {{"Metadata", "true"}}};
}

Result<http::Headers> azure_bearer(Search& search) {
  const std::string tenant = search.setting("tenant_id", {"ARM_TENANT_ID", "AZURE_TENANT_ID"});
  const std::string client = search.setting("client_id", {"ARM_CLIENT_ID", "AZURE_CLIENT_ID"});
  const std::string secret = search.setting("secret_access_key", {"ARM_CLIENT_SECRET", "AZURE_CLIENT_SECRET"});
  const std::string resource = std::string(kResourceManager) + "/";
  if (secret.empty()) {
    const std::string query = encoded({{"api-version", "2018-02-01"}, {"resource", resource}, {"client_id", client}});
    return search.bearer(azure_metadata("identity/oauth2/token?" + query))
        .wrap("without secret_access_key= the machine needs a managed identity");
  }
  if (tenant.empty() || client.empty())
    return Error(Code::kDenied, "secret_access_key= needs tenant_id= and client_id=");
  return search.bearer(form_post("https://login.microsoftonline.com",
                                 "/" + http::percent_encode(tenant) + "/oauth2/v2.0/token",
                                 {{"grant_type", "client_credentials"},
                                  {"client_id", client},
                                  {"client_secret", secret},
                                  {"scope", resource + ".default"}}));
}

// The token goes to no other host than the one it is for.
Result<std::string> target_of_link(std::string_view link) {
  if (link.empty()) return std::string();
  for (const char* port : {"/", ":443/"}) {
    const std::string start = std::string(kResourceManager) + port;
    if (link.starts_with(start)) return std::string(link.substr(start.size() - 1));
  }
  return Error(Code::kInvalid, std::string(kResourceManager) + " names another host for its next page");
}

}  // namespace

Result<> search_azure(Search& search) {
  const Provider& provider = search.provider;
  std::string subscription = search.setting("subscription_id", {"ARM_SUBSCRIPTION_ID", "AZURE_SUBSCRIPTION_ID"});
  if (subscription.empty()) {
    const WebRequest own = azure_metadata("instance/compute/subscriptionId?api-version=2021-02-01&format=text");
    STEPPE_TRY(subscription, search.text(own).wrap("without subscription_id= the machine is asked for its own"));
  }
  STEPPE_TRY(const http::Headers bearer, azure_bearer(search));
  const std::string tag = provider.get("tag_name");
  std::string target = "/subscriptions/" + http::percent_encode(trim(subscription));
  if (tag.empty()) {
    target += "/resourceGroups/" + http::percent_encode(provider.get("resource_group")) +
              "/providers/Microsoft.Compute/virtualMachineScaleSets/" +
              http::percent_encode(provider.get("vm_scale_set")) + "/networkInterfaces?api-version=2018-10-01";
  } else {
    target += "/providers/Microsoft.Network/networkInterfaces?api-version=2022-01-01";
  }
  while (!target.empty()) {
    STEPPE_TRY(const Document page, search.document({.origin = kResourceManager, .target = target, .headers = bearer}));
    for (const Document* card : page.all("value")) {
      if (!tag.empty() && !card->has("tags/" + tag, provider.get("tag_value"))) continue;
      for (const Document* ip : card->all("properties/ipConfigurations/properties/privateIPAddress"))
        search.add(ip->text);
    }
    STEPPE_TRY(target, target_of_link(page.first("nextLink")));
  }
  return {};
}

}  // namespace steppe::discover
