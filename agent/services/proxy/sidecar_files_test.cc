#include "agent/services/proxy/sidecar_files.h"

#include <gmock/gmock.h>

#include "agent/schema/codec.h"
#include "agent/schema/connect.pb.h"
#include "init/base/rng.h"

namespace steppe::proxy {
namespace {

std::string any_text(Rng& rng) {
  std::string text(rng.below(8), '\0');
  for (char& c : text) c = static_cast<char>(rng.below(128));
  return text;
}

Routes any_routes(Rng& rng) {
  Routes routes{any_text(rng), any_text(rng), any_text(rng), any_text(rng), any_text(rng)};
  for (auto* list : {&routes.upstreams, &routes.virtual_upstreams}) {
    while (rng.below(2) != 0) {
      list->push_back({any_text(rng), any_text(rng), {}, rng.below(2) != 0});
      while (rng.below(2) != 0) list->back().endpoints.push_back({any_text(rng), static_cast<int64_t>(rng.next())});
    }
  }

  while (rng.below(2) != 0) routes.exposed.push_back({any_text(rng), any_text(rng), any_text(rng)});
  while (rng.below(2) != 0) routes.sources[any_text(rng)] = rng.below(2) != 0;
  routes.other_sources = rng.below(2) != 0;
  return routes;
}

void describe(const Routes::Upstream& upstream, schema::SidecarUpstream& out) {
  out.set_service(upstream.service);
  out.set_listen(upstream.listen);
  out.set_denied(upstream.denied);
  for (const Routes::Endpoint& endpoint : upstream.endpoints) {
    schema::SidecarEndpoint& added = *out.add_endpoints();
    added.set_address(endpoint.address);
    added.set_weight(endpoint.weight);
  }
}

std::string as_the_agent_writes(const Routes& routes) {
  schema::SidecarRoutes out;
  out.set_service(routes.service);
  out.set_listen(routes.listen);
  out.set_local(routes.local);
  out.set_metrics(routes.metrics);
  out.set_outbound(routes.outbound);
  out.set_other_sources(routes.other_sources);
  out.mutable_sources()->insert(routes.sources.begin(), routes.sources.end());

  for (const Routes::Upstream& upstream : routes.upstreams) describe(upstream, *out.add_upstreams());
  for (const Routes::Upstream& upstream : routes.virtual_upstreams) describe(upstream, *out.add_virtual_upstreams());
  for (const Routes::ExposedPath& exposed : routes.exposed) {
    schema::SidecarExposedPath& added = *out.add_exposed();
    added.set_listen(exposed.listen);
    added.set_path(exposed.path);
    added.set_local(exposed.local);
  }
  return schema::write_json(out);
}

TEST(SidecarFiles, WhatTheAgentWritesIsReadAndNoPartOfIt) {
  SeededRng rng(3);
  for (int i = 0; i < 200; ++i) {
    const std::string text = as_the_agent_writes(any_routes(rng));
    const Result<Routes> read = parse_routes(text);
    ASSERT_TRUE(read.ok()) << text;
    EXPECT_EQ(as_the_agent_writes(*read), text);
    EXPECT_FALSE(parse_routes(text.substr(0, rng.below(text.rfind('}')))).ok());
  }
}

TEST(SidecarFiles, ANewerAgentsKeysAreSkipped) {
  const auto read = parse_identity(R"({"Certificate":"c","Key":"k","New":[{"Key":1}],"Authority":"a"})");
  ASSERT_TRUE(read.ok());
  EXPECT_EQ(read->certificate + read->key.reveal() + read->authority, "cka");
}

TEST(SidecarFiles, AWrongTypeIsRefusedWithItsPlace) {
  EXPECT_EQ(parse_routes(R"({"Sources":{"web":"no"}})").error().message(),
            "line 1, column 19: expected true or false, found a string");
}

}  // namespace
}  // namespace steppe::proxy
