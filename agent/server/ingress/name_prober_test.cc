#include "agent/server/ingress/name_prober.h"

#include <gtest/gtest.h>

namespace steppe::ingress {
namespace {

std::string attempt(const std::string& error) {
  return R"({"msg":"could not get certificate from issuer","identifier":"a.org","error":")" + error + "\"}";
}

const std::string kChallenge = R"({"msg":"challenge failed","identifier":"a.org",)"
                               R"("problem":{"type":"urn:ietf:params:acme:error:connection","detail":"refused"}})";

TEST(NamedNode, IsRememberedAfterItsRemovalUntilTheRecordChanges) {
  const std::vector<io::Address> first{{.ip = "10.0.0.1"}}, router{{.ip = "192.0.2.1"}};
  schema::IngressProbe probe;
  note_named_node(NamedNode{"s1", "10.0.0.1"}, first, {.node_name = "s1"}, probe);
  EXPECT_EQ(probe.other_node(), "");

  note_named_node(std::nullopt, first, {.node_name = "s2"}, probe);
  EXPECT_EQ(probe.other_node(), "s1");

  note_named_node(std::nullopt, router, {.node_name = "s2"}, probe);
  EXPECT_EQ(probe.ByteSizeLong(), 0U);
}

TEST(ResolvedName, IsJudgedOnlyByWhereItHasLedBefore) {
  const std::vector<io::Address> ingress{{.ip = "10.0.0.1"}}, router{{.ip = "192.0.2.1"}};
  schema::IngressProbe probe;
  note_resolved({}, false, probe);
  EXPECT_EQ(probe.dns_problem(), "");
  note_resolved(router, false, probe);
  EXPECT_EQ(probe.dns_problem(), "");
  note_resolved({}, false, probe);
  EXPECT_EQ(probe.dns_problem(), "its name no longer resolves");

  note_resolved(ingress, true, probe);
  EXPECT_EQ(probe.dns_problem(), "");
  note_resolved(router, false, probe);
  EXPECT_EQ(probe.dns_problem(), "its name no longer resolves to the ingress, but to 192.0.2.1");
}

TEST(OrderFailure, HasTheAuthoritysTypeAndWords) {
  const OrderFailure failure =
      read_order_failures({attempt("HTTP 400 urn:ietf:params:acme:error:dns - NXDOMAIN")})["a.org"];
  EXPECT_EQ(failure.type, "dns");
  EXPECT_EQ(failure.text, "the authority says: dns - NXDOMAIN");
}

TEST(OrderFailure, IsThatOfAChallengeOfTheLastAttempt) {
  EXPECT_EQ(read_order_failures({kChallenge, attempt("no solvers")})["a.org"].type, "connection");
  EXPECT_EQ(read_order_failures({kChallenge, attempt("no solvers"), attempt("timeout")})["a.org"].text, "timeout");
  EXPECT_TRUE(read_order_failures({kChallenge}).empty());

  const std::string flat = R"({"msg":"challenge failed","identifier":"a.org",)"
                           R"("problem_type":"urn:ietf:params:acme:error:tls","error":"alert"})";
  EXPECT_EQ(read_order_failures({flat, attempt("no solvers")})["a.org"].text, "the authority says: tls - alert");
}

TEST(OrderFailure, IsNotReadFromAVisitorsRequest) {
  EXPECT_TRUE(read_order_failures({R"({"msg":"dial","uri":"could not get certificate from issuer","identifier":"a"})",
                                   "could not get certificate from issuer"})
                  .empty());
}

}  // namespace
}  // namespace steppe::ingress
