#include <gtest/gtest.h>

#include "agent/model/validate.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/own_tokens.h"
#include "agent/server/keyring/published_keys.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "agent/server/keyring/tokens.h"
#include "agent/server/keyring/workload_identity.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/server/test_cluster.h"
#include "agent/volumes/homes.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

template <class Message>
Message sent_as(std::string_view json) {
  Message out;
  const Result<> read = schema::read_json(json, &out);
  EXPECT_TRUE(read.ok()) << (read.ok() ? "" : read.error().message());
  return out;
}

// Sees the namespace "default", where it may read and list "mine/..." and write "drop/...".
class Tenant final : public endpoint::Identity, public endpoint::Resolver {
 public:
  std::string_view name() const override { return "tenant"; }
  bool allows(endpoint::Capability capability, std::string_view space) const override {
    return capability == endpoint::Capability::kReadJob && space == "default";
  }
  bool allows_somewhere(endpoint::Capability capability) const override { return allows(capability, "default"); }
  bool allows_variable(endpoint::VariableAccess access, std::string_view space, std::string_view path) const override {
    if (space != "default" || access == endpoint::VariableAccess::kDestroy) return false;
    return path.starts_with(access == endpoint::VariableAccess::kWrite ? "drop/" : "mine/");
  }
  endpoint::Outcome<std::shared_ptr<const endpoint::Identity>> resolve(const Secret&) const override {
    return std::shared_ptr<const endpoint::Identity>(std::make_shared<Tenant>());
  }
};

class TenancyOfCluster : public testing::Test {
 protected:
  TenancyOfCluster() { c.make_keys(); }

  void become_tenant() {
    c.dispatcher = std::make_unique<endpoint::Dispatcher>(tenant, c.loop);
    c.server->add_methods(*c.dispatcher);
  }
  void apply_space(std::string_view json) {
    c.call<Method::kNamespaceUpsertNamespaces>(sent_as<schema::NamespaceUpsertRequest>(json));
  }
  void apply_quota(std::string_view limit) {
    c.call<Method::kQuotaUpsertQuotaSpecs>(sent_as<schema::QuotaUpsertRequest>(
        R"({"Name":"q","Limits":[{"Region":"global","RegionLimit":)" + std::string(limit) + "}]}"));
  }
  static schema::DeleteByNameRequest named(const std::string& name) {
    schema::DeleteByNameRequest request;
    request.set_name(name);
    return request;
  }
  static schema::VariableWriteRequest putting(const std::string& path, const std::string& value,
                                              const std::string& space = "default") {
    schema::VariableWriteRequest request;
    request.mutable_write()->set_namespace_(space);
    request.set_variable_path(path);
    if (!value.empty()) (*request.mutable_variable()->mutable_items())["k"] = value;
    return request;
  }
  static schema::VariableWriteRequest locking(const std::string& operation, const std::string& id) {
    schema::VariableWriteRequest request = putting("lock", "");
    request.add_lock_operations(operation);
    request.mutable_variable()->mutable_lock()->set_id(id);
    return request;
  }
  schema::VariableWriteReply write(const schema::VariableWriteRequest& request) {
    return c.call<Method::kVariablesApply>(request);
  }
  static schema::VariableReadRequest reading(const std::string& path) {
    schema::VariableReadRequest request;
    request.set_variable_path(path);
    return request;
  }
  schema::Variable read(const std::string& path) { return c.call<Method::kVariablesRead>(reading(path)).variable(); }
  std::string listed(std::string_view options) {
    const auto reply = c.call<Method::kVariablesList>(sent_as<schema::VariableReadRequest>(options));
    std::string out;
    for (const schema::Variable& one : reply.variables()) {
      EXPECT_TRUE(one.items().empty());
      out += one.namespace_() + ":" + one.path() + " ";
    }
    return out + reply.meta().next_token();
  }
  static schema::JobRegisterRequest job_in(const std::string& space, const std::string& id, int64_t count,
                                           const std::string& type = "service") {
    schema::Job job = test_job(id, count, type);
    job.set_namespace_(space);
    schema::Resources& resources = *job.mutable_task_groups(0)->mutable_tasks(0)->mutable_resources();
    resources.set_cpu(100);
    resources.set_memory_mb(100);
    return registration(job);
  }
  void stop_job(const std::string& space, const std::string& id) {
    schema::JobDeregisterRequest request;
    request.mutable_write()->set_namespace_(space);
    request.set_job_id(id);
    c.call<Method::kJobDeregister>(request);
    c.settle();
  }
  int meant_to_run() {
    int count = 0;
    c.snapshot().each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
      count += alloc.terminal() ? 0 : 1;
      return true;
    });
    return count;
  }

  Tenant tenant;
  TestCluster c;
};

