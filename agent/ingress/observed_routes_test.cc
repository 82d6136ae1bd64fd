#include "agent/ingress/observed_routes.h"

#include <gmock/gmock.h>

#include "agent/ingress/failing_names.h"
#include "agent/ingress/shared_routes.h"
#include "agent/schema/job.pb.h"
#include "init/io/path_file.h"

namespace steppe::ingress {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class ObservedRoutes : public testing::Test {
 protected:
  static schema::Job tagged(const std::string& id, const std::vector<std::string>& tags) {
    schema::Job job;
    job.set_id(id);
    job.add_task_groups()->set_count(1);
    schema::Service& service = *job.mutable_task_groups(0)->add_services();
    service.set_name("web");
    service.mutable_tags()->Add(tags.begin(), tags.end());
    return job;
  }

  static AskingJob running(const std::string& space, const std::vector<std::string>& tags, uint16_t port = 20001) {
    const NodePort own{"10.0.0.1", port, true, model::PortScope::kLogin};
    return {.space = space,
            .id = "shop",
            .declared = Declared::of(tagged("shop", tags)),
            .instances = {{"web", routes_of(tags), own.address, port, true, "c1", true, {own}, "a1", "n1"}}};
  }

  static std::vector<std::string> with_middleware(const std::string& setting) {
    return {"traefik.enable=true", "traefik.http.routers.a.rule=Host(`a.org`)", "traefik.http.routers.a.middlewares=m",
            "traefik.http.middlewares.m." + setting};
  }

  schema::IngressRoute shown(const Observations& observations = {}) {
    std::vector<AskingJob> jobs{job_};
    choose_ways(jobs, rows_, facts_, observations);
    RouteTable table = make_route_table(jobs, {{"web.service.prod.ns.consul.", job_.instances.size()}}, rows_);
    observe_routes(table.rows, rows_, jobs, facts_, observations);
    sites_ = table.sites;
    const Rows& rows = table.rows;
    rows_ = rows;
    schema::IngressRoute route = rows.at("prod/shop").routes(0);
    show_observed_state(route);
    return route;
  }

