#include "agent/server/keyring/rsa_tokens.h"

#include <gtest/gtest.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"
#include "init/io/scope.h"

namespace steppe::server {
namespace {

class RsaTokens : public testing::Test {
 protected:
  RsaTokens() { c.make_keys(); }

  static io::Task<void> commit(Core& core, schema::ItemWrite write) {
    const auto done = co_await ItemBatch().add(std::move(write)).commit(core);
    EXPECT_TRUE(done.ok());
  }
  std::string sign_by_new_half() {
    const RsaPair pair = make_rsa_pair().value();
    c.run(commit(c.server->core(), keyring.with_rsa_half(*keyring.active(), pair.modulus, pair.private_key).value()));
    EXPECT_TRUE(signer.use_active_key(keyring).ok());
    return signer.sign(schema::WorkloadClaims()).value();
  }
  bool is_taken(const std::string& token) {
    schema::WorkloadClaims claims;
    return verify_rsa_token(c.snapshot(), token, claims).ok();
  }

  TestCluster c{1, {.rsa_identities = true}};
  Keyring& keyring = *c.server->core().keyring;
  RsaSigner signer;
};

// A restored snapshot may be from before the key got its RSA half, and the leader then draws another.
TEST_F(RsaTokens, CountOnlyByTheHalfThatTheStateHasNow) {
  const std::string first = sign_by_new_half();
  EXPECT_TRUE(is_taken(first));

  const std::string second = sign_by_new_half();
  EXPECT_FALSE(is_taken(first));
  EXPECT_TRUE(is_taken(second));

  c.run(commit(c.server->core(), tables::kRootKeys.erase(keyring.active()->id)));
  EXPECT_FALSE(is_taken(second));
}

io::Task<void> fetch_token(TestCluster& c, schema::SignIdentitiesRequest request, std::string& token) {
  const auto reply = co_await c.dispatcher->call<endpoint::Method::kAllocSignIdentities>(request, c.context());
  if (reply.ok()) token = (*reply)->tokens(0);
}

TEST_F(RsaTokens, ThatAreAskedForAtOnceEachReachTheirOwnTask) {
  sign_by_new_half();
  const std::string node = c.add_node();
  schema::Job job = test_job("shop", 7);
  job.mutable_task_groups(0)->mutable_tasks(0)->mutable_identity()->set_env(true);
  c.call<endpoint::Method::kJobRegister>(registration(job));
  c.settle();
  const std::vector<schema::Allocation> allocs = c.allocs("shop");

  std::vector<std::string> tokens(150);
  io::Scope askers(c.loop);
  for (size_t i = 0; i < tokens.size(); ++i) {
    schema::SignIdentitiesRequest request;
    request.set_alloc_id(allocs.at(i % 7).id());
    request.set_secret_id("secret-" + node);
    request.set_task(job.task_groups(0).tasks(0).name());
    request.add_names("default");
    askers.spawn(fetch_token(c, request, tokens[i]));
  }
  c.run(askers.join());

  for (size_t i = 0; i < tokens.size(); ++i) {
    schema::WorkloadClaims claims;
    ASSERT_TRUE(verify_rsa_token(c.snapshot(), tokens[i], claims).ok()) << i;
    EXPECT_EQ(claims.allocation_id(), allocs.at(i % 7).id());
  }
}

}  // namespace
}  // namespace steppe::server
