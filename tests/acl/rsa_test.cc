// Root keys get an RSA half where the servers are told to sign by RS256, and verifiers find it in the key set.
#include "agent/schema/tenancy.pb.h"
#include "agent/server/keyring/own_tokens.h"
#include "agent/server/keyring/published_keys.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "tests/acl/guarded.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

SimServer::Options rsa_options() {
  SimServer::Options options = guarded_options();
  options.seams.settings = [](server::Settings& settings) { settings.rsa_identities = true; };
  return options;
}

Result<std::string> rsa_signed(Guarded& cluster, const std::string& subject) {
  schema::WorkloadClaims claims;
  claims.set_sub(subject);
  claims.set_exp(4'102'444'800);
  server::RsaSigner signer;
  STEPPE_TRY_VOID(signer.use_active_key(*cluster.servers[0].replica().core().keyring));
  return signer.sign(claims);
}

// The subject, or nothing.
std::string taken_by_cluster(Guarded& cluster, const std::string& token) {
  schema::WorkloadClaims claims;
  if (!server::verify_rsa_token(cluster.servers[0].replica().snapshot(), token, claims).ok()) return {};
  EXPECT_EQ(claims.exp(), 4'102'444'800);
  return claims.sub();
}

bool verifies_by(const std::string& key_set, const std::string& token) {
  const std::vector<std::string> algorithms{"RS256"};
  return acl::signed_claims(token, acl::keys_of_jwks(key_set).value(), algorithms).ok();
}

TEST(RsaIdentities, NoKeyHasAnRsaHalfUnasked) {
  Guarded cluster;
  EXPECT_FALSE(cluster.must("GET /.well-known/jwks.json").body.contains("RS256"));
  EXPECT_TRUE(rsa_signed(cluster, "a").error().message().contains("identity_algorithm"));
}

TEST(RsaIdentities, AreVerifiedByTheKeySetAndChangedByNobody) {
  Guarded cluster(rsa_options());
  const std::string token = rsa_signed(cluster, "a").value();
  EXPECT_EQ(rsa_signed(cluster, "a").value(), token);
  EXPECT_TRUE(verifies_by(cluster.must("GET /.well-known/jwks.json").body, token));
  EXPECT_EQ(taken_by_cluster(cluster, token), "a");
  const std::string other = rsa_signed(cluster, "b").value();
  const auto parts = split(token, '.');
  const std::string no_algorithm = url_base64(as_bytes(std::string_view(R"({"alg":"none"})")));
  for (const std::string& changed :
       {std::format("{}.{}.{}", parts[0], split(other, '.')[1], parts[2]), std::format("{}.{}.", parts[0], parts[1]),
        std::format("{}.{}.{}", no_algorithm, parts[1], parts[2]), std::string(parts[0]), std::string()})
    EXPECT_EQ(taken_by_cluster(cluster, changed), "") << changed;
}

TEST(RsaIdentities, AKeyIsPublishedBeforeItSignsAndCountsUntilItIsRemoved) {
  Guarded cluster(rsa_options());
  const std::string first = rsa_signed(cluster, "first").value();
  const std::string first_key = cluster.servers[0].replica().core().keyring->root_keys().front().id;
  cluster.must(std::format("PUT /v1/operator/keyring/rotate?publish_time={}",
                           cluster.servers.loop.wall().unix_ns + Duration(1min).count()));
  cluster.servers.loop.run_for(10s);
  const std::string cached = cluster.must("GET /.well-known/jwks.json").body;
  EXPECT_EQ(rsa_signed(cluster, "first").value(), first);
  cluster.servers.loop.run_for(1min);
  const std::string second = rsa_signed(cluster, "second").value();
  EXPECT_NE(split(second, '.')[0], split(first, '.')[0]);
  EXPECT_TRUE(verifies_by(cached, second));
  EXPECT_EQ(taken_by_cluster(cluster, first), "first");
  cluster.must("PUT /v1/operator/keyring/rotate?full=true");
  cluster.servers.loop.run_for(30s);
  cluster.must("DELETE /v1/operator/keyring/key/" + first_key);
  EXPECT_EQ(taken_by_cluster(cluster, first), "");
  EXPECT_EQ(taken_by_cluster(cluster, rsa_signed(cluster, "third").value()), "third");
}

std::string algorithms_in(const schema::JsonWebKeySet& set) {
  std::string all;
  for (const schema::JsonWebKey& key : set.keys()) all.append(key.alg()).append(" ");
  return all;
}

TEST(PublishedKeys, AreThoseThatSignForOthers) {
  Guarded cluster(rsa_options());
  server::Keyring& keyring = *cluster.servers[0].replica().core().keyring;
  for (int i = 0; i < 2; ++i) {
    cluster.must("PUT /v1/operator/keyring/rotate");
    cluster.servers.loop.run_for(10s);
  }

  std::vector<server::RootKey> keys = keyring.root_keys();
  EXPECT_EQ(algorithms_in(server::published_keys(keys, true)), "RS256 EdDSA RS256 RS256 ") << "founded with EdDSA";
  EXPECT_EQ(algorithms_in(server::published_keys(keys, false)), "RS256 EdDSA RS256 EdDSA RS256 EdDSA ");
  keys[0].record.set_rsa_by_default(true);
  EXPECT_EQ(algorithms_in(server::published_keys(keys, true)), "RS256 RS256 RS256 ");
}

TEST(OwnTokens, AreTakenUnchangedUntilTheirKeyIsRemoved) {
  Guarded cluster;
  server::Keyring& keyring = *cluster.servers[0].replica().core().keyring;
  const auto sign = [&](const std::string& subject) {
    schema::WorkloadClaims claims;
    claims.set_sub(subject);
    return server::sign_own_token(keyring, claims).value();
  };
  const auto subject_of = [&](const std::string& token) {
    schema::WorkloadClaims claims;
    return server::verify_own_token(keyring, token, claims).ok() ? claims.sub() : "";
  };

  const std::string token = sign("a"), other = sign("b");
  EXPECT_EQ(sign("a"), token);
  EXPECT_EQ(subject_of(token), "a");
  const auto parts = split(token, '.');
  EXPECT_EQ(subject_of(std::format("{}.{}.{}", parts[0], split(other, '.')[1], parts[2])), "");
  for (size_t at = 0; at < token.size(); ++at) {
    std::string changed = token;
    changed[at] = changed[at] == 'A' ? 'B' : 'A';
    EXPECT_EQ(subject_of(changed), "") << at;
    EXPECT_EQ(subject_of(token.substr(0, at)), "") << at;
  }

  const std::string key = keyring.root_keys().front().id;
  cluster.must("PUT /v1/operator/keyring/rotate?full=true");
  cluster.servers.loop.run_for(30s);
  EXPECT_EQ(subject_of(token), "a");
  cluster.must("DELETE /v1/operator/keyring/key/" + key);
  EXPECT_EQ(subject_of(token), "");
}

TEST(RsaIdentities, ASignerFollowsARotationAndItsCopyKeepsTheOldKey) {
  Guarded cluster(rsa_options());
  server::Keyring& keyring = *cluster.servers[0].replica().core().keyring;
  const schema::WorkloadClaims claims;
  server::RsaSigner signer;
  ASSERT_TRUE(signer.use_active_key(keyring).ok());
  const server::RsaSigner copy = signer;
  const std::string first = signer.sign(claims).value();

  cluster.must("PUT /v1/operator/keyring/rotate?full=true");
  cluster.servers.loop.run_for(30s);
  ASSERT_TRUE(signer.use_active_key(keyring).ok());

  const std::string second = signer.sign(claims).value();
  EXPECT_NE(second, first);
  EXPECT_TRUE(verifies_by(cluster.must("GET /.well-known/jwks.json").body, second));
  EXPECT_EQ(copy.sign(claims).value(), first);
}

}  // namespace
}  // namespace steppe::cluster
