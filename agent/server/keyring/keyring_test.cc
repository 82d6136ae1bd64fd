#include "agent/server/keyring/keyring.h"

#include <gtest/gtest.h>

#include "agent/lib/cipher/cipher.h"
#include "agent/schema/keyring.pb.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/keyring/tokens.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"
#include "init/io/scope.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

TEST(Cipher, OpensOnlyWhatWasEncryptedSo) {
  SeededRng rng(1);
  const Secret key = cipher::random_key(rng);
  for (const size_t size : {0, 1, 15, 16, 17, 100, 70000}) {
    const std::string text = cipher::random_key(rng, size).reveal();
    const std::string encrypted = *cipher::encrypt(key, rng, text, "place");
    EXPECT_NE(encrypted, *cipher::encrypt(key, rng, text, "place"));
    EXPECT_EQ(cipher::decrypt(key, encrypted, "place")->reveal(), text);
    EXPECT_EQ(cipher::decrypt(key, encrypted, "elsewhere").error().code(), Code::kDenied);
    EXPECT_EQ(cipher::decrypt(cipher::random_key(rng), encrypted, "place").error().code(), Code::kDenied);
    std::string changed = encrypted;
    changed[rng.below(changed.size())] ^= 1;
    EXPECT_EQ(cipher::decrypt(key, changed, "place").error().code(), Code::kDenied);
    EXPECT_EQ(cipher::decrypt(key, encrypted.substr(0, rng.below(encrypted.size())), "place").error().code(),
              Code::kDenied);
  }
}

class KeyringOfCluster : public testing::Test {
 protected:
  KeyringOfCluster() { c.make_keys(); }
  Keyring& ring() { return *c.server->core().keyring; }
  // A row as the variables' are.
  void put(const std::string& id, const std::string& secret) {
    schema::LogItems command;
    *command.add_writes() = *ring().seal_item(tables::kVariables, id, "shown", secret);
    c.run([](Server& server, schema::LogItems what) -> io::Task<void> {
      const auto done = co_await server.core().commands.request(schema::LOG_ITEMS, what);
      EXPECT_TRUE(done.ok());
    }(*c.server, command));
  }
  std::string secret(const std::string& id) {
    const state::Snapshot snapshot = c.snapshot();
    const auto opened = ring().open_item(tables::kVariables, *snapshot.item(tables::kVariables, id));
    return opened.ok() ? opened->secret.reveal() : std::string(opened.error().message());
  }

  TestCluster c;
};

TEST_F(KeyringOfCluster, ARowOpensInItsOwnPlaceAlone) {
  put("a", "marked value");
  EXPECT_EQ(secret("a"), "marked value");
  const state::Snapshot snapshot = c.snapshot();
  const auto item = snapshot.item(tables::kVariables, "a");
  EXPECT_EQ(item->value().find("marked"), std::string::npos);
  schema::SealedItem sealed;
  ASSERT_TRUE(sealed.ParseFromString(item->value()));
  EXPECT_EQ(ring().open(sealed.sealed(), "variable b").error().code(), Code::kDenied);
  for (const std::string& entry : c.log.entries) EXPECT_EQ(entry.find("marked value"), std::string::npos);
}

TEST_F(KeyringOfCluster, AServerWithoutTheRecoveryKeySaysSo) {
  put("a", "value");
  Keyring other(c.server->store(), c.rng);
  EXPECT_EQ(other.missing(), std::vector{ring().recovery_key()});
  EXPECT_EQ(other.seal("x", "y").error().code(), Code::kUnavailable);
  ASSERT_TRUE(other.learn(ring().recovery_keys().begin()->second).ok());
  EXPECT_TRUE(other.missing().empty());
  const state::Snapshot snapshot = c.snapshot();
  EXPECT_EQ(other.open_item(tables::kVariables, *snapshot.item(tables::kVariables, "a"))->secret.reveal(), "value");
}

TEST_F(KeyringOfCluster, RotatesAndKeepsWhatIsNeeded) {
  put("a", "value");
  const auto first = c.call<Method::kKeyringList>({});
  ASSERT_EQ(first.keys_size(), 1);
  EXPECT_EQ(first.keys(0).state(), "active");
  const auto rotated = c.call<Method::kKeyringRotate>({});
  EXPECT_EQ(rotated.key().state(), "active");
  EXPECT_NE(rotated.key().key_id(), first.keys(0).key_id());
  const auto second = c.call<Method::kKeyringList>({});
  ASSERT_EQ(second.keys_size(), 2);
  EXPECT_EQ(second.keys(0).state(), "inactive");
  EXPECT_EQ(secret("a"), "value");

  schema::KeyringDeleteRequest remove;
  remove.set_key_id(first.keys(0).key_id());
  EXPECT_EQ(c.failure<Method::kKeyringDelete>(remove).message(), "root key in use, cannot delete");
  put("a", "value, sealed by the next key");
  c.call<Method::kKeyringDelete>(remove);
  remove.set_key_id(rotated.key().key_id());
  EXPECT_EQ(c.failure<Method::kKeyringDelete>(remove).message(),
            "active root key cannot be deleted - call rotate first");
  EXPECT_EQ(c.call<Method::kKeyringList>({}).keys_size(), 1);
}

