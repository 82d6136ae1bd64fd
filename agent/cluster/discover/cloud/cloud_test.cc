// The answers here are written after the APIs' descriptions; none is a recording.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <format>

#include "agent/cluster/discover/cloud/search.h"
#include "agent/tls/certificate.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::discover {
namespace {

using testing::HasSubstr;

struct Script final : Surroundings {
  struct Step {
    std::vector<std::string> asked;  // parts of the request
    std::string answer;
    int status = 200;
  };
  Result<http::Response> send(const WebRequest& request) override {
    std::string text = std::format("{} {}{}\n{}\n", request.method, request.origin, request.target, request.body);
    for (const auto& [name, value] : request.headers) text += std::format("{}: {}\n", name, value);
    if (steps.empty()) return Error(Code::kIo, "one request too many");
    const Step step = steps.front();
    steps.pop_front();
    for (const std::string& part : step.asked) EXPECT_THAT(text, HasSubstr(part));
    if (!request.body.empty()) posted = request.body;
    return http::Response::text(step.status, step.answer);
  }
  std::string variable(const char* name) override { return variables[name]; }
  Result<std::string> file(const std::string& path) override {
    if (!files.contains(path)) return Error(Code::kDenied, path);
    return files[path];
  }
  WallTime wall() override { return *parse_rfc3339("2015-08-30T12:36:00.5Z"); }

  // The addresses, or the error.
  std::string run(const std::string& provider, std::deque<Step> script) {
    steps = std::move(script);
    const auto found = find_in_cloud(parse_provider(provider).value(), 4648, *this);
    EXPECT_TRUE(steps.empty());
    if (!found.ok()) return found.error().message();
    std::vector<std::string> ips;
    for (const io::Address& one : *found) ips.push_back(one.ip);
    return join(ips, " ");
  }
  std::deque<Step> steps;
  std::map<std::string, std::string> variables, files;
  std::string posted;
};

constexpr const char* kToken = R"({"access_token":"T","expires_in":3599,"token_type":"Bearer"})";

std::string ec2_page(int n, std::string_view more = "") {
  return std::format(R"(<?xml version="1.0" encoding="UTF-8"?>
<DescribeInstancesResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">
  <reservationSet><item><groupSet/><instancesSet><item>
    <privateIpAddress>10.0.0.{0}</privateIpAddress><ipAddress>192.0.2.{0}</ipAddress>
    <networkInterfaceSet><item><privateIpAddress>10.9.9.9</privateIpAddress>
      <ipv6AddressesSet><item><ipv6Address>2001:db8::{0}</ipv6Address></item></ipv6AddressesSet>
    </item></networkInterfaceSet>
  </item></instancesSet></item></reservationSet>{1}
</DescribeInstancesResponse>)",
                     n, more);
}

TEST(Aws, SignsAsThePublishedExampleDoes) {
  WebRequest request{.origin = "https://iam.amazonaws.com",
                     .target = "/?Action=ListUsers&Version=2010-05-08",
                     .headers = {{"Content-Type", "application/x-www-form-urlencoded; charset=utf-8"}}};
  sign_for_aws(request, {"AKIDEXAMPLE", Secret("wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"), {}},
               {"us-east-1", "iam", Script().wall()});
  EXPECT_EQ(request.headers.back().second,
            "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/iam/aws4_request, "
            "SignedHeaders=content-type;host;x-amz-date, "
            "Signature=5d672d79c15b13162d9279b0855cfba6789a8edb4c82c400e06b5924a6f2b5d7");
}

TEST(Aws, AnInstanceNeedsNothingButItsRole) {
  EXPECT_EQ(
      Script().run(
          "provider=aws tag_key=role tag_value=\"a b\"",
          {{{"PUT ", "/latest/api/token"}, "M"},
           {{"placement/region", "metadata-token: M"}, "eu-west-1"},
           {{"security-credentials/\n"}, "joiner"},
           {{"security-credentials/joiner"}, R"({"AccessKeyId":"ID","SecretAccessKey":"S","Token":"T"})"},
           {{"POST https://ec2.eu-west-1.amazonaws.com/\n", "Name=tag%3Arole", "1=a%20b", "Security-Token: T", "=ID/"},
            ec2_page(2, "<nextToken>a&amp;=</nextToken>")},
           {{"NextToken=a%26%3D"}, ec2_page(1)}}),
      "10.0.0.1 10.0.0.2");
}

