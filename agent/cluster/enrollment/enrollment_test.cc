#include "agent/cluster/enrollment/enrollment.h"

#include <gtest/gtest.h>

#include "agent/cluster/enrollment/certificate_life.h"
#include "agent/schema/codec.h"
#include "agent/tls/certificate.h"

namespace steppe::enrollment {
namespace {

using std::chrono::days;

constexpr WallTime kStart{1'800'000'000'000'000'000};

bool verifies(const std::string& chain, const std::string& roots, WallTime now) {
  const auto shown = tls::read_certificates(chain, "chain").value();
  const auto trusted = tls::read_certificates(roots, "roots").value();
  const std::unique_ptr<X509_STORE, tls::Freed<X509_STORE_free>> store(X509_STORE_new());
  for (const tls::Certificate& root : trusted) X509_STORE_add_cert(store.get(), root.get());
  STACK_OF(X509)* between = sk_X509_new_null();
  for (const tls::Certificate& one : shown) sk_X509_push(between, one.get());

  const std::unique_ptr<X509_STORE_CTX, tls::Freed<X509_STORE_CTX_free>> context(X509_STORE_CTX_new());
  X509_STORE_CTX_init(context.get(), store.get(), shown.front().get(), between);
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_X509_STRICT);  // as Python does
  X509_STORE_CTX_set_time(context.get(), 0, now.unix_ns / 1'000'000'000);
  const bool holds = X509_verify_cert(context.get()) == 1;
  sk_X509_free(between);
  return holds;
}

class Enrolling : public testing::Test {
 protected:
  schema::EnrollGrant grant_of(const Authority& authority) const {
    return issue(authority, application_.request, "global", kStart).value();
  }

