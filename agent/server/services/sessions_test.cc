#include <gtest/gtest.h>

#include <fstream>

#include "agent/server/services/key_rows.h"
#include "agent/server/test_cluster.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using SessionRequest = schema::SessionApplyRequest;

struct KeyStep {
  std::string verb, key, session = {}, value = "v";
  uint64_t index = 0;
};

schema::KvTransactRequest transaction_of(const std::vector<KeyStep>& steps) {
  schema::KvTransactRequest request;
  for (const KeyStep& step : steps) {
    schema::KvOperation& operation = *request.add_operations();
    operation.set_verb(step.verb);
    operation.set_key(step.key);
    operation.set_session(step.session);
    operation.set_value(step.value);
    operation.set_index(step.index);
  }
  return request;
}

class Sessions : public testing::Test {
 protected:
  Sessions() {
    c.make_keys();
    node = c.add_node("n");
  }

  struct Options {
    std::string ttl = {}, behavior = "release", check = {};
    Duration delay{};
  };
  static SessionRequest creation(const Options& options) {
    SessionRequest request;
    schema::KvSession& session = *request.mutable_session();
    session.set_node("n");
    session.set_ttl(options.ttl);
    session.set_behavior(options.behavior);
    session.set_lock_delay_ns(options.delay.count());
    if (!options.check.empty()) session.add_node_checks(options.check);
    return request;
  }
  static SessionRequest order(SessionRequest::Verb verb, const std::string& id) {
    SessionRequest request;
    request.set_verb(verb);
    request.mutable_session()->set_id(id);
    return request;
  }

  std::string create(const Options& options) { return c.call<Method::kSessionApply>(creation(options)).session().id(); }
  void destroy(const std::string& id) { c.call<Method::kSessionApply>(order(SessionRequest::DESTROY, id)); }
  bool lives(const std::string& id) { return live_session(c.snapshot(), id).has_value(); }
  schema::KvTransactReply transact(const std::vector<KeyStep>& steps) {
    return c.call<Method::kKvTransact>(transaction_of(steps));
  }
  bool done(const KeyStep& step) { return transact({step}).errors().empty(); }
  schema::KvPair get(const std::string& key) { return transact({{"get-or-empty", key}}).results().at(0).kv(); }

  void change_leader() {
    c.run(c.server->revoke());
    c.server->establish();
  }
  void report_node_check(const std::string& status) {
    schema::CatalogReportRequest request;
    request.set_node_id(node);
    request.set_secret_id("secret-" + node);
    schema::ServiceSet& set = *request.add_sets();
    set.set_id(catalog::node_checks_id(node));
    schema::CheckState& check = *set.add_services()->add_checks();
    check.set_id("disk");
    check.set_status(status);
    c.call<Method::kCatalogReport>(request);
    c.run_for(1s);
  }

  io::Task<void> contend(schema::KvTransactRequest request) {
    const auto reply = co_await c.dispatcher->call<Method::kKvTransact>(request, c.context());
    EXPECT_TRUE(reply.ok());
    if (reply.ok() && (*reply)->errors().empty()) ++winners;
  }
  io::Task<void> contend(SessionRequest request) {
    const auto reply = co_await c.dispatcher->call<Method::kSessionApply>(request, c.context());
    EXPECT_TRUE(reply.ok());
  }
  io::Task<void> store(schema::LogItems rows) {
    const auto stored = co_await c.server->core().commands.request(schema::LOG_ITEMS, rows);
    EXPECT_TRUE(stored.ok());
  }

  TestCluster c;
  io::Scope together{c.loop};
  std::string node;
  int winners = 0;
};

TEST_F(Sessions, ALockHasOneHolderUntilItIsReleased) {
  const std::string a = create({.delay = 15s}), b = create({});
  EXPECT_TRUE(done({"lock", "k", a}));
  EXPECT_TRUE(done({"lock", "k", a}));
  EXPECT_TRUE(done({"set", "k", "", "other"}));
  EXPECT_FALSE(done({"lock", "k", b}));
  EXPECT_FALSE(done({"unlock", "k", b}));

  EXPECT_TRUE(done({"unlock", "k", a}));
  EXPECT_TRUE(done({"lock", "k", b}));
  destroy(a);
  EXPECT_EQ(get("k").session(), b);
  EXPECT_EQ(get("k").lock_index(), 2U);
}

TEST_F(Sessions, ATtlRunsTwiceFromTheLastRenewalOrANewLeader) {
  const std::string id = create({.ttl = "10s", .behavior = "delete"});
  ASSERT_TRUE(done({"lock", "k", id}));
  c.run_for(19s);
  c.call<Method::kSessionApply>(order(SessionRequest::RENEW, id));
  c.run_for(19s);
  change_leader();
  c.run_for(19s);
  EXPECT_EQ(get("k").session(), id);

  c.run_for(2s);
  EXPECT_TRUE(done({"check-not-exists", "k"}));
  EXPECT_EQ(c.failure<Method::kSessionApply>(order(SessionRequest::RENEW, id)).http_status(), 404);
}

TEST_F(Sessions, OneWhoseEndIsBeingCommittedIsNotRenewed) {
  const std::string id = create({.ttl = "10s"});
  c.log.delay = 3s;
  c.run_for(21s);

  ASSERT_TRUE(lives(id));
  EXPECT_EQ(c.failure<Method::kSessionApply>(order(SessionRequest::RENEW, id)).http_status(), 404);
}

TEST_F(Sessions, ALockDelayOutlastsTheLeader) {
  const std::string a = create({.delay = 15s}), b = create({});
  ASSERT_TRUE(done({"lock", "k", a, "kept"}));
  destroy(a);
  EXPECT_EQ(get("k").value(), "kept");
  change_leader();
  c.run_for(14s);
  EXPECT_FALSE(done({"lock", "k", b}));

  c.run_for(2s);
  EXPECT_TRUE(done({"lock", "k", b}));
  EXPECT_FALSE(c.snapshot().item(tables::kLockDelays, "k"));
}

