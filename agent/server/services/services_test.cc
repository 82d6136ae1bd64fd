#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/server/services/erased_keys.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/test_cluster.h"
#include "init/io/scope.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

class ServicesOfCluster : public testing::Test {
 protected:
  ServicesOfCluster() {
    c.make_keys();
    node = c.add_node();
    c.call<Method::kJobRegister>(registration(test_job("shop")));
    c.settle();
    c.obey(node);
    alloc = c.allocs("shop").at(0).id();
  }
  schema::CatalogReportRequest report_of(const std::string& by) const {
    schema::CatalogReportRequest request;
    request.set_node_id(by);
    request.set_secret_id("secret-" + by);
    schema::ServiceSet& set = *request.add_sets();
    set.set_id(alloc);
    set.set_namespace_("claimed");
    schema::ServiceInstance& service = *set.add_services();
    service.set_id("one");
    service.set_name("web");
    service.set_provider("nomad");
    return request;
  }
  int listed() {
    schema::ServiceRequest request;
    request.set_name("web");
    return c.call<Method::kServiceGet>(request).services_size();
  }
  bool put(const std::string& key, std::optional<uint64_t> cas = {}) {
    schema::KvWriteRequest request;
    request.set_key(key);
    request.set_value("value of " + key);
    if (cas) request.set_cas(*cas);
    return c.call<Method::kKvWrite>(request).done();
  }

  uint64_t index_below(const std::string& prefix) {
    schema::KvReadRequest request;
    request.set_key(prefix);
    request.set_recurse(true);
    return c.call<Method::kKvRead>(request).meta().index();
  }
  void erase(const std::string& key) {
    schema::KvWriteRequest request;
    request.set_key(key);
    request.set_erase(true);
    c.call<Method::kKvWrite>(request);
  }
  void set_disconnect(bool replace) {
    schema::Job job = test_job("shop");
    job.mutable_task_groups(0)->mutable_disconnect()->set_lost_after(Duration(1h).count());
    job.mutable_task_groups(0)->mutable_disconnect()->set_replace(replace);
    c.call<Method::kJobRegister>(registration(job));
    c.settle();
    c.obey(node);
    c.call<Method::kCatalogReport>(report_of(node));
  }

  // A report of a service that the node itself has, with that id and port.
  schema::CatalogReportRequest outside_report(const std::string& id, int port, size_t tag_bytes = 1) const {
    schema::CatalogReportRequest request = report_of(node);
    request.mutable_sets(0)->set_id(std::format("node/{}/{}", node, id));
    request.mutable_sets(0)->mutable_services(0)->set_port(port);
    request.mutable_sets(0)->mutable_services(0)->add_tags(std::string(tag_bytes, 't'));
    return request;
  }
  int64_t stored_port(const std::string& id) {
    return stored_services(c.snapshot(), std::format("node/{}/{}", node, id)).value().services(0).port();
  }
  io::Task<void> send(schema::CatalogReportRequest request, size_t& taken) {
    const auto reply = co_await c.dispatcher->call<Method::kCatalogReport>(request, c.context());
    taken += reply.ok() ? 1 : 0;
  }
  // Returns how many were taken.
  size_t send_at_once(const std::vector<schema::CatalogReportRequest>& requests) {
    size_t taken = 0;
    io::Scope senders(c.loop);
    for (const schema::CatalogReportRequest& request : requests) senders.spawn(send(request, taken));
    c.run(senders.join());
    return taken;
  }

  TestCluster c;
  std::string node, alloc;
};

TEST_F(ServicesOfCluster, ReportsThatArriveDuringACommitShareTheNextEntry) {
  std::vector<schema::CatalogReportRequest> reports;
  for (int i = 1; i <= 50; ++i) reports.push_back(outside_report(std::to_string(i), i));
  const size_t before = c.log.entries.size();

  EXPECT_EQ(send_at_once(reports), 50U);
  EXPECT_EQ(c.log.entries.size(), before + 2);
  for (int i = 1; i <= 50; ++i) EXPECT_EQ(stored_port(std::to_string(i)), i);

  EXPECT_EQ(send_at_once(reports), 50U);
  EXPECT_EQ(c.log.entries.size(), before + 2);
}

TEST_F(ServicesOfCluster, TheLastReportCountsAlsoIfItSaysWhatWasStoredBefore) {
  c.call<Method::kCatalogReport>(outside_report("a", 1));

  EXPECT_EQ(send_at_once({outside_report("a", 2), outside_report("a", 3), outside_report("a", 1)}), 3U);
  EXPECT_EQ(stored_port("a"), 1);
}