template <Method M>
io::Task<void> ask_beside(TestCluster& c, typename endpoint::Messages<M>::Request request,
                          std::optional<typename endpoint::Messages<M>::Reply>& out) {
  auto reply = co_await c.dispatcher->call<M>(request, c.context());
  EXPECT_TRUE(reply.ok());
  if (reply.ok()) out = std::move(**reply);
}

io::Task<void> store_home(Core& core, schema::Home home) {
  ItemBatch batch;
  for (schema::ItemWrite& write : volumes::home_writes(core.store.snapshot(), home)) batch.add(std::move(write));
  const endpoint::Outcome<uint64_t> stored = co_await batch.commit(core);
  EXPECT_TRUE(stored.ok());
}

TEST_F(TenancyOfCluster, ADeletedNamespaceGivesUpItsHomes) {
  apply_space(R"({"Name":"blue"})");
  auto home = sent_as<schema::Home>(R"({"Namespace":"blue","JobID":"db","TaskGroup":"g","Name":"db.g[0]",
      "Copies":[{"Generation":1,"Data":[{"Kind":"host path","Name":"/srv/db"}]}]})");
  home.mutable_copies(0)->set_node_id(c.add_node());
  c.run(store_home(c.server->core(), home));
  ASSERT_NE(volumes::home_copy(c.snapshot(), home), nullptr);

  c.call<Method::kNamespaceDeleteNamespaces>(named("blue"));
  const std::vector<schema::Home> left = volumes::homes_of_job(c.snapshot(), "blue", "db");
  ASSERT_EQ(left.size(), 1U);
  EXPECT_EQ(volumes::home_copy(c.snapshot(), left[0]), nullptr);
}

TEST_F(TenancyOfCluster, ANamespaceHoldsJobsAndGoesOnlyWhenEmpty) {
  const std::string node = c.add_node();
  EXPECT_EQ(c.failure<Method::kJobRegister>(job_in("two", "web", 1)).message(),
            model::join_errors({R"(job "web" is in nonexistent namespace "two")"}));
  apply_space(R"({"Name":"two"})");
  c.call<Method::kJobRegister>(job_in("two", "web", 1));
  c.settle();
  write(putting("a", "v", "two"));
  const std::string kept = c.failure<Method::kNamespaceDeleteNamespaces>(named("two")).message();
  for (const char* part : {"non-terminal jobs", "non-terminal allocations", "variables"})
    EXPECT_TRUE(kept.contains(part)) << kept;
  stop_job("two", "web");
  c.obey(node);
  c.call<Method::kVariablesDelete>(putting("a", "", "two"));
  c.call<Method::kNamespaceDeleteNamespaces>(named("two"));
  EXPECT_EQ(c.call<Method::kNamespaceListNamespaces>({}).namespaces_size(), 1);
  EXPECT_EQ(c.failure<Method::kNamespaceDeleteNamespaces>(named("two")).message(), "namespace not found");
  EXPECT_EQ(c.failure<Method::kNamespaceDeleteNamespaces>(named("default")).http_status(), 500);
  for (const char* bad : {R"({"Name":"*"})", R"({"Name":"a.b"})", R"({"Name":"a","Quota":"none"})",
                          R"({"Name":"a","VaultConfiguration":{"Default":"x"}})"}) {
    const auto request = sent_as<schema::NamespaceUpsertRequest>(bad);
    EXPECT_EQ(c.failure<Method::kNamespaceUpsertNamespaces>(request).http_status(), 500) << bad;
  }
}

