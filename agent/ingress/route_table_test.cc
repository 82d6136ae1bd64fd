#include "agent/ingress/route_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/loaded_routes.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/io/path_file.h"

namespace steppe::ingress {
namespace {

using testing::HasSubstr;
using testing::Not;

AskingJob asking(const std::string& space, uint64_t created, const std::vector<std::string>& tags) {
  schema::Job job;
  schema::Service& service = *job.add_task_groups()->add_services();
  service.set_name("web");
  service.mutable_tags()->Add(tags.begin(), tags.end());
  return {
      .space = space, .id = "job" + std::to_string(created), .create_index = created, .declared = Declared::of(job)};
}

std::string state_of(const RouteTable& table, const std::string& id, int route = 0) {
  return table.rows.contains(id) ? table.rows.at(id).routes(route).state() : "";
}

TEST(RouteTable, AnOlderJobOfAnotherNamespaceCannotTakeAName) {
  AskingJob holder = asking("prod", 9, {"steppe.https=a.org"});
  const AskingJob other = asking("test", 1, {"steppe.https=A.org/login"});
  RouteTable table = make_route_table({holder}, {}, {});
  table = make_route_table({holder, other}, {}, table.rows);
  EXPECT_EQ(state_of(table, "prod/job9"), "served");
  EXPECT_EQ(state_of(table, "test/job1"), "taken");
  EXPECT_THAT(table.sites, Not(HasSubstr("login")));

  holder.is_stopped = true;
  table = make_route_table({holder, other}, {}, table.rows);
  EXPECT_EQ(state_of(table, "prod/job9"), "stopped");
  EXPECT_EQ(table.sites, "[]");

  EXPECT_EQ(state_of(make_route_table({other}, {}, table.rows), "test/job1"), "served");
}

TEST(RouteTable, ANameFromAVariableIsHeldWhileNoInstanceRuns) {
  AskingJob holder = asking("prod", 9, {"steppe.https=${NOMAD_META_host}"});
  holder.instances = {{"web", routes_of({"steppe.https=a.org"}), "10.0.0.1", 80, true}};
  const RouteTable first = make_route_table({holder}, {}, {});

  holder.instances.clear();
  const RouteTable table = make_route_table({holder, asking("test", 1, {"steppe.https=a.org"})}, {}, first.rows);
  EXPECT_EQ(state_of(table, "test/job1"), "taken");
}

TEST(RouteTable, ARefusedPathIsNotServedByAShorterOne) {
  const RouteTable table = make_route_table(
      {asking("prod", 1, {"steppe.https=a.org"}), asking("prod", 2, {"urlprefix-a.org/admin auth=staff"})}, {}, {});
  EXPECT_THAT(table.sites, HasSubstr(R"("Routes":[{"Path":"/admin","Closed":true)"));
  EXPECT_THAT(table.sites, HasSubstr(R"({"Path":"","Closed":false)"));
  EXPECT_EQ(state_of(table, "prod/job2"), "refused");
}

TEST(RouteTable, ATraefikRuleMustBeEnabledUnlessItIsServedAlready) {
  const std::string rule = "traefik.http.routers.a.rule=Host(`a.org`)";
  AskingJob job = asking("prod", 1, {rule});
  RouteTable table = make_route_table({job}, {}, {});
  EXPECT_THAT(table.rows.at("prod/job1").routes(0).refusal(), HasSubstr("traefik.enable=true"));

  const auto state_after_restart = [&] {
    for (const bool is_stopped : {true, false}) {
      job.is_stopped = is_stopped;
      table = make_route_table({job}, {}, table.rows);
    }
    return state_of(table, "prod/job1");
  };
  EXPECT_EQ(state_after_restart(), "refused");
  EXPECT_EQ(table.sites, "[]");

  table = make_route_table({asking("prod", 1, {rule, "traefik.enable=true"})}, {}, {});
  EXPECT_EQ(state_after_restart(), "served");
}

TEST(RouteTable, APathOfAPrivateNameIsPublicOnlyByItsOption) {
  const std::string sites = make_route_table({asking("a", 1, {"steppe.https=a.lan, a.lan/x public"})}, {}, {}).sites;
  EXPECT_THAT(sites, HasSubstr(R"("Public":true,"Logins":[]},{"Path":"")"));
  EXPECT_EQ(sites.find("Public"), sites.rfind("Public"));
  EXPECT_EQ(state_of(make_route_table({asking("a", 1, {"steppe.https=a.lan publik"})}, {}, {}), "a/job1"), "refused");
}

TEST(RouteTable, AnotherNamespaceCannotCloseAName) {
  const RouteTable table = make_route_table(
      {asking("prod", 1, {"steppe.https=a.org"}), asking("test", 2, {"urlprefix-a.org/ auth=staff"})}, {}, {});
  EXPECT_EQ(state_of(table, "prod/job1"), "served");
}

TEST(RouteTable, DnsIsUsedOnlyIfItHasJustTheInstancesThatAsk) {
  AskingJob job = asking("prod", 1, {"steppe.https=a.org"});
  const std::vector<Route> routes = job.declared.services[0].routes;
  job.instances = {
      {"web", routes, "10.0.0.1", 80, true}, {"web", routes, "10.0.0.2", 80, false}, {"web", routes, "x {", 80, true}};
  const std::string name = lookup_name("prod", "web"), listed = R"("Lookup":"","Upstreams":["10.0.0.1:80"])";
  EXPECT_THAT(make_route_table({job}, {{name, 3}}, {}).sites,
              HasSubstr(R"("web.service.prod.ns.consul.","Upstreams":[])"));
  EXPECT_THAT(make_route_table({job}, {{name, 4}}, {}).sites, HasSubstr(listed));

  job.declared.services[0].has_canary_tags = true;
  EXPECT_THAT(make_route_table({job}, {{name, 3}}, {}).sites, HasSubstr(listed));
}

TEST(RouteTable, AJobWithTooManyRoutesHasNoneAndKeepsItsNames) {
  std::vector<std::string> tags(101);
  for (size_t i = 0; i < tags.size(); ++i) tags[i] = "steppe.https=a.org/" + std::to_string(i);
  const Rows before = make_route_table({asking("prod", 1, {"steppe.https=a.org"})}, {}, {}).rows;
  const RouteTable table =
      make_route_table({asking("prod", 1, tags), asking("test", 2, {"steppe.https=a.org"})}, {}, before);
  EXPECT_EQ(state_of(table, "test/job2"), "taken");
  EXPECT_EQ(table.sites, "[]");
  EXPECT_EQ(state_of(table, "prod/job1"), "refused");
}

TEST(RouteTable, AStoredRowStillHoldsItsName) {
  const Result<std::string> stored = io::read_path("tests/data/ingress-routes-1", Bytes::kib(4));
  ASSERT_TRUE(stored.ok());
  Rows before;
  ASSERT_TRUE(before["prod/job9"].ParseFromString(*stored));
  EXPECT_EQ(before["prod/job9"].routes(0).probe().certificate(), "valid");

  const RouteTable table = make_route_table(
      {asking("prod", 9, {"steppe.https=a.org"}), asking("test", 1, {"steppe.https=a.org"})}, {}, before);
  EXPECT_EQ(state_of(table, "test/job1"), "taken");
}

TEST(RouteTable, AStoredProbeKnowsWhereItsNameLed) {
  Rows::mapped_type row;
  ASSERT_TRUE(row.ParseFromString(io::read_path("tests/data/ingress-routes-1-named", Bytes::kib(4)).value()));
  EXPECT_EQ(row.routes(0).probe().named_node(), "s1");
  EXPECT_EQ(row.routes(0).probe().named_address(), "192.0.2.1");
}

TEST(IngressJob, TakesSettingsByName) {
  JobSettings settings{.image = "caddy:1"};
  ASSERT_TRUE(change_setting(settings, "image", "").ok());
  EXPECT_EQ(settings.image, JobSettings().image);

  ASSERT_TRUE(change_setting(settings, "acme_ca", "# Issuer\n-----BEGIN CERTIFICATE-----\n").ok());
  EXPECT_EQ(settings.acme_ca, "-----BEGIN CERTIFICATE-----\n");
  ASSERT_TRUE(change_setting(settings, "acme_ca", "{}").ok());
  EXPECT_THAT(job_text(settings).error().message(), HasSubstr("must be a PEM file"));

  EXPECT_THAT(change_setting(settings, "mail", "a@b.org").error().message(), HasSubstr("no setting \"mail\""));
}

TEST(IngressJob, ParsesWithItsSettingsInItsMeta) {
  const JobSettings settings{.acme_ca = "-----BEGIN CERTIFICATE-----\nAA==\n", .email = "a@b.org", .node = "s1"};
  const Result<schema::Job> job = jobspec::parse("ingress", job_text(settings).value_or(""), {});
  ASSERT_TRUE(job.ok()) << job.error().message();
  EXPECT_EQ(job->namespace_(), kNamespace);
  EXPECT_EQ(job->meta().at("acme_ca"), settings.acme_ca);
  EXPECT_EQ(job->task_groups(0).services(0).name(), kService);

  EXPECT_FALSE(job_text({.email = "a@b.org }"}).ok());
  EXPECT_FALSE(job_text({.acme_directory = "http://a.org"}).ok());
}

TEST(IngressJob, KnowsTheFileOfAnEarlierRelease) {
  const JobSettings settings{.image = "caddy:1", .acme_directory = "https://acme.test"};
  const std::string earlier = io::read_path("tests/data/ingress-job-1", Bytes::kib(16)).value();
  EXPECT_TRUE(is_shipped_text(earlier, settings));
  EXPECT_TRUE(is_shipped_text(job_text(settings).value(), settings));
  EXPECT_FALSE(is_shipped_text(earlier + "# mine", settings));

  EXPECT_FALSE(reports_loads(jobspec::parse("ingress", earlier, {}).value()));
  EXPECT_TRUE(reports_loads(jobspec::parse("ingress", job_text(settings).value(), {}).value()));
  EXPECT_THAT(make_route_table({asking("a", 1, {"steppe.https=log"})}, {}, {}).sites, HasSubstr(R"("Host":"Log")"));
}

TEST(LoadedRoutes, ARouteIsServedOnceAFileWithItsLatestChangeIsLoaded) {
  Rows rows;
  const auto states = [&](const std::string& tag, uint64_t variable_index, const LoadState& seen) {
    RouteTable table = make_route_table({asking("a", 1, {"steppe.https=a.org", tag})}, {}, rows);
    mark_unloaded_routes(table.rows, rows, seen, variable_index);
    rows = table.rows;
    return state_of(table, "a/job1") + " " + state_of(table, "a/job1", 1);
  };
  const auto report = [](const std::string& text) { return read_load_reports({std::string(kReportPrefix) + text}); };
  const std::string first = "urlprefix-b.org/x", changed = first + " strip=/x";

  EXPECT_EQ(states(first, 5, report("loaded 4 ")), "pending pending");
  EXPECT_EQ(states(first, 7, report("loaded 5 ")), "served served");
  EXPECT_EQ(states(changed, 9, report("loaded 7 ")), "served pending");
  EXPECT_EQ(states(changed, 9, report("refused 9 Error: no such directive")), "served failed");
  EXPECT_EQ(states(changed, 9, {}), "served failed");
  EXPECT_EQ(rows.at("steppe/ingress").load_failure(), "no such directive");
  EXPECT_EQ(states(changed, 9, report("loaded 9")), "served served");
  EXPECT_FALSE(rows.contains("steppe/ingress"));

  schema::TaskState task;
  task.add_events()->set_type("Task hook failed");
  EXPECT_EQ(states(first, 11, read_load_events(task)), "failed failed");
  task.add_events()->set_type("Task hook message");
  EXPECT_EQ(states(first, 11, read_load_events(task)), "served served");
}

TEST(LoadedRoutes, TheStoredRowOpens) {
  schema::IngressRoutes row;
  ASSERT_TRUE(row.ParseFromString(io::read_path("tests/data/ingress-routes-1-loaded", Bytes::kib(4)).value()));
  EXPECT_EQ(row.load_failure(), "no such directive");
  EXPECT_EQ(row.routes(0).digest(), "0123abcd");
  EXPECT_EQ(row.routes(0).variable_index(), 7U);
}

}  // namespace
}  // namespace steppe::ingress
