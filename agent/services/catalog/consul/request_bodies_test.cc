#include "agent/services/catalog/consul/request_bodies.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "init/base/rng.h"

namespace steppe::consul {
namespace {

using namespace std::chrono_literals;

TEST(ConsulBodies, ASessionHasConsulsDefaults) {
  const schema::KvSession plain = parse_session("", {}).value();
  EXPECT_EQ(Duration(plain.lock_delay_ns()), 15s);
  EXPECT_EQ(plain.behavior(), "release");
  EXPECT_EQ(plain.node_checks().at(0), "serfHealth");

  for (const char* body : {R"({"checks":[]})", R"({"NodeChecks":[]})"})
    EXPECT_TRUE(parse_session(body, {}).value().node_checks().empty()) << body;
  for (const char* body : {R"({"LockDelay":2})", R"({"lockdelay":"2000ms"})", R"({"LockDelay":2000000000})"})
    EXPECT_EQ(Duration(parse_session(body, {}).value().lock_delay_ns()), 2s) << body;
  EXPECT_EQ(parse_session(R"({"LockDelay":"0s"})", {}).value().lock_delay_ns(), 0);
}

TEST(ConsulBodies, ACheckIsRefusedWithItsReason) {
  for (const auto& [keys, why] : {std::pair{R"("HTTP":"unix:///a.sock","Interval":"1s")", "http://"},
                                  {R"("HTTP":"http://a/")", "Interval must be > 0"},
                                  {R"("TCP":"a","Interval":"1s")", "HOST:PORT"},
                                  {R"("TCP":"a:1","TTL":"1s")", "exactly one of"},
                                  {R"("UDP":"a:1","Interval":"1s")", "exactly one of"},
                                  {R"("TTL":"-1s")", "TTL must be"}}) {
    const Result<CheckDefinition> check = parse_check(std::string(R"({"Name":"c",)") + keys + "}");
    EXPECT_TRUE(!check.ok() && check.error().message().contains(why)) << keys;
  }
}

TEST(ConsulBodies, AConfinedCheckReachesItsCallerOrReadsFromTheNode) {
  const auto allows = [](const std::string& host, const std::string& method, const std::string& node) {
    CheckDefinition check{.host = host};
    check.given.set_method(method);
    return confine_check("10.0.0.2", node, check).ok() && check.given.disable_redirects();
  };

  EXPECT_TRUE(allows("10.0.0.2", "POST", "10.0.0.1"));
  EXPECT_TRUE(allows("10.0.0.1", "", "10.0.0.1"));
  EXPECT_FALSE(allows("10.0.0.1", "POST", "10.0.0.1"));
  EXPECT_FALSE(allows("localhost", "", "10.0.0.1"));
  EXPECT_FALSE(allows("127.0.0.1", "", "127.0.0.1"));
}

// The next agent runs a check from what this one has stored of it.
TEST(ConsulBodies, AnyCheckThatIsTakenReadsBackTheSame) {
  SeededRng rng(1);
  int taken = 0;
  for (int round = 0; round < 2000; ++round) {
    std::string json = R"({"Name":"c","HTTP":"https://user:p%40ss@host.example:8443/a/b?c=d#e","Interval":"10s"})";
    json[rng.below(json.size())] = "@:/?#[]%0a \""[rng.below(12)];
    const Result<CheckDefinition> check = parse_check(json);
    if (!check.ok()) continue;

    ++taken;
    const CheckDefinition again = parse_check(schema::write_json(check->given)).value();
    ASSERT_EQ(schema::write_json(again.given), schema::write_json(check->given));
    ASSERT_TRUE(again.host == check->host && again.port == check->port && again.port != 0) << json;
  }
  EXPECT_GT(taken, 200);
}

TEST(ConsulBodies, ATransactionIsReadWholeOrRefused) {
  SeededRng rng(2);
  for (int round = 0; round < 200; ++round) {
    schema::KvTransactRequest expected;
    std::string json = "[";
    for (uint64_t left = rng.below(5); left > 0; --left) {
      schema::TxnOperation operation;
      operation.mutable_kv()->set_key(std::string(rng.below(4), "]}\",/"[rng.below(5)]));
      operation.mutable_kv()->set_value(std::string(rng.below(9), static_cast<char>(rng.next())));
      operation.mutable_kv()->set_index(rng.next());
      *expected.add_operations() = operation.kv();
      json += schema::write_json(operation, {.redact = false}) + (left > 1 ? " , " : "");
    }
    json += "]";

    ASSERT_EQ(parse_transaction(json).value().SerializeAsString(), expected.SerializeAsString()) << json;
    ASSERT_EQ(parse_transaction(json.substr(0, rng.below(json.size()))).error().code(), Code::kInvalid) << json;
  }
  EXPECT_EQ(parse_transaction(R"([{"Node":{"Verb":"set"}}])").error().code(), Code::kUnsupported);
}

}  // namespace
}  // namespace steppe::consul