TEST_F(TenancyOfCluster, ANamespaceForbidsDriversNetworksAndPools) {
  schema::JobRegisterRequest request = job_in("two", "web", 1);
  schema::TaskGroup& group = *request.mutable_job()->mutable_task_groups(0);
  group.mutable_tasks(0)->set_driver("exec");
  group.add_networks();
  const auto refusal = [&](std::string_view rules) {
    apply_space(R"({"Name":"two",)" + std::string(rules) + "}");
    return c.failure<Method::kJobRegister>(request).message();
  };
  EXPECT_EQ(refusal(R"("Capabilities":{"EnabledTaskDrivers":["docker"]})"),
            model::join_errors({R"(used task driver "exec" is not allowed in namespace "two")"}));
  EXPECT_EQ(refusal(R"("Capabilities":{"EnabledNetworkModes":["host"],"DisabledNetworkModes":["host"]})"),
            model::join_errors({R"(used group network mode "host" is not allowed in namespace "two")"}));
  EXPECT_TRUE(refusal(R"("NodePoolConfiguration":{"Default":"gpu"})").contains(R"(nonexistent node pool "gpu")"));
  request.mutable_job()->set_node_pool("all");
  EXPECT_TRUE(refusal(R"("NodePoolConfiguration":{"Denied":["gpu"]})").contains(R"(node pool "all" is not allowed)"));
  EXPECT_TRUE(refusal(R"("NodePoolConfiguration":{"Allowed":[]})").contains(R"(node pool "all" is not allowed)"));
  apply_space(R"({"Name":"two","Capabilities":{"EnabledTaskDrivers":["exec"]}})");
  EXPECT_FALSE(c.call<Method::kJobRegister>(request).eval_id().empty());
}

TEST_F(TenancyOfCluster, VariablesAreCheckedSetListedAndNeverLoggedInTheClear) {
  apply_space(R"({"Name":"two"})");
  const schema::Variable made = write(putting("app/a", "marked value")).variable();
  EXPECT_EQ(schema::write_json(read("app/a")), schema::write_json(made));
  for (const std::string& entry : c.log.entries) EXPECT_FALSE(entry.contains("marked"));
  schema::VariableWriteRequest again = putting("app/a", "second");
  again.set_cas("0");
  const schema::VariableWriteReply conflict = write(again);
  EXPECT_EQ(conflict.http_status(), 409);
  EXPECT_EQ(conflict.variable().items().at("k"), "marked value");
  again.set_cas(std::to_string(made.modify_index()));
  EXPECT_EQ(write(again).variable().create_index(), made.create_index());
  EXPECT_EQ(c.call<Method::kVariablesDelete>(again).http_status(), 409);
  for (const char* path : {"app/b", "zoo"}) write(putting(path, "v"));
  write(putting("app/c", "v", "two"));
  EXPECT_EQ(listed(R"({"Prefix":"app"})"), "default:app/a default:app/b ");
  EXPECT_EQ(listed(R"({"Prefix":"app","Reverse":true})"), "default:app/b default:app/a ");
  EXPECT_EQ(listed(R"({"Prefix":"app","Namespace":"*","PerPage":2})"), "default:app/a default:app/b two.app/c");
  EXPECT_EQ(listed(R"({"Namespace":"*","NextToken":"two.app/c"})"), "two:app/c ");
  EXPECT_EQ(listed(R"({"Filter":"Path == \"zoo\""})"), "default:zoo ");
  EXPECT_EQ(listed(R"({"Filter":"VariableMetadata.Path == \"zoo\""})"), "default:zoo ");
  for (const char* path : {"a/../b", "a*", "nomad", "nomad/x", "nomad/job-templates", "ü"})
    EXPECT_EQ(c.failure<Method::kVariablesApply>(putting(path, "v")).http_status(), 400) << path;
  for (const auto& bad :
       {putting("a", std::string(65536, 'x')), putting("a", ""), putting("a", "v", "*"), putting("a", "v", "no where")})
    EXPECT_EQ(c.failure<Method::kVariablesApply>(bad).http_status(), 400);
}

