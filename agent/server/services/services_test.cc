#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/server/services/service_rows.h"
#include "agent/server/test_cluster.h"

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

  TestCluster c;
  std::string node, alloc;
};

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
