#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"
#include "tests/acl/guarded.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

class AclOneTime : public testing::Test {
 protected:
  static std::string inner(const http::Response& answer, const std::string& object, const std::string& name) {
    schema::Value value;
    EXPECT_TRUE(schema::read_json(answer.body, &value).ok()) << answer.body;
    return acl::member(acl::member(value, object), name).text();
  }
  std::string make(const std::string& token) {
    return inner(cluster.ask(token, "POST /v1/acl/token/onetime"), "OneTimeToken", "OneTimeSecretID");
  }
  http::Response exchange(const std::string& once) {
    return cluster.ask("", "POST /v1/acl/token/onetime/exchange", std::format(R"({{"OneTimeSecretID": "{}"}})", once));
  }
  std::string rows() {
    std::string all;
    for (const std::string_view kind : {tables::kOneTimeTokens.name(), tables::kOneTimeOwners.name()}) {
      state::each_item_below(cluster.servers[0].replica().snapshot(), kind, "", [&](const state::ItemView& item) {
        all.append(item.id()).append(item.value());
        return true;
      });
    }
    return all;
  }

  Guarded cluster;
};

TEST_F(AclOneTime, GivesItsTokenOnceAndIsNoTokenItself) {
  const auto token = cluster.token(kReadsDefault);
  const std::string once = make(token.secret);
  EXPECT_EQ(cluster.ask(once, "GET /v1/jobs").status, 403);
  EXPECT_FALSE(rows().empty() || rows().contains(once) || rows().contains(token.secret));
  EXPECT_EQ(inner(exchange(once), "Token", "SecretID"), token.secret);
  EXPECT_EQ(exchange(once).status, 403);
  EXPECT_EQ(rows(), "");
}

TEST_F(AclOneTime, NeedsATokenAndItsOwnSecret) {
  cluster.policy("anonymous", kReadsDefault);
  EXPECT_EQ(cluster.ask("", "POST /v1/acl/token/onetime").status, 403);
  const auto token = cluster.token(kReadsDefault);
  const std::string once = make(token.secret);
  for (const std::string& guess : {token.accessor, token.secret, endpoint::token_digest(once)})
    EXPECT_EQ(exchange(guess).status, 403) << guess;
  EXPECT_EQ(exchange("").body, "missing OneTimeSecretID");
}

TEST_F(AclOneTime, ANewOneEndsTheLast) {
  const std::string first = make(cluster.root);
  const std::string second = make(cluster.root);
  EXPECT_EQ(exchange(first).status, 403);
  EXPECT_EQ(exchange(second).status, 200);
}

TEST_F(AclOneTime, OfTwoWhoRaceOneGetsTheToken) {
  const std::string body = std::format(R"({{"OneTimeSecretID": "{}"}})", make(cluster.root));
  SimServer& server = cluster.servers[0];
  Front one(cluster.servers, "10.0.0.31", server.loop(), server.router());
  Front other(cluster.servers, "10.0.0.32", server.loop(), server.router());
  std::optional<http::Response> first;
  io::start_root(cluster.servers.loop, keep_result(one.begin("", "POST /v1/acl/token/onetime/exchange", body), first),
                 [] {});
  const int second = other("", "POST /v1/acl/token/onetime/exchange", body).status;
  cluster.servers.loop.run_for(1s);
  EXPECT_EQ(first.value_or(http::Response::text(0, "")).status + second, 200 + 403);
}

TEST_F(AclOneTime, EndsAfterTenMinutesOrWithItsToken) {
  const auto brief = cluster.token(kReadsDefault, R"(, "ExpirationTTL": "1m")");
  const auto deleted = cluster.token(kReadsDefault);
  const std::string of_brief = make(brief.secret);
  const std::string of_deleted = make(deleted.secret);
  const std::string late = make(cluster.root);
  cluster.must("DELETE /v1/acl/token/" + deleted.accessor);
  EXPECT_EQ(exchange(of_deleted).status, 403);
  cluster.must("PUT /v1/acl/token",
               std::format(R"({{"Type": "client", "Policies": ["p"], "AccessorID": "{0}", "SecretID": "{0}"}})",
                           deleted.accessor));
  EXPECT_EQ(exchange(of_deleted).status, 403) << "another token has the accessor now";
  cluster.servers.loop.shift_wall(2min);
  EXPECT_EQ(exchange(of_brief).status, 403);
  cluster.servers.loop.shift_wall(8min);
  EXPECT_EQ(exchange(late).status, 403);
  EXPECT_NE(rows(), "");
  cluster.servers.loop.run_for(6min);
  EXPECT_EQ(rows(), "");
}

}  // namespace
}  // namespace steppe::cluster