TEST_F(TenancyOfCluster, OnlyAProjectsVariableKeepsTheChecksumOfAReplacedValue) {
  schema::JobRegisterRequest project = job_in("default", "shop", 1);
  (*project.mutable_job()->mutable_meta())["steppe_compose"] = "true";
  c.call<Method::kJobRegister>(project);
  c.call<Method::kJobRegister>(job_in("default", "plain", 1));
  write(putting("nomad/jobs/shop/web/main", "123456789"));
  EXPECT_EQ(read("nomad/jobs/shop/web/main").given_size(), 1);

  for (const char* value : {"123456789", "second", "third"}) {
    write(putting("nomad/jobs/shop/web/main", value));
    write(putting("nomad/jobs/plain/web/main", value));
  }

  const schema::Variable stored = read("nomad/jobs/shop/web/main");
  ASSERT_EQ(stored.given_size(), 1);
  EXPECT_EQ(stored.given(0).checksum(), "e3069283");
  EXPECT_EQ(stored.items().size(), 1U);
  EXPECT_EQ(read("nomad/jobs/plain/web/main").given_size(), 0);
}

TEST_F(TenancyOfCluster, AVariableMayComeBeforeItsNamespace) {
  write(putting("a", "v", "later"));
  EXPECT_EQ(listed(R"({"Namespace":"*"})"), "later:a ");
  apply_space(R"({"Name":"later"})");
  EXPECT_EQ(listed(R"({"Namespace":"later"})"), "later:a ");
  EXPECT_EQ(c.failure<Method::kVariablesApply>(putting("a b", "v")).message(), R"(RPC Error:: 400,invalid path "a b")");
}

TEST_F(TenancyOfCluster, OfWritersThatRaceOneWinsItsCheckAndAllPlainOnesAreDone) {
  for (const auto& [cas, winners] : {std::pair{"0", 1}, {"", 8}}) {
    std::array<std::optional<schema::VariableWriteReply>, 8> replies;
    for (auto& reply : replies) {
      schema::VariableWriteRequest request = putting("race", "v");
      request.set_cas(cas);
      io::start_root(c.loop, ask_beside<Method::kVariablesApply>(c, request, reply), [] {});
    }
    c.run_for(1s);
    EXPECT_EQ(std::ranges::count_if(replies, [](const auto& one) { return one && one->http_status() != 409; }),
              winners);
  }
}

TEST_F(TenancyOfCluster, AWatchWakesForWhatItAsksAlone) {
  const uint64_t index = write(putting("a", "v")).meta().index();
  auto request = sent_as<schema::VariableWatchRequest>(
      R"({"Asks":[{"Namespace":"default","Path":"a"},{"Namespace":"default","Path":"later"}]})");
  request.mutable_query()->set_min_query_index(index);
  std::optional<schema::VariableWatchReply> reply;
  io::start_root(c.loop, ask_beside<Method::kVariablesWatch>(c, request, reply), [] {});
  c.run_for(1s);
  write(putting("other", "v"));
  c.run_for(1s);
  EXPECT_FALSE(reply);
  write(putting("later", "here"));
  c.run_for(1s);
  ASSERT_TRUE(reply);
  EXPECT_EQ(reply->found(1).variables(0).items().at("k"), "here");
}