TEST_F(ServicesOfCluster, ReportsThatExceedAnEntryTogetherAreAllStored) {
  std::vector<schema::CatalogReportRequest> reports;
  for (int i = 1; i <= 50; ++i) reports.push_back(outside_report(std::to_string(i), i, 100 << 10));

  EXPECT_EQ(send_at_once(reports), 50U);
  EXPECT_EQ(stored_port("50"), 50);
}

TEST_F(ServicesOfCluster, EachReportOfAFailedEntryIsRefused) {
  c.log.room = c.log.entries.size() + 1;
  EXPECT_EQ(send_at_once({outside_report("a", 1), outside_report("b", 2), outside_report("c", 3)}), 1U);

  c.log.room = SIZE_MAX;
  EXPECT_EQ(send_at_once({outside_report("b", 2), outside_report("c", 3)}), 2U);
  EXPECT_EQ(stored_port("c"), 3);
}

TEST_F(ServicesOfCluster, AnEndpointEndsWithItsAllocationWithoutAWordFromItsNode) {
  c.call<Method::kCatalogReport>(report_of(node));
  EXPECT_EQ(listed(), 1);
  schema::JobDeregisterRequest stop;
  stop.set_job_id("shop");
  c.call<Method::kJobDeregister>(stop);
  c.settle();
  EXPECT_EQ(listed(), 0);
  c.call<Method::kCatalogReport>(report_of(node));
  EXPECT_EQ(listed(), 0);
  c.run_for(1s);
  EXPECT_FALSE(stored_services(c.snapshot(), alloc));
}

TEST_F(ServicesOfCluster, AndWithItsNode) {
  c.call<Method::kCatalogReport>(report_of(node));
  EXPECT_EQ(listed(), 1);
  c.run_for(10min);
  EXPECT_EQ(listed(), 0);
}

TEST_F(ServicesOfCluster, ANodeThatRegistersAgainKeepsItsServices) {
  c.call<Method::kCatalogReport>(report_of(node));
  schema::NodeRegisterRequest again;
  *again.mutable_node() = c.snapshot().node(*NodeId::parse(node))->decode();
  again.mutable_node()->set_secret_id("secret-" + node);
  again.mutable_node()->set_status("initializing");
  c.call<Method::kNodeRegister>(again);

  ASSERT_EQ(c.snapshot().node(*NodeId::parse(node))->status(), state::NodeStatus::kInitializing);
  EXPECT_EQ(listed(), 1);
}

TEST_F(ServicesOfCluster, ADisconnectedNodeKeepsWhatIsNotReplacedUntilItIsLost) {
  set_disconnect(false);
  c.run_for(10min);
  ASSERT_EQ(c.snapshot().node(*NodeId::parse(node))->status(), state::NodeStatus::kDisconnected);
  EXPECT_EQ(listed(), 1);

  c.run_for(55min);
  EXPECT_EQ(listed(), 0);
}

TEST_F(ServicesOfCluster, ADisconnectedNodeLosesWhatIsReplaced) {
  set_disconnect(true);
  EXPECT_EQ(listed(), 1);
  c.run_for(10min);
  ASSERT_EQ(c.snapshot().node(*NodeId::parse(node))->status(), state::NodeStatus::kDisconnected);
  EXPECT_EQ(listed(), 0);
}

TEST_F(ServicesOfCluster, ASetThatIsTooLargeDoesNotHoldUpTheOthers) {
  schema::CatalogReportRequest request = report_of(node);
  schema::ServiceSet& large = *request.add_sets() = request.sets(0);
  large.set_id("node/" + node + "/large");
  large.mutable_services(0)->add_tags(std::string(600 << 10, 'x'));
  c.call<Method::kCatalogReport>(request);

  EXPECT_EQ(listed(), 1);
  EXPECT_FALSE(stored_services(c.snapshot(), large.id()));
}

TEST_F(ServicesOfCluster, ANodeGetsTheIntentionsWithAWholeCopyAndAtOnceIfItLacksThem) {
  schema::CatalogWatchRequest next;
  next.set_node_id(node);
  next.set_secret_id("secret-" + node);
  const schema::CatalogWatchReply whole = c.call<Method::kCatalogWatch>(next);
  EXPECT_TRUE(whole.intentions().allows_by_default());

  next.set_history(whole.history());
  next.mutable_query()->set_min_query_index(whole.meta().index());
  const MonoTime asked = c.loop.now();
  const schema::CatalogWatchReply changes = c.call<Method::kCatalogWatch>(next);
  EXPECT_TRUE(changes.intentions().allows_by_default());
  EXPECT_EQ(changes.meta().index(), whole.meta().index());
  EXPECT_LT(c.loop.now() - asked, 1s);
}

