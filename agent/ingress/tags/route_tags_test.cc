#include "agent/ingress/tags/route_tags.h"

#include <gtest/gtest.h>

#include <random>

#include "init/base/text.h"

namespace steppe::ingress {
namespace {

const std::string kHash = "$2y$05$" + std::string(53, 'a');

std::string summary(const std::vector<std::string>& tags) {
  std::vector<std::string> out;
  for (const Route& route : routes_of(tags)) {
    std::string text = route.host + route.path;
    for (const Login& login : route.treatment.logins) text += " login=" + login.user;
    for (const auto& step : route.treatment.strips) text += " strip=" + join(step, ",");
    if (route.port != 0) text += " port=" + std::to_string(route.port);
    if (!route.refusal.empty()) text += " refused";
    if (route.closes != Closes::kNothing) text += route.closes == Closes::kHost ? " closes-host" : " closes-path";
    out.push_back(text);
  }
  return join(out, "; ");
}

std::string router(const std::string& setting) { return "traefik.http.routers." + setting; }
std::string middleware(const std::string& setting) { return "traefik.http.middlewares." + setting; }

TEST(RouteTags, ReadsTheThreeSpellings) {
  EXPECT_EQ(summary({"web", "steppe.https=A.example.org, b.example.org./api"}), "a.example.org; b.example.org/api");
  EXPECT_EQ(summary({"urlprefix-a.org/", "urlprefix-a.org:443/x strip=/x"}), "a.org; a.org/x strip=/x");
  EXPECT_EQ(summary({"urlprefix-:5432 proto=tcp"}), "");
  EXPECT_EQ(summary({router("a.rule=(Host(`a.org`) || Host(\"b.org\")) && PathPrefix(`/x`)")}), "a.org/x; b.org/x");
  EXPECT_EQ(summary({router("a.rule=Host(`a.org`,`b.org`)"), "traefik.http.services.s.loadbalancer.server.port=81"}),
            "a.org port=81; b.org port=81");
  EXPECT_EQ(summary({"traefik.enable=false", router("a.rule=Host(`a.org`)")}), "");
}

TEST(RouteTags, RefusesWhatIsNoHostName) {
  for (const char* name : {"", "*.a.org", "10.0.0.1", "a.org:8443", "a.org {", "a.org/{$X}", "https://a.org", "a..org"})
    EXPECT_TRUE(summary({std::string("steppe.https=") + name}).contains("refused")) << name;
}

TEST(RouteTags, KeepsALoginOrServesNothing) {
  const std::string rule = router("a.rule=Host(`a.org`) && PathPrefix(`/admin`)"), uses = router("a.middlewares=Auth");
  EXPECT_EQ(summary({rule, uses, middleware("auth.basicAuth.users=ann:" + kHash)}), "a.org/admin login=ann");

  const std::string closed = "a.org/admin refused closes-path";
  EXPECT_EQ(summary({rule, uses, middleware("auth.basicauth.users=ann:$apr1$x$y")}), closed);
  EXPECT_EQ(summary({rule, uses, middleware("auth.basicauth.usersfile=/users")}), closed);
  EXPECT_EQ(summary({rule, uses, middleware("auth.basicauth.users=")}), closed);
  EXPECT_EQ(summary({rule, uses, middleware("auth.forwardauth.address=http://login")}), closed);
  EXPECT_EQ(summary({rule, router("a.middlewares=auth@file"), middleware("auth.compress=true")}), closed);
  EXPECT_EQ(summary({rule, router("a.tls.options=clients")}), closed);
  EXPECT_EQ(summary({rule, router("a.entrypoints=lan")}), closed);
  EXPECT_EQ(summary({"urlprefix-a.org/admin auth=staff"}), closed);
}

TEST(RouteTags, EachRouteOfARouterGetsAllItsMiddlewares) {
  const std::string rule = router("a.rule=Host(`a.org`,`b.org`)"), zip = middleware("zip.compress=true");
  const std::string uses = router("a.middlewares=" + join(std::vector<std::string>(100, "zip"), ",") + ",auth");
  EXPECT_EQ(summary({rule, uses, zip, middleware("auth.basicauth.users=ann:" + kHash)}),
            "a.org login=ann; b.org login=ann");
  EXPECT_EQ(summary({rule, uses, zip}), "a.org refused closes-path; b.org refused closes-path");
}

TEST(RouteTags, ALoginThatCannotBePlacedClosesTheHost) {
  const std::string uses = router("a.middlewares=auth"), auth = middleware("auth.basicauth.users=ann:" + kHash);
  const std::string rule = router("a.rule=Host(`a.org`) && PathRegexp(`^/adm`)");
  EXPECT_EQ(summary({rule}), "a.org refused");
  EXPECT_EQ(summary({rule, uses, auth}), "a.org refused closes-host");
  EXPECT_EQ(summary({router("a.rule=Host(`a.org`)"), router("a.priority=99"), uses, auth}),
            "a.org refused closes-host");
  EXPECT_EQ(summary({router("a.rule=PathPrefix(`/admin`)"), uses, auth, "steppe.https=a.org"}),
            "/admin refused closes-host; a.org refused closes-path");
}

TEST(RouteTags, ARouteForPort80GivesWay) {
  EXPECT_EQ(summary({router("plain.rule=Host(`a.org`)"), router("plain.entrypoints=web"),
                     router("plain.middlewares=redirect@file"), router("tls.rule=Host(`a.org`)")}),
            "a.org");
  EXPECT_EQ(summary({"urlprefix-a.org:443/", "urlprefix-a.org:80/ redirect=308,https://a.org$path"}), "a.org");
}

TEST(RouteTags, TooManyAreRefusedAsAWhole) {
  EXPECT_EQ(summary(std::vector<std::string>(300, "steppe.https=a.org")), " refused");
  EXPECT_EQ(summary({"steppe.https=a.org", router("a.middlewares=" + std::string(20'000, ','))}), " refused");
}

TEST(RouteTags, TellsPrivateNames) {
  for (const char* name : {"wiki", "wiki.lan", "a.home.arpa", "a.internal"}) EXPECT_TRUE(is_private_name(name));
  for (const char* name : {"example.org", "milan.it", "a.plan"}) EXPECT_FALSE(is_private_name(name));
}

TEST(RouteTags, NoMutatedTagBringsSyntaxIntoARoute) {
  const std::vector<std::string> seeds = {"steppe.https=a.org/x",
                                          "urlprefix-b.org/y strip=/y",
                                          router("a.rule=Host(`c.org`) && PathPrefix(`/z`)"),
                                          router("a.middlewares=m,n"),
                                          middleware("m.basicauth.users=ann:" + kHash),
                                          middleware("n.stripprefix.prefixes=/z")};
  const std::string_view syntax = " \t\r\n{}\"`#\\*<";
  std::mt19937 random(73);  // NOLINT(cert-msc51-cpp)
  for (int round = 0; round < 5000; ++round) {
    std::vector<std::string> tags = seeds;
    std::string& tag = tags[random() % tags.size()];
    tag.replace(random() % tag.size(), random() % 2, 1, syntax[random() % syntax.size()]);

    for (const Route& route : routes_of(tags)) {
      std::string all = route.host + route.path;
      for (const auto& step : route.treatment.strips) all += join(step, "");
      for (const Login& login : route.treatment.logins) all += login.user + login.bcrypt_hash;
      ASSERT_EQ(all.find_first_of(syntax), std::string::npos) << tag;
    }
  }
}

TEST(RouteTags, RefusesANameThatIsNotPunycode) {
  for (const std::string name :
       {"xn--bcher-kva.org", "xn--80akhbyknj4f.xn--p1ai", "xn--ls8h.la", "xn--3b-ww4c5e180e575a65lsy2b.jp"})
    EXPECT_EQ(summary({"steppe.https=" + name}), name);
  for (const std::string name : {"xn--0.org", "a.xn--99999999.org", "xn---a.org", "xn--a-zc4g.org"})
    EXPECT_EQ(summary({"steppe.https=" + name}), name + " refused closes-host");
}

}  // namespace
}  // namespace steppe::ingress