TEST_F(TenancyOfCluster, ALockHasOneHolderUntilItIsReleasedOrLapses) {
  write(putting("lock", "kept"));
  const std::string id = write(locking("lock-acquire", "")).variable().lock().id();
  EXPECT_EQ(read("lock").lock().ttl().text(), "15s");
  EXPECT_EQ(write(locking("lock-acquire", "")).http_status(), 409);
  EXPECT_EQ(write(locking("lock-release", "other")).http_status(), 409);
  EXPECT_EQ(write(putting("lock", "v")).http_status(), 409);
  EXPECT_EQ(c.call<Method::kVariablesDelete>(putting("lock", "")).http_status(), 409);
  EXPECT_EQ(c.failure<Method::kVariablesApply>(locking("lock-renew", "other")).http_status(), 409);
  for (int i = 0; i < 5; ++i) {
    c.run_for(10s);
    EXPECT_EQ(write(locking("lock-renew", id)).variable().lock().id(), id);
  }
  c.run_for(20s);
  c.run(c.server->revoke());
  c.server->establish();
  c.run_for(29s);
  EXPECT_TRUE(read("lock").has_lock()) << "a new leader gives it TTL and delay again";
  c.run_for(2s);
  EXPECT_FALSE(read("lock").has_lock());
  schema::VariableWriteRequest late = putting("lock", "late");
  late.mutable_variable()->mutable_lock()->set_id(id);
  EXPECT_EQ(write(late).http_status(), 409);
  write(locking("lock-acquire", "next"));
  EXPECT_FALSE(write(locking("lock-release", "next")).variable().has_lock());
  EXPECT_EQ(read("lock").items().at("k"), "kept");
}

TEST_F(TenancyOfCluster, EveryWayToAVariableAsksForItsPath) {
  apply_space(R"({"Name":"two"})");
  for (const char* path : {"mine/a", "drop/a", "theirs/a"}) write(putting(path, "marked"));
  write(putting("mine/b", "marked", "two"));
  become_tenant();
  EXPECT_EQ(read("mine/a").items().at("k"), "marked");
  EXPECT_EQ(c.failure<Method::kVariablesRead>(reading("theirs/a")).http_status(), 403);
  EXPECT_EQ(c.failure<Method::kVariablesRead>(reading("theirs/none")).http_status(), 403);
  EXPECT_EQ(listed(R"({"Namespace":"*"})"), "default:mine/a ");
  EXPECT_EQ(c.failure<Method::kVariablesApply>(putting("mine/a", "v")).http_status(), 403);
  EXPECT_EQ(c.failure<Method::kVariablesDelete>(putting("drop/a", "")).http_status(), 403);
  schema::VariableWriteRequest blind = putting("drop/a", "v");
  blind.set_cas("0");
  EXPECT_TRUE(write(blind).variable().items().empty()) << "a conflict shows no more than a read";
  blind.mutable_variable()->set_namespace_("two");
  EXPECT_EQ(c.failure<Method::kVariablesApply>(blind).http_status(), 403) << "the body's namespace is the one judged";
  const auto watched = c.call<Method::kVariablesWatch>(sent_as<schema::VariableWatchRequest>(
      R"({"Asks":[{"Namespace":"default","Path":"theirs/a"},{"Namespace":"*","List":true}]})"));
  EXPECT_TRUE(watched.found(0).denied() && watched.found(0).variables().empty());
  EXPECT_EQ(watched.found(1).variables_size(), 1);
  const auto found = c.call<Method::kSearchPrefixSearch>(sent_as<schema::SearchRequest>(R"({"Context":"all"})"));
  EXPECT_EQ(schema::write_json(found.matches().at("vars")), R"(["mine/a"])");
  EXPECT_EQ(schema::write_json(found.matches().at("namespaces")), R"(["default"])");
  const auto parts =
      c.call<Method::kSearchFuzzySearch>(sent_as<schema::FuzzySearchRequest>(R"({"Context":"vars","Text":"/a"})"));
  EXPECT_EQ(parts.matches().at("vars").items_size(), 1);
  EXPECT_EQ(c.call<Method::kNamespaceListNamespaces>({}).namespaces_size(), 1);
  EXPECT_EQ(
      c.failure<Method::kNamespaceGetNamespace>(sent_as<schema::NamespaceRequest>(R"({"Name":"two"})")).http_status(),
      403);
}

