#include <gtest/gtest.h>

#include "agent/services/catalog/consul/outside_services.h"
#include "agent/services/catalog/consul/views.h"
#include "init/base/rng.h"
#include "init/json/reader.h"

namespace steppe::consul {
namespace {

using namespace std::chrono_literals;

constexpr std::string_view kNas =
    R"({"Name":"nas","ID":"nas-1","Port":445,"Tags":["a\"<b>\n"],"Meta":{"k":"v"},"Check":{"TTL":"30s","Status":"passing"}})";

class ConsulViews : public testing::Test {
 protected:
  std::string get(std::string_view path, std::string_view query = "") {
    const ReadRoute* route = find_read_route(path);
    if (route == nullptr) return "no route";
    const auto may_read = [this](std::string_view) { return readable; };
    const auto shown = route->show(
        {catalog, {}, may_read, http::Query::parse(query).value(), std::string(path.substr(route->path.size()))});
    return shown.ok() ? *shown : "error: " + shown.error().message();
  }
  ConsulViews() {
    node.set_id("node/n");
    node.set_node_id("n");
    node.set_node_name("one");
    (*node.mutable_node_meta())["rack"] = "a";
    catalog.put(node, 1);
    outside.follow(catalog, "n", {});
  }
  Result<> add(std::string_view json, OutsideServices::OtherChecks others = OutsideServices::OtherChecks::kKeep) {
    STEPPE_TRY(Registration registration, parse_registration(json));
    return outside.add(std::move(registration), catalog, {}, others);
  }
  // Runs the one probe that is due then, and returns the status of "web".
  std::string_view probe(Duration at, const std::string& result) {
    outside.record(outside.advance(MonoTime{} + at).probes.at(0), {result, "output"}, MonoTime{} + at);
    return catalog.named("web").at(0).status();
  }

  schema::ServiceSet node;
  catalog::Catalog catalog;
  bool readable = true;
  OutsideServices outside{[this](schema::ServiceSet set) {
    set.set_node_id("n");
    set.set_node_name("one");
    if (set.services().empty()) catalog.remove(set.id(), 2);
    else catalog.put(std::move(set), 1);
  }};
};

TEST_F(ConsulViews, ShowWhatWasRegisteredToWhoMayReadIt) {
  ASSERT_TRUE(add(kNas).ok());
  EXPECT_TRUE(get("/v1/catalog/services").starts_with(R"({"nas":["a\")"));
  EXPECT_TRUE(get("/v1/catalog/service/NAS").contains(R"("ServicePort":445)"));
  EXPECT_TRUE(
      get("/v1/health/service/nas", "passing&filter=Service.Meta.k==v").contains(R"("CheckID":"service:nas-1")"));
  for (const char* query : {"tag=other", "dc=far", "filter=Service.Port==1"})
    EXPECT_EQ(get("/v1/health/service/nas", query), "[]");
  EXPECT_TRUE(get("/v1/health/service/nas", "filter=Nothing==1").starts_with("error: "));
  EXPECT_EQ(get("/v1/health/service/"), "no route");
  readable = false;
  EXPECT_FALSE(get("/v1/health/state/any").contains("nas"));
  EXPECT_EQ(get("/v1/catalog/services"), "{}");
  for (const char* path : {"/v1/health/service/nas", "/v1/health/checks/nas", "/v1/catalog/service/nas"})
    EXPECT_EQ(get(path), "[]");
}

TEST_F(ConsulViews, ATtlRunsFromTheLastUpdate) {
  ASSERT_TRUE(add(kNas).ok());
  ASSERT_TRUE(outside.update_check("service:nas-1", {"passing", ""}, MonoTime{} + 20s).ok());
  (void)outside.advance(MonoTime{} + 49s);
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");
  (void)outside.advance(MonoTime{} + 50s);
  EXPECT_EQ(get("/v1/health/service/nas", "passing"), "[]");
  EXPECT_EQ(outside.update_check("other", {"passing", ""}, {}).error().code(), Code::kNotFound);
  ASSERT_TRUE(outside.remove("nas-1").ok());
  EXPECT_EQ(get("/v1/catalog/services"), "{}");
}

TEST_F(ConsulViews, RegisteringAgainKeepsChecksAndTheirStatus) {
  ASSERT_TRUE(add(kNas).ok());
  ASSERT_TRUE(add(R"({"Name":"nas","ID":"nas-1","Check":{"TTL":"30s"}})").ok());
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");

  constexpr std::string_view kBare = R"({"Name":"nas","ID":"nas-1"})";
  ASSERT_TRUE(add(kBare).ok());
  (void)outside.advance(MonoTime{} + 30s);
  EXPECT_EQ(get("/v1/health/service/nas", "passing"), "[]");

  ASSERT_TRUE(add(kBare, OutsideServices::OtherChecks::kRemove).ok());
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");
}

