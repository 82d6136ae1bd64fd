// EC2's DescribeInstances, API version 2016-11-15.
#include <format>

#include "agent/cluster/discover/cloud/search.h"
#include "agent/lib/sigv4/signer.h"
#include "init/base/text.h"

namespace steppe::discover {
namespace {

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
  const std::string host = request.origin.substr(request.origin.rfind('/') + 1);
  const sigv4::Request plain{request.method, host, request.target, request.headers, sigv4::sha256_hex(request.body)};
  const sigv4::Credentials credentials{key.id, key.secret, key.token, scope.region, scope.service};
  for (auto& header : sigv4::sign(plain, credentials, scope.time)) request.headers.push_back(std::move(header));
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