  SeededRng rng_{1};
  Applicant who_{"rig", {"rig", "10.0.0.7"}, {"172.26.64.1"}};
  Authority first_ = new_authority(kDefaultTtl).value();
  Application application_ = first_application(who_, "client", kJoined, rng_).value();
};

TEST_F(Enrolling, AClientGetsNeitherAServersNameNorTheKey) {
  EXPECT_EQ(grant_of(first_).authority_key(), "");

  for (const char* name : {"server.global.nomad", "SERVER.global.NOMAD", "server.global.nomad.", "*.global.nomad",
                           "10.0.0.7 ,DNS:server.global.nomad", "a,b", ""}) {
    application_.request.set_names(0, name);
    EXPECT_FALSE(issue(first_, application_.request, "global", kStart).ok()) << name;
  }
}

TEST_F(Enrolling, OldAndNewTrustEachOtherUntilRetirement) {
  Authority last = first_;
  for (int i = 0; i < kMostFormerRoots; ++i) {
    last = rotate(last, kStart).value();
    EXPECT_TRUE(verifies(grant_of(last).certificate(), first_.shown.certificate(), kStart)) << i;
    EXPECT_TRUE(verifies(grant_of(first_).certificate(), trusted_roots(last.shown, kStart), kStart)) << i;
  }
  EXPECT_FALSE(rotate(last, kStart).ok());
  EXPECT_EQ(trusted_roots(last.shown, kStart + kDefaultTtl), last.shown.certificate());

  retire_former_roots(last.shown);
  EXPECT_FALSE(verifies(grant_of(first_).certificate(), trusted_roots(last.shown, kStart), kStart));
  EXPECT_TRUE(verifies(grant_of(last).certificate(), trusted_roots(last.shown, kStart), kStart));
  EXPECT_NE(grant_of(last).voucher(), grant_of(first_).voucher());
  EXPECT_EQ(rotate(last, kStart)->shown.former_size(), kMostFormerRoots);
}

TEST_F(Enrolling, APinSelectsOneRootAndNothingBesideIt) {
  const std::string pin = root_pin(first_.shown.certificate()).value();
  EXPECT_EQ(pinned_root(rotate(first_, kStart)->shown, pin), first_.shown.certificate());

  schema::ClusterAuthority other = new_authority(kDefaultTtl)->shown;
  EXPECT_EQ(pinned_root(other, pin), "");
  other.set_certificate(first_.shown.certificate() + other.certificate());
  EXPECT_EQ(pinned_root(other, pin), "");
}

TEST_F(Enrolling, NeverGoesBackToAnOlderOrAnotherAuthority) {
  const Authority second = rotate(first_, kStart).value();
  const schema::EnrollGrant for_old_key = grant_of(second);
  application_ = renewal(who_, accept_grant(application_, for_old_key).value()).value();

  EXPECT_TRUE(accept_grant(application_, grant_of(second)).ok());
  EXPECT_FALSE(accept_grant(application_, for_old_key).ok());
  EXPECT_FALSE(accept_grant(application_, grant_of(first_)).ok());
  EXPECT_FALSE(accept_grant(application_, grant_of(*rotate(*new_authority(kDefaultTtl), kStart))).ok());
}

TEST_F(Enrolling, RenewsByAgeClockAndAddress) {
  const schema::EnrollGrant grant = grant_of(first_);
  EXPECT_EQ(urgency_of(grant, who_, kStart + days(44)), Urgency::kNone);
  EXPECT_EQ(urgency_of(grant, who_, kStart + days(45)), Urgency::kDue);
  EXPECT_EQ(urgency_of(grant, who_, kStart + days(68)), Urgency::kOverdue);
  EXPECT_EQ(urgency_of(grant, who_, kStart + days(-1)), Urgency::kOverdue);

  who_.optional.emplace_back("172.17.0.1");
  EXPECT_EQ(urgency_of(grant, who_, kStart), Urgency::kNone);
  who_.required.emplace_back("10.0.0.8");
  EXPECT_EQ(urgency_of(grant, who_, kStart), Urgency::kOverdue);
}

TEST_F(Enrolling, AServerRenewsAloneAfterYears) {
  const schema::Enrollment own = create_cluster(who_, {.region = "global"}, rng_, kStart).value();
  const WallTime later = kStart + days(1000);
  const schema::Enrollment fresh = renew_alone(who_, parse_enrollment(schema::write_json(own)).value(), later).value();

  EXPECT_FALSE(verifies(own.grant().certificate(), own.grant().authority().certificate(), later));
  EXPECT_TRUE(verifies(fresh.grant().certificate(), own.grant().authority().certificate(), later));
  EXPECT_EQ(fresh.grant().gossip_key(), own.grant().gossip_key());
}

TEST_F(Enrolling, WarnsAheadOfTheEnd) {
  const std::string chain = grant_of(first_).certificate();
  EXPECT_EQ(supplied_life(chain, first_.shown.certificate()).warn_from, kStart + days(60));
  EXPECT_EQ(supplied_life(first_.shown.certificate(), chain).expires, kStart + days(90));
  EXPECT_EQ(issued_life(chain).warn_from, kStart + kDefaultTtl / 4 * 3);
}

TEST(EnrollmentFile, AStoredGrantAndItsVoucherStillOpen) {
  const schema::Enrollment own = read_enrollment("tests/data/enrollment-1-granted").value();
  const schema::EnrollGrant grant = renew_alone({.name = "other"}, own, kStart).value().grant();
  EXPECT_EQ(grant.name(), "c1");
  EXPECT_TRUE(grant.role_assigned());

  const Authority authority{grant.authority(), Secret(grant.authority_key())};
  EXPECT_EQ(open_voucher(authority, renewal({}, own)->request).value().node_pool(), "edge");
}

TEST(EnrollmentFile, Format1StillOpens) {
  const Result<schema::Enrollment> own = read_enrollment("tests/data/enrollment-1");
  ASSERT_TRUE(own.ok()) << own.error().message();
  EXPECT_EQ(own->origin(), kCreated);
  EXPECT_TRUE(renew_alone({}, *own, kStart).ok());
}

}  // namespace
}  // namespace steppe::enrollment