TEST(Aws, TheTextComesBeforeTheEnvironmentAndThatBeforeTheFile) {
  Script script;
  const std::string text = "provider=aws tag_key=a tag_value=b region=cn-north-1";
  script.files["/.aws/credentials"] =
      "[default]\naws_access_key_id = FILE\naws_secret_access_key=s\n[b]\naws_access_key_id=B";
  EXPECT_EQ(script.run(text, {{{"=FILE/", ".com.cn/"}, ec2_page(1)}}), "10.0.0.1");
  script.variables = {{"AWS_ACCESS_KEY_ID", "ENV"}, {"AWS_SECRET_ACCESS_KEY", "s"}};
  EXPECT_EQ(script.run(text + " addr_type=public_v4", {{{"=ENV/"}, ec2_page(1)}}), "192.0.2.1");
  EXPECT_EQ(
      script.run(text + " addr_type=public_v6 access_key_id=TEXT secret_access_key=s", {{{"=TEXT/"}, ec2_page(1)}}),
      "2001:db8::1");
  EXPECT_THAT(script.run(text + ".example/", {}), HasSubstr("expected a region"));
}

constexpr const char* kInstances = R"({"items":{"zones/c":{"warning":{"code":"NO_RESULTS_ON_PAGE"}},
  "zones/a":{"instances":[
    {"status":"RUNNING","tags":{"items":["x","s"]},"networkInterfaces":[{"networkIP":"10.0.0.1"},{"networkIP":"10.9.9.9"}]},
    {"status":"TERMINATED","tags":{"items":["s"]},"networkInterfaces":[{"networkIP":"10.0.0.2"}]},
    {"status":"RUNNING","labels":{"k":"v"},"networkInterfaces":[{"networkIP":"10.0.0.3"}]}]},
  "zones/b":{"instances":[{"status":"RUNNING","tags":{"items":["s"]},"networkInterfaces":[{"networkIP":"10.0.0.4"}]}]}}})";

TEST(Gce, RunningInstancesOfTheTagInTheZones) {
  EXPECT_EQ(Script().run("provider=gce tag_value=s zone_pattern=a.*",
                         {{{"project/project-id", "Metadata-Flavor: Google"}, "p"},
                          {{"default/token"}, kToken},
                          {{"/projects/p/zones?filter=name%20eq%20a.%2A"}, R"({"items":[{"name":"a"}]})"},
                          {{"/projects/p/aggregated/instances?", "Bearer T"}, R"({"nextPageToken":"n"})"},
                          {{"pageToken=n"}, kInstances}}),
            "10.0.0.1");
}

TEST(Gce, AServiceAccountSignsItsRequestForAToken) {
  const tls::Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{1024}));
  std::string pem;
  json::Writer(&pem).text(*tls::write_private_pem(key.get()));
  Script script;
  const std::string text = "provider=gce label_key=k label_value=v project_name=p credentials_file=/key";
  EXPECT_EQ(script.run(text, {}), "credentials_file: /key");
  script.files["/key"] = R"({"type":"service_account","client_email":"a@b","private_key":)" + pem + "}";
  ASSERT_EQ(script.run(text, {{{"POST https://oauth2.googleapis.com/token"}, kToken}, {{}, kInstances}}), "10.0.0.3");
  const std::string jwt = http::Query::parse(script.posted)->value("assertion");
  EXPECT_EQ(Document::parse(*unbase64_url(split(jwt, '.')[1]))->first("iat"), "1440938160");
  const std::string signature = *unbase64_url(split(jwt, '.')[2]);
  const std::unique_ptr<EVP_MD_CTX, tls::Freed<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get());
  EVP_DigestVerifyUpdate(context.get(), jwt.data(), jwt.rfind('.'));
  EXPECT_EQ(EVP_DigestVerifyFinal(context.get(), reinterpret_cast<const uint8_t*>(signature.data()), signature.size()),
            1);
  script.files["/key"] = R"({"type":"authorized_user","client_id":"a","client_secret":"b","refresh_token":"c"})";
  EXPECT_EQ(script.run(text, {{{"refresh_token=c"}, kToken}, {{}, kInstances}}), "10.0.0.3");
}

