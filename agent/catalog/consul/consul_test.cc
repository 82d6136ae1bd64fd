#include <gtest/gtest.h>

#include "agent/catalog/consul/outside_services.h"
#include "agent/catalog/consul/views.h"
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
  Result<> add(std::string_view json) { return outside.add(json, catalog, "n", {}); }

  catalog::Catalog catalog;
  bool readable = true;
  OutsideServices outside{[this](schema::ServiceSet set) {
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
  EXPECT_EQ(get("/v1/catalog/services"), "{}");
  for (const char* path : {"/v1/health/state/any", "/v1/health/checks/nas", "/v1/catalog/service/nas"})
    EXPECT_EQ(get(path), "[]");
}

TEST_F(ConsulViews, ATtlRunsFromTheLastUpdate) {
  ASSERT_TRUE(add(kNas).ok());
  ASSERT_TRUE(outside.update_check("service:nas-1", "passing", "", MonoTime{} + 20s).ok());
  (void)outside.expire(MonoTime{} + 49s);
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");
  (void)outside.expire(MonoTime{} + 50s);
  EXPECT_EQ(get("/v1/health/service/nas", "passing"), "[]");
  EXPECT_EQ(outside.update_check("other", "passing", "", {}).error().code(), Code::kNotFound);
  ASSERT_TRUE(outside.remove("nas-1").ok());
  EXPECT_EQ(get("/v1/catalog/services"), "{}");
}

TEST_F(ConsulViews, RegisteringAgainKeepsChecksAndTheirStatus) {
  ASSERT_TRUE(add(kNas).ok());
  ASSERT_TRUE(add(R"({"Name":"nas","ID":"nas-1","Check":{"TTL":"30s"}})").ok());
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");

  constexpr std::string_view kBare = R"({"Name":"nas","ID":"nas-1"})";
  ASSERT_TRUE(add(kBare).ok());
  (void)outside.expire(MonoTime{} + 30s);
  EXPECT_EQ(get("/v1/health/service/nas", "passing"), "[]");

  ASSERT_TRUE(outside.add(kBare, catalog, "n", {}, OutsideServices::OtherChecks::kRemove).ok());
  EXPECT_NE(get("/v1/health/service/nas", "passing"), "[]");
}

TEST_F(ConsulViews, ARegistrationIsRefusedWithItsReason) {
  for (const auto& [json, why] : {std::pair{"{", "decode failed"},
                                  {"{}", "Missing service name"},
                                  {R"({"Name":"a","Port":70000})", "port"},
                                  {R"({"Name":"a","Kind":"connect-proxy"})", "proxies"},
                                  {R"({"Name":"a","Check":{"Args":["/bin/true"],"Interval":"1s"}})", "TTL checks only"},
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
