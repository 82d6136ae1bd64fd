#include <gtest/gtest.h>
#include <openssl/x509_vfy.h>

#include "agent/server/ingress/node_prefixes.h"
#include "agent/server/ingress/private_root.h"
#include "agent/tls/certificate.h"

namespace steppe::ingress {
namespace {

bool can_certify(const PrivateRoot& root, const std::string& name) {
  const std::vector<tls::Certificate> issuer = tls::read_certificates(root.certificate, "root").value();
  const tls::Key issuer_key = tls::read_private_key(root.key.reveal()).value(), key = tls::make_key().value();
  const tls::Order order{.subject = "leaf", .names = {name}, .kind = tls::Order::Kind::kEnd};
  const tls::Certificate leaf = tls::make_certificate(key.get(), order, issuer[0].get(), issuer_key.get()).value();

  const std::unique_ptr<X509_STORE, tls::Freed<X509_STORE_free>> store(X509_STORE_new());
  const std::unique_ptr<X509_STORE_CTX, tls::Freed<X509_STORE_CTX_free>> context(X509_STORE_CTX_new());
  X509_STORE_add_cert(store.get(), issuer[0].get());
  X509_STORE_CTX_init(context.get(), store.get(), leaf.get(), nullptr);
  return X509_verify_cert(context.get()) == 1;
}

TEST(PrivateRoot, CertifiesOnlyPrivateNames) {
  const PrivateRoot root = make_private_root().value();
  for (const char* name : {"wiki.internal", "a.b.lan", "nas.home.arpa"}) EXPECT_TRUE(can_certify(root, name)) << name;
  for (const char* name : {"example.org", "lan.example.org", "a.milan", "192.0.2.1", "2001:db8::1"})
    EXPECT_FALSE(can_certify(root, name)) << name;
}

TEST(NodePrefixes, AreOfPublicAddressesOnly) {
  EXPECT_EQ(public_network_of("2001:db8:1:2:3::4"), "2001:db8:1:2::/64");
  EXPECT_EQ(public_network_of("203.0.113.7"), "203.0.113.7/32");
  for (const char* address : {"10.0.0.1", "100.100.1.1", "fd00::1", "a.org }"})
    EXPECT_EQ(public_network_of(address), "") << address;
}

}  // namespace
}  // namespace steppe::ingress