  AskingJob job_ = running("prod", with_middleware("basicauth.users=ann:$2a$04$" + std::string(53, 'a')));
  IngressFacts facts_{.node_name = "s1", .closes_label_ports = true};
  Rows rows_;
  std::string sites_;
};

using enum Observation::Result;
const std::string kFirst = "a1:20001";

TEST_F(ObservedRoutes, ARouteIsServedOnlyIfAnInstanceHasAnswered) {
  EXPECT_EQ(shown().state(), "pending");
  EXPECT_EQ(targets_to_try({job_}, rows_, {}, facts_).at(kFirst).address, "10.0.0.1:20001");
  EXPECT_EQ(shown({{kFirst, {kNoConnection, "no answer"}}}).refusal(),
            "the ingress on node s1 cannot connect to port 20001 of node c1 (no answer)");
  EXPECT_EQ(shown().state(), "unreachable") << "a new leader has tried nothing yet";
  EXPECT_EQ(shown({{kFirst, {kNoHttp, "it speaks SSH"}}}).refusal(),
            "the ingress on node s1 gets no answer in HTTP from port 20001 of node c1 (it speaks SSH)");
  EXPECT_EQ(shown({{kFirst, {kAnswered}}}).state(), "served");
  EXPECT_EQ(shown({{kFirst, {kUnknown}}}).state(), "served");

  job_.instances.push_back(job_.instances[0]);
  job_.instances[1].alloc_id = "a2";
  const schema::IngressRoute partly = shown({{kFirst, {kAnswered}}, {"a2:20001", {kNoConnection, "refused"}}});
  EXPECT_EQ(partly.state(), "served");
  EXPECT_THAT(partly.obstacle(), HasSubstr("refused"));

  facts_.outage = "it is down";
  EXPECT_EQ(shown({{kFirst, {kAnswered}}}).refusal(), "it is down");
}

TEST_F(ObservedRoutes, AnInstanceIsRelayedWhileOnlyThatWorks) {
  facts_.relays = job_.instances[0].node_relays = true;
  EXPECT_FALSE(shown().relayed());
  EXPECT_THAT(sites_, HasSubstr("web.service.prod"));

  EXPECT_TRUE(shown({{kFirst, {kAnswered, "", true}}}).relayed());
  const std::string socket = rows_.at("prod/shop").routes(0).relays(0).socket();
  EXPECT_THAT(sites_, HasSubstr(R"("Lookup":"","Upstreams":["unix//secrets/)" + socket));

  job_.instances[0].alloc_id = "a2";
  EXPECT_TRUE(shown().relayed()) << "its successor on that node starts so";
  EXPECT_THAT(shown().relays(), IsEmpty()) << "a reply names no socket";
  EXPECT_FALSE(shown({{"a2:20001", {kAnswered, "", false}}}).relayed());

  job_.instances[0].node_relays = false;
  EXPECT_FALSE(shown({{"a2:20001", {kAnswered, "", true}}}).relayed());
}

TEST_F(ObservedRoutes, AnEdgeNodeChangesItsWayWithoutAReload) {
  facts_.relays = job_.instances[0].node_relays = job_.instances[0].node_is_edge = true;
  EXPECT_TRUE(shown().relayed());
  const std::string relayed_sites = sites_;

  EXPECT_FALSE(shown({{kFirst, {kAnswered, "", false}}}).relayed());
  EXPECT_EQ(rows_.at("prod/shop").routes(0).relays(0).direct(), "10.0.0.1:20001");
  EXPECT_EQ(sites_, relayed_sites);
  EXPECT_TRUE(targets_to_try({job_}, rows_, rows_, facts_).at(kFirst).stored) << "a new leader sends it nothing";
  EXPECT_FALSE(shown().relayed());
}

TEST_F(ObservedRoutes, AnAddressThatMayBeAnotherHostsIsNotConnectedTo) {
  Instance& instance = job_.instances[0];
  facts_.relays = instance.node_relays = true;
  const auto is_avoided = [&] {
    const bool is_relayed = shown({{kFirst, {kAnswered, "", false}}}).relayed();
    EXPECT_NE(is_relayed, targets_to_try({job_}, rows_, {}, facts_).at(kFirst).tries_direct);
    return is_relayed;
  };

  instance.address_is_shared = true;
  EXPECT_TRUE(is_avoided());
  instance.address_is_shared = instance.node_ports[0].is_dynamic = false;
  EXPECT_FALSE(is_avoided());
  instance.node_is_edge = true;
  EXPECT_TRUE(is_avoided());
  instance.address = "203.0.113.7";
  EXPECT_FALSE(is_avoided());
}

TEST_F(ObservedRoutes, OnlyAPortOfItsOwnAllocationIsRelayed) {
  facts_.relays = job_.instances[0].node_relays = true;
  job_.instances[0].port = 22;
  EXPECT_FALSE(shown({{"a1:22", {kAnswered, "", true}}}).relayed());
  EXPECT_FALSE(targets_to_try({job_}, rows_, {}, facts_).at("a1:22").tries_relay);
}

TEST_F(ObservedRoutes, ARouteWithoutAHealthyInstanceSaysWhy) {
  job_.instances[0].is_healthy = false;
  EXPECT_THAT(shown().refusal(), HasSubstr("a check fails for port 20001 of node c1"));
  job_.instances.clear();
  EXPECT_EQ(shown().reach(), "unhealthy");
  job_.declared.services[0].has_count_zero = true;
  EXPECT_EQ(shown().reach(), "idle");
}

TEST_F(ObservedRoutes, ALoginIsNamedOnlyIfNoFilterCanCloseItsPort) {
  Instance& instance = job_.instances[0];
  EXPECT_EQ(shown().bypass(), "");
  facts_.unmarked_node = "s1";
  EXPECT_EQ(shown().bypass_cause(), "ingress");
  instance.node_guards = false;
  EXPECT_EQ(shown().bypass_cause(), "node");

  instance.node_ports[0].scope = model::PortScope::kOpen;
  EXPECT_EQ(shown().bypass(), "");
  instance.node_ports[0].scope.reset();
  EXPECT_EQ(shown().bypass(), "port 20001 of node c1 is open");

  job_ = running("prod", {"steppe.https=a.org"});
  EXPECT_EQ(shown().bypass(), "");
}

TEST_F(ObservedRoutes, AServiceWhoseNameIsTakenIsUnserved) {
  const Rows rows = make_route_table({running("first", {"steppe.https=a.org"}, 20002), job_}, {}, {}).rows;
  EXPECT_THAT(unserved_services(rows.at("first/shop")), ElementsAre());
  EXPECT_THAT(unserved_services(rows.at("prod/shop")), ElementsAre("web"));
}

TEST_F(ObservedRoutes, NoRouteLeadsToAPrivatePortOfAnotherNamespace) {
  std::vector<AskingJob> jobs{job_, running("test", {"steppe.https=b.org"}, 20002),
                              running("third", {"steppe.https=c.org"})};
  jobs[1].instances[0].routes[0].port = 20001;
  jobs[2].instances[0].address = jobs[2].instances[0].node_ports[0].address = "10.0.0.2";
  refuse_foreign_ports(jobs, facts_);

  const std::string sites = make_route_table(jobs, {}, {}).sites;
  EXPECT_THAT(sites, testing::AllOf(HasSubstr("a.org"), testing::Not(HasSubstr("b.org")), HasSubstr("c.org")));
}

TEST_F(ObservedRoutes, JobsWithOneHostAndPathShareIt) {
  shown();
  std::vector<schema::IngressRoutes> rows{rows_.at("prod/shop")};
  EXPECT_THAT(addresses_in(rows[0]), ElementsAre("a.org"));
  EXPECT_THAT(unshared_addresses_in(tagged("copy", {"steppe.https=A.org/Api"})), ElementsAre("a.org/api"));
  EXPECT_THAT(unshared_addresses_in(tagged("copy", {"steppe.https=a.org", "steppe.share"})), IsEmpty());

  rows.emplace_back(rows[0]).set_job_id("copy");
  note_shared_routes(rows);
  EXPECT_THAT(rows[0].routes(0).shared_with(), ElementsAre("copy"));
}

TEST_F(ObservedRoutes, AMiddlewareStripsOneOfItsPrefixesAndLeavesASlash) {
  EXPECT_THAT(make_route_table({running("prod", with_middleware("stripprefix.prefixes=/api/,/v1.0"))}, {}, {}).sites,
              HasSubstr(R"j("StripPrefixes":["/api","/v1.0"],"StripPatterns":["(?i)^(/api|/v1[.]0)(/|$)"])j"));
}

TEST_F(ObservedRoutes, AFailingNameSitsOutTheChangesOfOthers) {
  FailingNames names;
  MonoTime now;
  RouteTable table = make_route_table({job_}, {}, {});
  const auto is_withheld = [&](const std::string& change, const std::string& run = "first") {
    now = now + FailingNames::kTimeToOrder;
    table.sites += change;
    return names.withhold(table, run, now).contains("a.org");
  };
  EXPECT_FALSE(is_withheld("x"));

  schema::IngressRoutes& row = table.rows.at("prod/shop");
  row.mutable_routes(0)->mutable_probe()->set_certificate("missing");
  row.mutable_routes(0)->mutable_probe()->set_problem_type("dns");
  EXPECT_FALSE(is_withheld(""));
  EXPECT_TRUE(is_withheld("x"));
  EXPECT_TRUE(is_withheld("x"));
  EXPECT_FALSE(names.is_due(now));

  now = now + FailingNames::kPause;
  EXPECT_TRUE(names.is_due(now));
  EXPECT_FALSE(is_withheld("x"));
  EXPECT_TRUE(is_withheld("x"));
  row.set_job_modify_index(7);
  EXPECT_FALSE(is_withheld("x"));
  EXPECT_TRUE(is_withheld("x"));
  EXPECT_FALSE(is_withheld("", "second"));
  EXPECT_EQ(make_route_table({job_}, {}, {}, {"a.org"}).sites, "[]");
}

TEST_F(ObservedRoutes, TheStoredRowOpens) {
  schema::IngressRoutes row;
  ASSERT_TRUE(row.ParseFromString(io::read_path("tests/data/ingress-routes-1-observed", Bytes::kib(4)).value()));
  EXPECT_EQ(row.routes(0).reach(), "blocked");
  EXPECT_EQ(row.routes(0).obstacle(), "no answer");
  EXPECT_EQ(row.routes(0).bypass(), "port 20001 of node c1 is open");
  EXPECT_EQ(row.routes(0).bypass_cause(), "port");
}

}  // namespace
}  // namespace steppe::ingress