TEST_F(TenancyOfCluster, JobsOfAQuotaShareItAndWaitForRoom) {
  c.add_node();
  apply_quota(R"({"MemoryMB":350})");
  apply_space(R"({"Name":"a","Quota":"q"})");
  apply_space(R"({"Name":"b","Quota":"q"})");
  std::array<std::optional<schema::JobRegisterReply>, 2> replies;
  io::start_root(c.loop, ask_beside<Method::kJobRegister>(c, job_in("a", "one", 3), replies[0]), [] {});
  io::start_root(c.loop, ask_beside<Method::kJobRegister>(c, job_in("b", "two", 3), replies[1]), [] {});
  c.run_for(1s);
  EXPECT_EQ(meant_to_run(), 3) << "two workers at once";
  const schema::Evaluation second = c.snapshot().eval(*EvalId::parse(replies[1]->eval_id()))->decode();
  EXPECT_EQ(second.quota_limit_reached(), "q");
  EXPECT_EQ(second.failed_tg_allocs().at("web").quota_exhausted(0), "memory exhausted (400 needed > 350 limit)");
  const auto usage = c.call<Method::kQuotaGetQuotaUsage>(sent_as<schema::QuotaRequest>(R"({"Name":"q"})")).usage();
  EXPECT_EQ(usage.used().begin()->second.region_limit().cpu(), 300);
  stop_job("a", "one");
  EXPECT_EQ(c.snapshot().allocs_by_job("b", "two", state::Incarnation::kAny).size(), 3U);
  c.call<Method::kJobRegister>(job_in("a", "everywhere", 1, "system"));
  c.settle();
  EXPECT_EQ(meant_to_run(), 3);
  apply_quota(R"({"MemoryMB":400})");
  c.settle();
  EXPECT_EQ(meant_to_run(), 4);
  EXPECT_TRUE(c.failure<Method::kQuotaDeleteQuotaSpecs>(named("q")).message().contains("[a b]"));
}

