// What the API finds and follows: search, filters on lists, events, statuses.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "agent/schema/api.pb.h"
#include "agent/server/events/event_log.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

std::vector<std::string> matches(const schema::SearchReply& reply, const std::string& context) {
  const auto found = reply.matches().find(context);
  if (found == reply.matches().end()) return {"(no such context)"};
  return {found->second.items().begin(), found->second.items().end()};
}

schema::SearchReply search(TestCluster& cluster, const std::string& prefix, const std::string& context = "all") {
  schema::SearchRequest request;
  request.mutable_query()->set_prefix(prefix);
  request.set_context(context);
  return cluster.call<Method::kSearchPrefixSearch>(request);
}

TEST(Search, findsWhateverAnIdNames) {
  TestCluster cluster;
  const std::string node = cluster.add_node();
  cluster.call<Method::kJobRegister>(registration(test_job("web")));
  cluster.call<Method::kJobRegister>(registration(test_job("web-two")));
  cluster.settle();
  EXPECT_EQ(matches(search(cluster, "web"), "jobs"), (std::vector<std::string>{"web", "web-two"}));
  EXPECT_EQ(matches(search(cluster, "web"), "allocs"), std::vector<std::string>{"(no such context)"})
      << "no UUID begins so";
  EXPECT_EQ(matches(search(cluster, node), "nodes"), std::vector<std::string>{node});
  // An odd number of digits, as people copy them.
  EXPECT_EQ(matches(search(cluster, node.substr(0, 7)), "nodes"), std::vector<std::string>{node});
  const std::string alloc = cluster.allocs("web")[0].id();
  EXPECT_EQ(matches(search(cluster, alloc.substr(0, 8)), "allocs"), std::vector<std::string>{alloc});
  EXPECT_EQ(matches(search(cluster, "def"), "node_pools"), std::vector<std::string>{"default"});
  schema::SearchRequest wrong;
  wrong.set_context("nodez");
  EXPECT_TRUE(cluster.failure<Method::kSearchPrefixSearch>(wrong).message().ends_with(
      "or 'all' for all contexts; got \"nodez\""));
}

TEST(Search, saysWhenThereIsMore) {
  TestCluster cluster;
  for (int i = 0; i < 21; ++i) cluster.call<Method::kJobRegister>(registration(test_job(std::format("j{}", i))));
  const schema::SearchReply reply = search(cluster, "j", "jobs");
  EXPECT_EQ(matches(reply, "jobs").size(), 20);
  EXPECT_TRUE(reply.truncations().at("jobs"));
  EXPECT_FALSE(search(cluster, "j1", "jobs").truncations().at("jobs"));
}

TEST(Search, findsPartsOfNames) {
  TestCluster cluster;
  schema::Job job = test_job("shop");
  job.mutable_task_groups(0)->mutable_tasks(0)->set_name("Frontend");
  cluster.call<Method::kJobRegister>(registration(job));
  schema::FuzzySearchRequest request;
  request.set_context("jobs");
  request.set_text("ront");
  const schema::FuzzySearchReply reply = cluster.call<Method::kSearchFuzzySearch>(request);
  ASSERT_TRUE(reply.matches().contains("tasks"));
  const schema::FuzzyMatch& found = reply.matches().at("tasks").items(0);
  EXPECT_EQ(found.id(), "Frontend");
  EXPECT_EQ(std::vector<std::string>(found.scope().begin(), found.scope().end()),
            (std::vector<std::string>{"default", "shop", "web"}));
  request.set_text("x");
  EXPECT_EQ(cluster.failure<Method::kSearchFuzzySearch>(request).message(),
            "fuzzy search query must be at least 2 characters, got 1");
}

std::vector<std::string> job_ids(TestCluster& cluster, const std::string& filter, int64_t per_page = 0,
                                 const std::string& token = "") {
  schema::JobListRequest request;
  request.mutable_query()->set_filter(filter);
  request.mutable_query()->set_per_page(per_page);
  request.mutable_query()->set_next_token(token);
  std::vector<std::string> ids;
  const schema::JobListReply reply = cluster.call<Method::kJobList>(request);
  for (const schema::JobListStub& job : reply.jobs()) ids.push_back(job.id());
  if (!reply.meta().next_token().empty()) ids.push_back("next " + reply.meta().next_token());
  return ids;
}

TEST(Lists, filtersSeeTheWholeRowAndPagesCountWhatPassed) {
  TestCluster cluster;
  for (const char* id : {"a", "b", "c", "d"}) {
    schema::Job job = test_job(id);
    (*job.mutable_meta())["team"] = *id == 'b' ? "x" : "y";
    cluster.call<Method::kJobRegister>(registration(job));
  }
  const std::string filter = "Meta.team == y";
  EXPECT_EQ(job_ids(cluster, filter), (std::vector<std::string>{"a", "c", "d"}));
  EXPECT_EQ(job_ids(cluster, filter, 2), (std::vector<std::string>{"a", "c", "next default.d"}));
  EXPECT_EQ(job_ids(cluster, filter, 2, "default.d"), std::vector<std::string>{"d"});
  schema::JobListRequest bad;
  bad.mutable_query()->set_filter("nonsense here");
  EXPECT_TRUE(cluster.failure<Method::kJobList>(bad).message().starts_with(
      "failed to create result paginator: failed to read filter expression: column 10"));
  bad.mutable_query()->set_filter("Nosuch == 1");
  EXPECT_EQ(cluster.failure<Method::kJobList>(bad).http_status(), 400);
}