TEST_F(Sessions, EndWithTheirChecks) {
  report_node_check("warning");
  const std::string by_check = create({.check = "disk"}), by_node = create({.check = "serfHealth"}), free = create({});
  report_node_check("critical");
  EXPECT_FALSE(lives(by_check));
  EXPECT_TRUE(lives(by_node));
  EXPECT_EQ(c.failure<Method::kSessionApply>(creation({.check = "disk"})).message(),
            "Check 'disk' is in critical state");

  c.run_for(10min);
  EXPECT_FALSE(lives(by_node));
  EXPECT_TRUE(lives(free));
}

TEST_F(Sessions, BadOnesAreRefused) {
  for (const auto& [options, why] : {std::pair{Options{.ttl = "9s"}, "must be between [10s=24h0m0s]"},
                                     {Options{.ttl = "soon"}, "Invalid Session TTL"},
                                     {Options{.behavior = "keep"}, "Invalid Behavior"},
                                     {Options{.check = "none"}, "Missing check 'none'"},
                                     {Options{.check = std::string(5000, 'x')}, "at most 4096 bytes"}})
    EXPECT_TRUE(c.failure<Method::kSessionApply>(creation(options)).message().contains(why)) << why;
}

TEST_F(Sessions, TheNextLeaderFinishesAnEndThatTakesSeveralEntries) {
  const std::string id = create({});
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(done({"lock", std::to_string(i), id, std::string(512 << 10, 'x')}));
  c.settle();
  c.log.room = c.log.entries.size() + 1;
  (void)c.failure<Method::kSessionApply>(order(SessionRequest::DESTROY, id));
  EXPECT_FALSE(lives(id));
  EXPECT_EQ(get("9").session(), id);

  c.log.room = SIZE_MAX;
  change_leader();
  c.run_for(2s);
  EXPECT_EQ(get("9").session(), "");
  EXPECT_FALSE(stored_session(c.snapshot(), id));
}

TEST_F(Sessions, OfManyAtOnceOneGetsTheLock) {
  std::vector<std::string> ids(20);
  for (std::string& id : ids) id = create({});
  for (const std::string& id : ids) together.spawn(contend(transaction_of({{"lock", "k", id}})));
  c.run(together.join());
  EXPECT_EQ(winners, 1);
}

TEST_F(Sessions, NoLockOutlivesASessionThatEndsAtTheSameTime) {
  const std::string a = create({}), b = create({});
  together.spawn(contend(order(SessionRequest::DESTROY, a)));
  together.spawn(contend(transaction_of({{"lock", "a", a}})));
  c.run(together.join());
  together.spawn(contend(transaction_of({{"lock", "b", b}})));
  together.spawn(contend(order(SessionRequest::DESTROY, b)));
  c.run(together.join());

  EXPECT_EQ(get("a").session() + get("b").session(), "");
}

using Transactions = Sessions;

TEST_F(Transactions, TwoThatCheckEachOthersKeyDoNotBothPass) {
  together.spawn(contend(transaction_of({{"check-not-exists", "a"}, {"set", "b"}})));
  together.spawn(contend(transaction_of({{"check-not-exists", "b"}, {"set", "a"}})));
  c.run(together.join());
  EXPECT_EQ(winners, 1);
}

TEST_F(Transactions, ManyWritesOfOneKeyAllPass) {
  for (int i = 0; i < 50; ++i) together.spawn(contend(transaction_of({{"set", "k", "", std::to_string(i)}})));
  c.run(together.join());
  EXPECT_EQ(winners, 50);
}

TEST_F(Transactions, SeeTheirOwnWritesAndAreAllOrNothing) {
  ASSERT_TRUE(done({"set", "a/1"}));
  const auto reply = transact({{"delete-tree", "a/"}, {"set", "a/2", "", "two"}, {"get-tree", "a/"}});
  ASSERT_EQ(reply.results_size(), 2);
  EXPECT_EQ(reply.results(1).kv().value(), "two");
  const uint64_t index = reply.results(1).kv().modify_index();

  const auto failed = transact({{"delete-cas", "a/2", "", "", index}, {"get", "a/1"}});
  ASSERT_EQ(failed.errors_size(), 1);
  EXPECT_EQ(failed.errors(0).op_index(), 1);
  EXPECT_TRUE(done({"set", "a/2", "", "two"}));
  EXPECT_TRUE(done({"check-index", "a/2", "", "", index}));

  EXPECT_EQ(c.failure<Method::kKvTransact>(transaction_of(std::vector(129, KeyStep{"set", "k"}))).http_status(), 413);
}

TEST_F(Sessions, RowsOfTheFirstVersionAreRead) {
  const std::string own = create({});
  std::ifstream file("tests/data/sessions-1.tsv");
  schema::LogItems rows;
  for (std::string kind, id, value; file >> kind >> id >> value;) {
    schema::ItemWrite& write = *rows.add_writes();
    write.set_kind(kind);
    write.set_id(id);
    write.set_value(unhex(value).value());
  }
  ASSERT_EQ(rows.writes_size(), 2);
  c.run(store(rows));

  const schema::KvSession session = stored_session(c.snapshot(), rows.writes(0).id()).value();
  EXPECT_EQ(session.behavior() + " " + session.ttl() + " " + session.node_checks(0), "delete 30s serfHealth");
  EXPECT_FALSE(done({"lock", "leader", own}));
  c.run_for(16s);
  EXPECT_TRUE(done({"lock", "leader", own}));
}

}  // namespace
}  // namespace steppe::server