TEST_F(TenancyOfCluster, AFullQuotaLetsAJobBeUpdatedAndLimitsVariables) {
  c.add_node();
  apply_quota(R"({"CPU":100,"Storage":{"VariablesMB":1}})");
  apply_space(R"({"Name":"default","Quota":"q"})");
  schema::JobRegisterRequest request = job_in("default", "web", 1, "batch");
  c.call<Method::kJobRegister>(request);
  c.settle();
  (*request.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["NEW"] = "1";
  c.call<Method::kJobRegister>(request);
  c.settle();
  EXPECT_EQ(c.allocs("web").size(), 2U);
  EXPECT_EQ(meant_to_run(), 1);
  const std::string large(60000, 'x');
  for (int i = 0; i < 17; ++i) write(putting("v" + std::to_string(i), large));
  EXPECT_TRUE(c.failure<Method::kVariablesApply>(putting("more", large)).message().contains("variables exhausted"));
  write(putting("v0", "small"));
  write(putting("more", large));
}

io::Task<void> count_signed(TestCluster& c, const schema::SignIdentitiesRequest& request, int& answers) {
  const auto reply = co_await c.dispatcher->call<Method::kAllocSignIdentities>(request, c.context());
  if (reply.ok()) ++answers;
}

io::Task<void> expect_timers_during_burst(TestCluster& c, const schema::SignIdentitiesRequest& request) {
  constexpr int kBurst = 200;
  int answers = 0;
  io::Scope calls(c.loop);
  for (int i = 0; i < kBurst; ++i) calls.spawn(count_signed(c, request, answers));

  // Work on the loop takes no simulated time, and a turn on the pool at least this.
  (void)co_await io::sleep_for(c.loop, 1us, {});
  EXPECT_LT(answers, kBurst) << "a timer, such as Raft's, waited for every signature";
  co_await calls.join();
  EXPECT_EQ(answers, kBurst);
}

TEST(TenancyOfRsaCluster, TakesTheTokensThatItSigns) {
  TestCluster c(1, {.rsa_identities = true});
  c.make_keys();
  const std::string node = c.add_node();
  schema::Job job = test_job("web", 1);
  job.mutable_task_groups(0)->mutable_tasks(0)->mutable_identity()->set_file(true);
  c.call<Method::kJobRegister>(registration(job));
  c.settle();
  auto request = sent_as<schema::SignIdentitiesRequest>(R"({"Names":["default"]})");
  request.set_alloc_id(c.allocs("web").at(0).id());
  request.set_task(test_job("web", 1).task_groups(0).tasks(0).name());
  request.set_secret_id("secret-" + node);
  EXPECT_TRUE(c.failure<Method::kAllocSignIdentities>(request).message().contains("no RSA half yet"));
  Keyring& ring = *c.server->core().keyring;
  const RsaPair pair = make_rsa_pair().value();
  schema::LogItems command;
  *command.add_writes() = ring.with_rsa_half(ring.root_keys().at(0), pair.modulus, pair.private_key).value();
  c.run([](Server& server, schema::LogItems what) -> io::Task<void> {
    const auto done = co_await server.core().commands.request(schema::LOG_ITEMS, what);
    EXPECT_TRUE(done.ok());
  }(*c.server, command));
  for (const std::string& entry : c.log.entries)
    EXPECT_FALSE(entry.contains(pair.private_key.reveal().substr(300, 32)));
  const std::string token = c.call<Method::kAllocSignIdentities>(request).tokens(0);
  EXPECT_TRUE(is_rsa_token(token));
  EXPECT_EQ(verify_workload(*c.server->core().keyring, c.snapshot(), token, c.loop.wall()).value().job_id, "web");
  c.run(expect_timers_during_burst(c, request));
  c.report(node, request.alloc_id(), "complete");
  EXPECT_FALSE(verify_workload(*c.server->core().keyring, c.snapshot(), token, c.loop.wall()).ok());
}

TEST_F(TenancyOfCluster, OnlyAnIdentityThatTheJobAsksForIsSignedForOthers) {
  const std::string node = c.add_node();
  const auto is_cheap = [&](const std::string& name, std::string_view task) {
    schema::JobRegisterRequest job = job_in("default", name, 1);
    job.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->MergeFrom(sent_as<schema::Task>(std::string(task)));
    c.call<Method::kJobRegister>(job);
    c.settle();

    auto request = sent_as<schema::SignIdentitiesRequest>(R"({"Names":["default"]})");
    request.set_alloc_id(c.allocs(name).at(0).id());
    request.set_task(job.job().task_groups(0).tasks(0).name());
    request.set_secret_id("secret-" + node);
    const std::string token = c.call<Method::kAllocSignIdentities>(request).tokens(0);
    EXPECT_TRUE(verify_workload(*c.server->core().keyring, c.snapshot(), token, c.loop.wall()).ok());
    return is_own_token(token);
  };

  EXPECT_TRUE(is_cheap("plain", "{}"));
  EXPECT_FALSE(is_cheap("handed", R"({"Identity":{"Env":true}})"));

  const auto job = sent_as<schema::Job>(R"({"TaskGroups":[{"Name":"g","Tasks":[
      {"Name":"service","Services":[{"Provider":"consul"}]}, {"Name":"consul","Consul":{}}]}]})");
  EXPECT_FALSE(is_for_others(job, "g", "service", "default"));
  EXPECT_TRUE(is_for_others(job, "g", "service", "vault_default"));
  EXPECT_TRUE(is_for_others(job, "g", "consul", "default"));
}

