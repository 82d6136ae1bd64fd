// The servers that have registered themselves with a Consul agent.
#include <algorithm>
#include <format>

#include "agent/cluster/discover/cloud/search.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::discover {

Result<std::vector<io::Address>> search_consul(Search& search) {
  const Provider& provider = search.provider;
  const std::string address = provider.get("address", "127.0.0.1:8500"), service = provider.get("service", "nomad");
  WebRequest request{.origin = address.contains("://") ? address : "http://" + address,
                     .target = std::format("/v1/catalog/service/{}?{}", http::percent_encode(service),
                                           encoded({{"tag", provider.get("tag", "rpc")}}))};
  if (const std::string token = search.setting("token", {"CONSUL_HTTP_TOKEN"}); !token.empty())
    request.headers.emplace_back("X-Consul-Token", token);
  if (const std::string auth = provider.get("auth"); !auth.empty())
    request.headers.emplace_back("Authorization", "Basic " + base64(as_bytes(auth)));
  for (auto [key, into] : {std::pair{"ca_file", &request.tls.authority},
                           {"cert_file", &request.tls.certificate},
                           {"key_file", &request.tls.key}}) {
    if (provider.get(key).empty()) continue;
    STEPPE_TRY(*into, search.world.file(provider.get(key)));
  }
  if (provider.get("verify_ssl") == "false") request.tls.verify = tls::Verify::kNo;
  STEPPE_TRY(const std::string list, search.text(request));
  STEPPE_TRY(const Document answer, Document::parse(std::format(R"({{"servers":{}}})", list)));
  std::vector<io::Address> out;
  for (const Document* server : answer.all("servers")) {
    const std::string own = server->first("ServiceAddress"), ip = own.empty() ? server->first("Address") : own;
    const auto at =
        io::Address::parse(std::format("{}:{}", ip.contains(':') ? "[" + ip + "]" : ip, server->first("ServicePort")));
    if (at.ok() && out.size() < kMostServers) out.push_back(*at);
  }
  if (out.empty()) return Error(Code::kNotFound, std::format("Consul lists no instance of \"{}\" yet", service));
  std::ranges::sort(out, {}, &io::Address::text);
  return out;
}

}  // namespace steppe::discover