TEST_F(ConsulViews, NodesAndChecksSelectInstances) {
  ASSERT_TRUE(add(R"({"Name":"nas","Check":{"TTL":"30s"}})").ok());
  for (const char* query : {"node-meta=rack:a", "filter=Node.Meta.rack==a", "filter=Checks.Status==critical",
                            "filter=Checks.Status!=critical"})
    EXPECT_TRUE(get("/v1/health/service/nas", query).contains(R"("Meta":{"rack":"a"})")) << query;
  for (const char* query :
       {"node-meta=rack:b", "node-meta=rack:a&node-meta=row:1", "filter=not+Checks.Status==critical"})
    EXPECT_EQ(get("/v1/health/service/nas", query), "[]") << query;

  EXPECT_TRUE(get("/v1/catalog/service/nas", "filter=Node==one").contains(R"("NodeMeta":{"rack":"a"})"));
  EXPECT_EQ(get("/v1/catalog/service/nas", "filter=Node==two"), "[]");
}

TEST_F(ConsulViews, TaggedAddressesHaveTheirOwnPorts) {
  ASSERT_TRUE(
      add(R"({"Name":"a","Address":"10.0.0.1","Port":1,"TaggedAddresses":{"wan":{"Address":"b","Port":2}}})").ok());
  EXPECT_TRUE(get("/v1/catalog/service/a")
                  .contains(R"("lan_ipv4":{"Address":"10.0.0.1","Port":1},"wan":{"Address":"b","Port":2})"));
}

TEST_F(ConsulViews, ProbesCountInARowAndEndTheService) {
  ASSERT_TRUE(add(R"({"Name":"web","Check":{"TCP":":80","Interval":"10s","SuccessBeforePassing":2,
      "FailuresBeforeWarning":1,"FailuresBeforeCritical":2,"DeregisterCriticalServiceAfter":"1s"}})")
                  .ok());
  EXPECT_EQ(probe(0s, "passing"), "critical");
  EXPECT_TRUE(outside.advance(MonoTime{} + 9s).probes.empty());
  EXPECT_EQ(probe(10s, "passing"), "passing");
  EXPECT_EQ(probe(20s, "critical"), "warning");
  EXPECT_EQ(probe(30s, "critical"), "critical");
  EXPECT_EQ(probe(89s, "critical"), "critical");

  (void)outside.advance(MonoTime{} + 90s);
  EXPECT_TRUE(catalog.named("web").empty());
}

TEST_F(ConsulViews, TheResultOfAReplacedCheckDoesNotCount) {
  ASSERT_TRUE(add(R"({"Name":"web","Check":{"TCP":":80","Interval":"10s"}})").ok());
  const OutsideServices::Probe old = outside.advance({}).probes.at(0);
  ASSERT_TRUE(add(R"({"Name":"web","Check":{"TCP":":81","Interval":"10s"}})").ok());

  outside.record(old, {"passing", ""}, {});
  EXPECT_EQ(catalog.named("web").at(0).status(), "critical");
}

TEST_F(ConsulViews, TheNextAgentRunsTheChecks) {
  ASSERT_TRUE(add(R"({"Name":"web","Check":{"HTTP":"https://u:p@[::1]/up?a=b#c","Interval":"10s"}})").ok());
  OutsideServices next([](const schema::ServiceSet&) {});
  ASSERT_TRUE(next.follow(catalog, "n", {}));
  EXPECT_TRUE(next.is_current("web", catalog));

  const CheckDefinition check = next.advance({}).probes.at(0).definition;
  EXPECT_EQ(check.host, "::1");
  EXPECT_EQ(check.port, 443);
  EXPECT_EQ(check.path, "/up?a=b");
  EXPECT_EQ(check.given.header().at("Authorization").items(0), "Basic dTpw");
}

TEST_F(ConsulViews, ACheckIsNotTakenFromItsOwner) {
  ASSERT_TRUE(add(kNas).ok());
  for (const std::string id : {"service:nas-1", "serfHealth", "_node_maintenance"})
    EXPECT_EQ(add(R"({"Name":"b","Check":{"TTL":"1s","CheckID":")" + id + "\"}}").error().code(), Code::kInvalid);
}

TEST_F(ConsulViews, ARegistrationIsRefusedWithItsReason) {
  for (const auto& [json, why] :
       {std::pair{"{", "decode failed"},
        {"{}", "Missing service name"},
        {R"({"Name":"a","Port":70000})", "port"},
        {R"({"Name":"a","Kind":"connect-proxy"})", "proxies"},
        {R"({"Name":"a","Check":{"Args":["/bin/true"],"Interval":"1s"}})", "Scripts are disabled"},
        {R"({"Name":"a","Check":{"TTL":"soon"}})", "TTL must be"}}) {
    const Result<> added = add(json);
    EXPECT_TRUE(!added.ok() && added.error().message().contains(why)) << json;
  }
}

TEST_F(ConsulViews, WhateverIsRegisteredIsShownAsJson) {
  SeededRng rng(1);
  int taken = 0;
  for (int round = 0; round < 1000; ++round) {
    std::string json(kNas);
    json[rng.below(json.size())] = static_cast<char>(rng.next());
    if (!add(json).ok()) continue;
    ++taken;
    for (const char* path : {"/v1/catalog/services", "/v1/health/service/nas", "/v1/health/state/any"}) {
      const std::string shown = get(path);
      json::Reader reader(shown);
      ASSERT_TRUE(reader.next() != json::Kind::kError && reader.skip() && reader.next() == json::Kind::kEnd) << shown;
    }
  }
  EXPECT_GT(taken, 50);
}

}  // namespace
}  // namespace steppe::consul
