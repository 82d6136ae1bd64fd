#include <cstdint>
#include <cstdlib>

#include "agent/cluster/discover/cloud/cloud.h"
#include "agent/cluster/discover/srv.h"
#include "init/base/text.h"

namespace {

using namespace steppe;

constexpr const char* kProviders[] = {
    "provider=aws tag_key=a tag_value=b region=r access_key_id=i secret_access_key=s",
    "provider=aws tag_key=a tag_value=b",
    "provider=gce tag_value=a zone_pattern=z",
    "provider=azure tag_name=a tag_value=b",
    "provider=digitalocean tag_name=a api_token=t",
    "provider=hetzner address_type=public_v6 api_token=t",
};

struct Answers final : discover::Surroundings {
  Result<http::Response> send(const discover::WebRequest& request) override {
    std::string head = request.origin + request.target;
    for (const auto& [name, value] : request.headers) head += value;
    if (head.contains('\n') || head.contains('\r')) std::abort();
    if (next == bodies.size()) return Error(Code::kIo, "no more");
    const std::string body(bodies[next++]);
    return body.starts_with('!') ? http::Response::text(403, body.substr(1)) : http::Response::text(200, body);
  }
  std::string variable(const char*) override { return ""; }
  Result<std::string> file(const std::string& path) override { return Error(Code::kDenied, path); }
  WallTime wall() override { return {}; }

  std::vector<std::string_view> bodies;
  size_t next = 0;
};

}  // namespace

// The first byte chooses a cloud. The rest is its answers, parted by zero bytes; '!' begins a refusal. The same bytes
// are read as a provider's text and as a name server's answer.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view rest(reinterpret_cast<const char*>(data) + 1, size - 1);
  (void)discover::without_credentials(rest);
  (void)discover::srv_addresses(as_bytes(rest), [](const std::string& host, uint16_t port) {
    return std::vector<io::Address>{{.ip = host, .port = port}};
  });
  Answers answers;
  answers.bodies = split(rest, '\0');
  const auto found =
      discover::find_in_cloud(*discover::parse_provider(kProviders[data[0] % std::size(kProviders)]), 1, answers);
  if (!found.ok()) return 0;
  if (found->empty() || found->size() > discover::kMostServers) std::abort();
  for (const io::Address& one : *found) {
    if (!io::Address::parse(one.text()).ok()) std::abort();
  }
  return 0;
}
