// EC2's DescribeInstances, API version 2016-11-15.
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <array>
#include <format>
#include <map>

#include "agent/cluster/discover/cloud/search.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::discover {
namespace {

std::string sha256_hex(std::string_view text) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  STEPPE_ASSERT(SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data()) != nullptr);
  return hex(std::as_bytes(std::span(digest)));
}

std::string hmac(std::string_view key, std::string_view text) {
  std::string out(SHA256_DIGEST_LENGTH, '\0');
  STEPPE_ASSERT(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
                     reinterpret_cast<const unsigned char*>(text.data()), text.size(),
                     reinterpret_cast<unsigned char*>(out.data()), nullptr) != nullptr);
  return out;
}

// The instance metadata service, version 2: a token first.
class Instance {
 public:
  explicit Instance(Search& search) : search_(search) {}
  Result<std::string> read(const std::string& path) {
    if (lower(search_.world.variable("AWS_EC2_METADATA_DISABLED")) == "true")
      return Error(Code::kDenied, "AWS_EC2_METADATA_DISABLED is set");
    if (token_.empty()) {
      STEPPE_TRY(
          token_,
          search_.text({"PUT", kMetadata, "/latest/api/token", {{"X-aws-ec2-metadata-token-ttl-seconds", "60"}}, ""}));
    }
    STEPPE_TRY(const std::string text, search_.text({.origin = kMetadata,
                                                     .target = "/latest/meta-data/" + path,
                                                     .headers = {{"X-aws-ec2-metadata-token", token_}}}));
    return std::string(trim(text));
  }

 private:
  Search& search_;
  std::string token_;
};

AwsKey key_of_profile(Surroundings& world) {
  const std::string path = world.variable("AWS_SHARED_CREDENTIALS_FILE"), profile = world.variable("AWS_PROFILE");
  const std::string text = world.file(path.empty() ? world.variable("HOME") + "/.aws/credentials" : path).value_or("");
  AwsKey key;
  bool inside = false;
  for (std::string_view line : split(text, '\n')) {
    line = trim(line);
    if (line.starts_with('[')) inside = line == "[" + (profile.empty() ? "default" : profile) + "]";
    const size_t equals = line.find('=');
    if (!inside || equals == line.npos) continue;
    const std::string name = lower(trim(line.substr(0, equals))), value(trim(line.substr(equals + 1)));
    if (name == "aws_access_key_id") key.id = value;
    if (name == "aws_secret_access_key") key.secret = Secret(value);
    if (name == "aws_session_token") key.token = Secret(value);
  }
  return key;
}

Result<AwsKey> key_of_role(Instance& instance) {
  STEPPE_TRY(const std::string role, instance.read("iam/security-credentials/"));
  STEPPE_TRY(const std::string text, instance.read("iam/security-credentials/" + role));
  STEPPE_TRY(const Document answer, Document::parse(text));
  AwsKey key{answer.first("AccessKeyId"), Secret(answer.first("SecretAccessKey")), Secret(answer.first("Token"))};
  if (key.id.empty() || key.secret.empty()) return Error(Code::kDenied, "it has no key");
  return key;
}

// All parts of a key come from one source.
Result<AwsKey> find_aws_key(Search& search, Instance& instance) {
  const Provider& provider = search.provider;
  Surroundings& world = search.world;
  AwsKey key{provider.get("access_key_id"), Secret(provider.get("secret_access_key")),
             Secret(provider.get("session_token"))};
  const auto whole = [&key] { return !key.id.empty() && !key.secret.empty(); };
  if (!whole())
    key = {world.variable("AWS_ACCESS_KEY_ID"), Secret(world.variable("AWS_SECRET_ACCESS_KEY")),
           Secret(world.variable("AWS_SESSION_TOKEN"))};
  if (!whole()) key = key_of_profile(world);
  if (whole()) return key;
  return key_of_role(instance).wrap("without access_key_id= and secret_access_key= the instance needs a role");
}

Result<std::string> find_region(Search& search, Instance& instance) {
  std::string region = search.setting("region", {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region.empty()) {
    STEPPE_TRY(region, instance.read("placement/region").wrap("without region= the instance is asked for its own"));
  }
  // It becomes part of a host's name.
  if (region.empty() || region.size() > 63 ||
      region.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != region.npos)
    return Error(Code::kInvalid, "expected a region such as region=eu-west-1");
  return region;
}

}  // namespace

void sign_for_aws(WebRequest& request, const AwsKey& key, const AwsScope& scope) {
  std::string stamp = format_rfc3339(scope.time).substr(0, 19) + "Z";
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  request.headers.emplace_back("X-Amz-Date", stamp);
  if (!key.token.empty()) request.headers.emplace_back("X-Amz-Security-Token", key.token.reveal());
  std::map<std::string, std::string> sorted{{"host", request.origin.substr(request.origin.rfind('/') + 1)}};
  for (const auto& [name, value] : request.headers) sorted[lower(name)] = value;
  std::string lines, names;
  for (const auto& [name, value] : sorted) {
    lines += std::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }
  const size_t mark = request.target.find('?');
  const std::string query = mark == std::string::npos ? "" : request.target.substr(mark + 1);
  const std::string canonical = std::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.target.substr(0, mark),
                                            query, lines, names, sha256_hex(request.body));
  const std::string reach = std::format("{}/{}/{}/aws4_request", stamp.substr(0, 8), scope.region, scope.service);
  std::string derived = "AWS4" + key.secret.reveal();
  for (const std::string_view part : split(reach, '/')) derived = hmac(derived, part);
  const std::string signature =
      hmac(derived, std::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", stamp, reach, sha256_hex(canonical)));
  request.headers.emplace_back(
      "Authorization", std::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}", key.id, reach,
                                   names, hex(as_bytes(signature))));
}

Result<> search_aws(Search& search) {
  const Provider& provider = search.provider;
  Instance instance(search);
  STEPPE_TRY(const std::string region, find_region(search, instance));
  STEPPE_TRY(const AwsKey key, find_aws_key(search, instance));
  const std::string endpoint = provider.get(
      "endpoint", "https://ec2." + region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com"));
  const size_t slash = endpoint.find('/', endpoint.find("//") + 2);
  const std::string type = provider.get("addr_type");
  const std::string address = type == "public_v6"   ? "networkInterfaceSet/item/ipv6AddressesSet/item/ipv6Address"
                              : type == "public_v4" ? "ipAddress"
                                                    : "privateIpAddress";
  std::string next;
  do {
    WebRequest request = form_post(endpoint.substr(0, slash), slash == endpoint.npos ? "/" : endpoint.substr(slash),
                                   {{"Action", "DescribeInstances"},
                                    {"Version", "2016-11-15"},
                                    {"Filter.1.Name", "tag:" + provider.get("tag_key")},
                                    {"Filter.1.Value.1", provider.get("tag_value")},
                                    {"Filter.2.Name", "instance-state-name"},
                                    {"Filter.2.Value.1", "running"},
                                    {"MaxResults", "500"},
                                    {"NextToken", next}});
    sign_for_aws(request, key, {region, "ec2", search.world.wall()});
    STEPPE_TRY(const Document page, search.document(request));
    for (const Document* ip : page.all("reservationSet/item/instancesSet/item/" + address)) search.add(ip->text);
    next = page.first("nextToken");
  } while (!next.empty());
  return {};
}

}  // namespace steppe::discover