TEST(Azure, ByTagOrScaleSetAndOnlyAtItsOwnHost) {
  const std::string cards = R"({"nextLink":null,"value":[
    {"tags":{"k":"v"},"properties":{"ipConfigurations":[{"properties":{"privateIPAddress":"10.0.0.1"}}]}},
    {"properties":{"ipConfigurations":[{"properties":{"privateIPAddress":"10.0.0.2"}}]}}]})";
  const std::string text =
      "provider=azure tag_name=k tag_value=v subscription_id=s tenant_id=t client_id=c secret_access_key='a+='";
  EXPECT_EQ(Script().run(text, {{{"microsoftonline.com/t/oauth2/v2.0/token", "client_secret=a%2B%3D"}, kToken},
                                {{"/subscriptions/s/providers/Microsoft.Network/"},
                                 R"({"nextLink":"https://management.azure.com:443/n?a=b"})"},
                                {{"azure.com/n?a=b", "Bearer T"}, cards}}),
            "10.0.0.1");
  EXPECT_EQ(Script().run("provider=azure resource_group=g vm_scale_set=v",
                         {{{"subscriptionId", "Metadata: true"}, "s"},
                          {{"identity/oauth2/token"}, kToken},
                          {{"/s/resourceGroups/g/", "ScaleSets/v/"}, cards}}),
            "10.0.0.1 10.0.0.2");
  EXPECT_THAT(Script().run(text, {{{}, kToken}, {{}, R"({"nextLink":"https://management.azure.com.example/"})"}}),
              HasSubstr("another host"));
  EXPECT_THAT(Script().run(text, {{{}, R"({"access_token":"a\r\nX: y"})"}}), HasSubstr("does not allow"));
}

TEST(DigitalOcean, PrivateAddressesOfTheRegion) {
  const std::string droplets = R"({"links":{},"droplets":[
    {"region":{"slug":"r"},"networks":{"v4":[{"ip_address":"192.0.2.1","type":"public"},{"ip_address":"10.0.0.1","type":"private"}]}},
    {"region":{"slug":"q"},"networks":{"v4":[{"ip_address":"10.0.0.2","type":"private"}]}}]})";
  EXPECT_EQ(Script().run("provider=digitalocean tag_name=s region=r api_token=T",
                         {{{"/v2/droplets?tag_name=s", "Bearer T"}, R"({"links":{"pages":{"next":"x"}}})"},
                          {{"&page=2"}, droplets}}),
            "10.0.0.1");
}

constexpr const char* kNextPage = R"({"meta":{"pagination":{"next_page":2}}})";

TEST(Hetzner, EachTypeOfAddress) {
  const std::string servers = R"({"meta":{"pagination":{"next_page":null}},"servers":[
    {"datacenter":{"location":{"name":"fsn1"}},"private_net":[{"ip":"10.0.0.1"}],
     "public_net":{"ipv4":{"ip":"192.0.2.1","blocked":true},"ipv6":{"ip":"2001:db8::/64","blocked":false}}},
    {"location":{"name":"hel1"},"private_net":[{"ip":"10.0.0.2"}],"public_net":{"ipv4":{"ip":"192.0.2.2"},"ipv6":null}}]})";
  Script script;
  EXPECT_THAT(script.run("provider=hcloud", {}), HasSubstr("api_token="));
  script.variables["HCLOUD_TOKEN"] = "T";
  EXPECT_EQ(script.run("provider=hetzner label_selector=\"a=b\" location=fsn1",
                       {{{"label_selector=a%3Db", "Bearer T"}, kNextPage}, {{"&page=2"}, servers}}),
            "10.0.0.1");
  EXPECT_EQ(script.run("provider=hetzner address_type=public_v4", {{{}, servers}}), "192.0.2.2");
  EXPECT_EQ(script.run("provider=hetzner address_type=public_v6", {{{}, servers}}), "2001:db8::1");
}

TEST(Cloud, BadAnswersAreErrorsWithoutTheCredential) {
  const std::string text = "provider=hetzner api_token=MARK";
  std::string wide = "<a>", deep;
  for (size_t i = 0; i < Document::kMostValues; ++i) wide += "<b/>";
  for (size_t i = 0; i <= Document::kDeepest; ++i) deep += "<a>";
  const std::tuple<int, std::string, std::string> cases[] = {
      {401, R"({"error":{"code":"unauthorized","message":"MARK"}})", "401 (unauthorized): check the credentials"},
      {403, R"({"error":"MARK"})", "403: check"},
      {429, "MARK", "too often"},
      {302, "", "302"},
      {200, R"({"a":MARK)", "neither JSON nor XML"},
      {200, "<a><b></a>", "neither JSON nor XML"},
      {200, wide, "more than"},
      {200, deep, "more than"},
      {200, R"({"servers":[{"private_net":[{"ip":"a.example"}]}]})", "no such machine"},
  };
  for (const auto& [status, body, said] : cases) {
    const std::string error = Script().run(text, {{{}, body, status}});
    EXPECT_TRUE(error.contains(said) && !error.contains("MARK")) << error;
  }
  EXPECT_THAT(Script().run(text, std::deque<Script::Step>(kMostRequests, {{}, kNextPage})),
              HasSubstr("after 100 requests"));
}

}  // namespace
}  // namespace steppe::discover