TEST_F(ServicesOfCluster, TheIndexOfAPrefixFollowsItsOwnKeysOnly) {
  for (const char* key : {"config/a", "config/b", "status"}) put(key);
  const uint64_t first = index_below("config/");
  put("status");
  erase("status");
  EXPECT_EQ(index_below("config/"), first);

  erase("config/a");
  const uint64_t second = index_below("config/");
  EXPECT_GT(second, first);
  erase("config/b");
  EXPECT_GT(index_below("config/"), second);
}

TEST(ErasedKeys, WhatIsForgottenOrWasNotSeenCountsAsErased) {
  ErasedKeys erased;
  erased.advance(5, 6);
  erased.note("a/1");
  EXPECT_EQ(erased.last_below("a/"), 6U);
  EXPECT_EQ(erased.last_below("b/"), 5U);

  erased.catch_up(9);
  EXPECT_EQ(erased.last_of("b/1"), 9U);
  erased.advance(9, 10);
  for (size_t i = 0; i <= ErasedKeys::kMostKept; ++i) erased.note(std::to_string(i));
  EXPECT_EQ(erased.last_of("0"), 10U);
}

TEST_F(ServicesOfCluster, ANodeSpeaksForItsOwnAllocationsOnlyAndRepeatsCostNoEntry) {
  c.call<Method::kCatalogReport>(report_of(c.add_node("other")));
  EXPECT_EQ(listed(), 0);
  schema::CatalogReportRequest forged = report_of(node);
  forged.set_secret_id("guess");
  EXPECT_EQ(c.failure<Method::kCatalogReport>(forged).http_status(), 403);
  c.settle();
  c.call<Method::kCatalogReport>(report_of(node));
  const size_t entries = c.log.entries.size();
  c.call<Method::kCatalogReport>(report_of(node));
  EXPECT_EQ(c.log.entries.size(), entries);
}

TEST_F(ServicesOfCluster, AWatchGetsOnlyWhatChangedAlsoAfterARefusedEntry) {
  schema::CatalogWatchRequest next;
  next.set_node_id(node);
  EXPECT_EQ(c.failure<Method::kCatalogWatch>(next).http_status(), 403);
  next.set_secret_id("secret-" + node);
  const schema::CatalogWatchReply whole = c.call<Method::kCatalogWatch>(next);
  ASSERT_TRUE(whole.whole());
  EXPECT_FALSE(put("key", 99));
  c.call<Method::kCatalogReport>(report_of(node));
  next.set_history(whole.history());
  next.mutable_query()->set_min_query_index(whole.meta().index());
  const schema::CatalogWatchReply changes = c.call<Method::kCatalogWatch>(next);
  EXPECT_FALSE(changes.whole());
  ASSERT_EQ(changes.sets_size(), 1);
  EXPECT_EQ(changes.sets(0).id(), alloc);
  next.set_history("of another cluster");
  EXPECT_TRUE(c.call<Method::kCatalogWatch>(next).whole());
}

TEST_F(ServicesOfCluster, KeysAreSealedAndHaveConsulsRules) {
  for (const char* key : {"a/1", "a/2", "ab", "ü b/../c"}) EXPECT_TRUE(put(key, 0));
  EXPECT_FALSE(put("a/1", 0));
  for (const std::string& entry : c.log.entries) EXPECT_FALSE(entry.contains("value of"));
  schema::KvWriteRequest erase;
  erase.set_key("a/");
  erase.set_erase(true);
  erase.set_recurse(true);
  c.call<Method::kKvWrite>(erase);
  schema::KvReadRequest all;
  all.set_recurse(true);
  const schema::KvReadReply left = c.call<Method::kKvRead>(all);
  ASSERT_EQ(left.pairs_size(), 2);
  EXPECT_EQ(left.pairs(1).value(), "value of ü b/../c");
  EXPECT_TRUE(put("ab", left.pairs(0).modify_index()));
  schema::KvWriteRequest large;
  large.set_key("large");
  large.set_value(std::string((512 << 10) + 1, 'x'));
  EXPECT_EQ(c.failure<Method::kKvWrite>(large).http_status(), 413);
}

}  // namespace
}  // namespace steppe::server
