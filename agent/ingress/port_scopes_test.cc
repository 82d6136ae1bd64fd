#include "agent/ingress/port_scopes.h"

#include <gmock/gmock.h>

#include <format>

#include "agent/jobspec/parse.h"
#include "agent/schema/job.pb.h"

namespace steppe::ingress {
namespace {

constexpr const char* kOwnTag = R"("steppe.https=a.org")";
constexpr const char* kRouterTags = R"x("traefik.enable=true", "traefik.http.routers.a.rule=Host(`a.org`)")x";
constexpr const char* kOnBridge = "mode = \"bridge\"\n";
constexpr const char* kDynamicPort = "port \"http\" { to = 80 }\n";
constexpr const char* kStaticPort = "port \"http\" { static = 80 }\n";

std::string login_tags(const std::string& hash = "$2a$04$" + std::string(53, 'a')) {
  return std::format(R"({}, "traefik.http.routers.a.middlewares=m", "traefik.http.middlewares.m.basicauth.users=b:{}")",
                     kRouterTags, hash);
}

std::string tagged_service(const std::string& tags, const std::string& more = "port = \"http\"") {
  return std::format("service {{\ntags = [{}]\n{}\n}}\n", tags, more);
}

std::string container(const std::string& name, const std::string& ports, const std::string& more = "") {
  return std::format("task \"{}\" {{\ndriver = \"docker\"\nconfig {{ ports = [{}] }}\n{}}}\n", name, ports, more);
}

// Returns "LABEL:SCOPE ...".
std::string scopes_in(const std::string& network, const std::string& rest, const ServiceFilter& is_served = {}) {
  const std::string text = std::format("job \"j\" {{\ngroup \"g\" {{\nnetwork {{\n{}}}\n{}}}\n}}\n", network, rest);
  const Result<schema::Job> job = jobspec::parse("j", text, {});
  if (!job.ok()) return job.error().message();

  constexpr const char* kNames[] = {"open", "members", "ingress", "routed", "login"};
  std::string out;
  for (const auto& [label, scope] : port_scopes_of(*job, job->task_groups(0), is_served))
    out += std::format("{}{}:{}", out.empty() ? "" : " ", label, kNames[static_cast<size_t>(scope)]);
  return out;
}

TEST(PortScopes, ADynamicPortClosesIfOnlyTheIngressHasAUseForIt) {
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(kOwnTag)), "http:routed");
  EXPECT_EQ(scopes_in(kDynamicPort, container("a", "", tagged_service(kOwnTag))), "http:routed");
  EXPECT_EQ(scopes_in(kStaticPort, tagged_service(kOwnTag)), "");

  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(kRouterTags)), "");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(std::string(kOwnTag) + R"(, "urlprefix-a.org/")")), "");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(kOwnTag) + tagged_service("")), "");
}

TEST(PortScopes, ALoginClosesItsPortWhoeverElseNamesIt) {
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(login_tags()) + tagged_service(kRouterTags)), "http:login");
  EXPECT_EQ(scopes_in(kStaticPort, tagged_service(login_tags())), "http:login");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service("", "port = \"http\"\ncanary_tags = [" + login_tags() + "]")),
            "http:login");

  const std::string own_port = R"(, "traefik.http.services.a.loadbalancer.server.port=80")";
  EXPECT_EQ(scopes_in(kStaticPort, tagged_service(login_tags() + own_port, "")), "http:login");
  EXPECT_EQ(scopes_in(std::string(kOnBridge) + kDynamicPort,
                      tagged_service(login_tags(), "port = 80\naddress_mode = \"alloc\"")),
            "http:login");
}

TEST(PortScopes, ALoginClosesTheOtherPortsThatLeadToItsPlace) {
  const std::string ports = kDynamicPort + std::string("port \"old\" { to = 80 }\nport \"ssh\" { to = 22 }\n");
  const std::string service = tagged_service(login_tags());
  EXPECT_EQ(scopes_in(kOnBridge + ports, service), "http:login old:login");
  EXPECT_EQ(scopes_in(ports, service + container("a", R"("http", "old")")), "http:login old:login");
  EXPECT_EQ(scopes_in(ports, service + container("a", R"("http")") + container("b", R"("old")")), "http:login");
  EXPECT_EQ(scopes_in(kOnBridge + ports, service + "meta { steppe_ports = \"127.0.0.1:old:80/tcp\" }\n"), "http:login");
}

TEST(PortScopes, ALoginThatOnlyAnotherProxyServesClosesNothing) {
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(login_tags("$apr1$x$y"))), "");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(login_tags()), [](const schema::Service&) { return false; }), "");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(login_tags("${NOMAD_META_hash}"))), "http:routed");
}

TEST(PortScopes, TheJobHasTheLastWord) {
  const std::string opened = "meta { steppe_private_ports = \"http:open\" }\n";
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(login_tags()) + opened), "http:open");
  EXPECT_EQ(scopes_in(kDynamicPort, tagged_service(kOwnTag) + "meta { steppe_private_ports = \"http\" }\n"),
            "http:members");
}

}  // namespace
}  // namespace steppe::ingress