TEST(Lists, statusesShowWhatChangedLastFirst) {
  TestCluster cluster;
  cluster.add_node();
  for (const char* id : {"one", "two", "three"}) cluster.call<Method::kJobRegister>(registration(test_job(id)));
  cluster.settle();
  cluster.call<Method::kJobRegister>(registration(test_job("one", 2)));
  cluster.settle();
  schema::JobStatusesRequest request;
  request.mutable_query()->set_per_page(1);
  const schema::JobStatusesReply first = cluster.call<Method::kJobStatuses>(request);
  ASSERT_EQ(first.jobs_size(), 1);
  EXPECT_EQ(first.jobs(0).id(), "one");
  EXPECT_EQ(first.jobs(0).group_count_sum(), 2);
  EXPECT_EQ(first.jobs(0).allocs_size(), 2);
  request.mutable_query()->set_next_token(first.meta().next_token());
  request.mutable_query()->set_per_page(0);
  EXPECT_EQ(cluster.call<Method::kJobStatuses>(request).jobs_size(), 2);
  request.Clear();
  request.add_jobs()->set_id("two");
  EXPECT_EQ(cluster.call<Method::kJobStatuses>(request).jobs(0).id(), "two");
}

// Reads lines until it has seen an event of each topic that it waits for.
io::Task<void> read_events(endpoint::Dispatcher& dispatcher, endpoint::CallContext context,
                           schema::EventStreamRequest request, size_t lines, std::string& out) {
  auto stream = co_await dispatcher.open(Method::kEventStream, request, context);
  EXPECT_TRUE(stream.ok());
  for (size_t i = 0; stream.ok() && i < lines; ++i) {
    auto piece = co_await (*stream)->receive({});
    if (!piece.ok() || !*piece) break;
    out += (*piece)->payload();
  }
}

TEST(Events, tellWhatChanged) {
  TestCluster cluster;
  cluster.call<Method::kJobRegister>(registration(test_job("web")));
  schema::EventStreamRequest request;
  request.add_topics("Job:web");
  request.add_topics("Evaluation:web");
  std::string text;
  cluster.run(read_events(*cluster.dispatcher, cluster.context(), request, 2, text));
  EXPECT_TRUE(text.starts_with("{}\n{\"Index\":")) << text;
  EXPECT_TRUE(text.contains(R"("Topic":"Job","Type":"JobRegistered","Key":"web","Namespace":"default")")) << text;
  EXPECT_TRUE(text.contains(R"("Topic":"Evaluation","Type":"JobRegistered")")) << text;
  EXPECT_TRUE(text.contains(R"("Payload":{"Job":{)")) << text;
  request.clear_topics();
  request.add_topics("a:b:c");
  text.clear();
  cluster.run(read_events(*cluster.dispatcher, cluster.context(), request, 1, text));
  EXPECT_EQ(text, "");
}

// A reader that is slower than the log is told so, and never silently skips.
TEST(Events, keepTheLastHundredEntries) {
  TestCluster cluster;
  for (int i = 0; i < 110; ++i) cluster.call<Method::kJobRegister>(registration(test_job(std::format("j{}", i))));
  EventLog log(cluster.loop, 100);
  state::Outcome outcome;
  outcome.log_type = schema::LOG_JOB_REGISTER;
  outcome.changes = {{state::Table::kJobs, state::Change::Kind::kUpsert, {}, std::string("default\0j1", 10)}};
  for (uint64_t index = 1; index <= 150; ++index) {
    outcome.index = index;
    log.applied(cluster.snapshot(), cluster.snapshot(), outcome);
  }
  bool gap = false;
  EXPECT_EQ(log.next(10, gap)->index, 51);
  EXPECT_TRUE(gap);
  EXPECT_EQ(log.next(51, gap)->index, 51);
  EXPECT_FALSE(gap);
  EXPECT_EQ(log.next(151, gap), nullptr);
  EXPECT_EQ(events_of(*log.next(150, gap)).at(0).key, "j1");
  // After a restore nothing is kept, and a reader that starts then has missed nothing.
  outcome.log_type = schema::LOG_RESTORE;
  outcome.index = 200;
  log.applied(cluster.snapshot(), cluster.snapshot(), outcome);
  EXPECT_EQ(log.next(log.first_kept(), gap), nullptr);
  EXPECT_FALSE(gap);
}

}  // namespace
}  // namespace steppe::server