TEST_F(TenancyOfCluster, AKeyStaysPublishedWhileATaskMayHoldItsToken) {
  const std::string node = c.add_node();
  for (const auto& [name, ttl] : {std::pair{"lasting", "0"}, {"renewed", "3600000000000"}}) {
    schema::JobRegisterRequest job = job_in("default", name, 1);
    *job.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_identities() = sent_as<schema::WorkloadIdentity>(
        std::format(R"({{"Name":"far","Audience":["far"],"File":true,"TTL":{}}})", ttl));
    c.call<Method::kJobRegister>(job);
  }
  c.settle();
  const auto is_withdrawn_after = [&](std::chrono::days time) {
    const WallTime then{c.loop.wall().unix_ns + Duration(time).count()};
    return next_withdrawal(c.server->core().keyring->root_keys(), c.snapshot(), then).has_value();
  };

  c.call<Method::kKeyringRotate>({});
  c.call<Method::kKeyringRotate>({});
  EXPECT_FALSE(is_withdrawn_after(std::chrono::days(8)));
  c.report(node, c.allocs("lasting").at(0).id(), "complete");
  EXPECT_FALSE(is_withdrawn_after(std::chrono::days(6)));
  EXPECT_TRUE(is_withdrawn_after(std::chrono::days(8)));
}

TEST_F(TenancyOfCluster, AWorkloadsTokenCountsWhileItsAllocAndItsKeyLive) {
  apply_space(R"({"Name":"default","RequiredExtraClaims":{"where":"${node.datacenter}/${task.name}${x}"}})");
  const std::string node = c.add_node();
  schema::JobRegisterRequest job = job_in("default", "web", 1);
  schema::Task& task = *job.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
  *task.add_identities() = sent_as<schema::WorkloadIdentity>(R"({"Name":"far","Audience":["far"],"File":true})");
  *task.add_identities() =
      sent_as<schema::WorkloadIdentity>(R"({"Name":"brief","Audience":["nomadproject.io"],"TTL":2000000000})");
  c.call<Method::kJobRegister>(job);
  c.settle();
  auto request = sent_as<schema::SignIdentitiesRequest>(R"({"Names":["default","far","brief"],"SecretID":"wrong"})");
  request.set_alloc_id(c.allocs("web").at(0).id());
  request.set_task(task.name());
  EXPECT_EQ(c.failure<Method::kAllocSignIdentities>(request).http_status(), 403);
  request.set_secret_id("secret-" + node);
  const auto tokens = c.call<Method::kAllocSignIdentities>(request).tokens();
  const auto counts = [&](const std::string& token) {
    return verify_workload(*c.server->core().keyring, c.snapshot(), token, c.loop.wall()).ok();
  };
  EXPECT_EQ(verify_workload(*c.server->core().keyring, c.snapshot(), tokens.at(0), c.loop.wall()).value().job_id,
            "web");
  schema::WorkloadClaims claims;
  ASSERT_TRUE(verify_token(c.snapshot(), tokens.at(1), claims).ok());
  EXPECT_EQ(claims.sub(), "global:default:web:web:" + task.name() + ":far");
  EXPECT_EQ(claims.extra_claims().at("where"), "dc1/" + task.name() + "${x}");
  EXPECT_FALSE(counts(tokens.at(1))) << "it is for somebody else";
  EXPECT_TRUE(counts(tokens.at(2)));
  const auto own = split(tokens.at(0), '.');
  EXPECT_FALSE(counts(std::format("{}.{}.{}", own[0], split(tokens.at(2), '.')[1], own[2])));
  c.run_for(2s);
  EXPECT_FALSE(counts(tokens.at(2)));
  EXPECT_EQ(c.call<Method::kAllocSignIdentities>(request).tokens(0), tokens.at(0));
  schema::KeyringDeleteRequest old_key;
  old_key.set_key_id(c.call<Method::kKeyringListPublic>({}).key_set().keys(0).kid());
  c.call<Method::kKeyringRotate>({});
  EXPECT_TRUE(counts(tokens.at(0)));
  EXPECT_EQ(c.failure<Method::kKeyringDelete>(old_key).message(), "root key in use, cannot delete");
  const std::string newer = c.call<Method::kAllocSignIdentities>(request).tokens(0);
  old_key.set_force(true);
  c.call<Method::kKeyringDelete>(old_key);
  EXPECT_FALSE(counts(tokens.at(0)));
  EXPECT_TRUE(counts(newer));
  c.report(node, request.alloc_id(), "complete");
  EXPECT_FALSE(counts(newer));
}

}  // namespace
}  // namespace steppe::server