io::Task<void> rotate_key(TestCluster& cluster) {
  const schema::KeyringRotateRequest request;
  const auto done = co_await cluster.dispatcher->call<Method::kKeyringRotate>(request, cluster.context());
  EXPECT_TRUE(done.ok()) << done.error().message();
}

TEST_F(KeyringOfCluster, RotatesWhileAnotherWriteChangesTheActiveKey) {
  io::Scope rotations(c.loop);
  for (int i = 0; i < 3; ++i) rotations.spawn(rotate_key(c));
  c.run_for(5s);

  const auto list = c.call<Method::kKeyringList>({});
  EXPECT_EQ(list.keys_size(), 4);
  EXPECT_EQ(std::ranges::count(list.keys(), "active", &schema::RootKeyMeta::state), 1);
}

TEST_F(KeyringOfCluster, SignsTokensThatNobodyChanges) {
  const std::string token = *introduction_token(c.server->core(), "rack-1", "gpu", 0s);
  schema::IntroductionClaims claims;
  ASSERT_TRUE(verify_token(ring(), token, claims).ok());
  EXPECT_EQ(claims.node_name(), "rack-1");
  EXPECT_EQ(claims.exp() - claims.iat(), 300);
  for (size_t at = 0; at < token.size(); at += 7) {
    std::string changed = token;
    changed[at] = changed[at] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(verify_token(ring(), changed, claims).ok()) << at;
  }
  for (const char* text : {"", ".", "..", "a.b.c", "a.b"})
    EXPECT_FALSE(verify_token(ring(), text, claims).ok()) << text;
  TestCluster other(2);
  other.make_keys();
  EXPECT_EQ(verify_token(*other.server->core().keyring, token, claims).error().code(), Code::kDenied);
}

class StrictCluster : public testing::Test {
 protected:
  StrictCluster() { c.make_keys(); }
  static Settings strict() {
    Settings settings;
    settings.introduction.enforcement = Introduction::Enforcement::kStrict;
    return settings;
  }
  static schema::NodeRegisterRequest node(const std::string& name, const std::string& token) {
    schema::NodeRegisterRequest request;
    request.mutable_write()->set_auth_token(token);
    schema::Node& node = *request.mutable_node();
    node.set_id("11111111-2222-3333-4444-00000000000" + name.substr(name.size() - 1));
    node.set_secret_id("secret of " + name);
    node.set_name(name);
    node.set_datacenter("dc1");
    node.set_status("ready");
    return request;
  }
  std::string token(const std::string& name = {}, const std::string& pool = {}, Duration lasts = 0s) {
    return *introduction_token(c.server->core(), name, pool, lasts);
  }
  std::string refusal(const schema::NodeRegisterRequest& request) {
    const endpoint::Failure failure = c.failure<Method::kNodeRegister>(request);
    EXPECT_EQ(failure.http_status(), 403) << failure.message();
    return std::string(failure.message());
  }

  TestCluster c{1, strict()};
};

TEST_F(StrictCluster, TakesOnlyNodesThatWereIntroduced) {
  EXPECT_NE(refusal(node("n1", "")).find("node intro create"), std::string::npos);
  EXPECT_NE(refusal(node("n1", "nonsense")).find("no token"), std::string::npos);
  EXPECT_NE(refusal(node("n1", token("n2"))).find("\"n2\""), std::string::npos);
  EXPECT_NE(refusal(node("n1", token("", "gpu"))).find("\"gpu\""), std::string::npos);
  const std::string old = token("", "", 60s);
  c.run_for(61s);
  EXPECT_NE(refusal(node("n1", old)).find("expired"), std::string::npos);
  EXPECT_FALSE(c.snapshot().node_count());
  c.call<Method::kNodeRegister>(node("n1", token("n1")));
  EXPECT_EQ(c.snapshot().node_count(), 1u);
  c.call<Method::kNodeRegister>(node("n1", ""));  // known by its secret from now on
}

TEST_F(StrictCluster, OneThatWasCollectedComesBackAndAPurgedOneDoesNot) {
  const schema::NodeRegisterRequest known = node("n1", token());
  const std::string id = known.node().id();
  c.call<Method::kNodeRegister>(known);
  schema::LogNodeDeregister gone;
  gone.add_node_ids(id);
  c.run([](Server& server, schema::LogNodeDeregister command) -> io::Task<void> {
    EXPECT_TRUE((co_await server.core().commands.request(schema::LOG_NODE_DEREGISTER, command)).ok());
  }(*c.server, gone));
  EXPECT_EQ(c.snapshot().node_count(), 0u);
  schema::NodeRegisterRequest other = node("n1", "");
  other.mutable_node()->set_secret_id("of somebody else");
  refusal(other);
  c.call<Method::kNodeRegister>(node("n1", ""));
  schema::NodeDeregisterRequest purge;
  purge.add_node_ids(id);
  c.call<Method::kNodeDeregister>(purge);
  refusal(node("n1", ""));
}

}  // namespace
}  // namespace steppe::server
