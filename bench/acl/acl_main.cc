// Fills a server's state with 10,000 policies and 100,000 tokens, and compares the heap that they take with their bytes as
// the API shows them. Then times what the dispatcher does for a request with a token that it has seen before,
// and workload identities.
#include <malloc.h>

#include <ctime>
#include <format>

#include "agent/endpoint/dispatcher.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/codec.h"
#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"
#include "bench/acl/fill.h"
#include "bench/acl/identities.h"
#include "bench/report/goal.h"
#include "init/base/assert.h"
#include "tests/sim/sim_loop.h"

namespace steppe::bench {
namespace {

constexpr int kPolicies = 10'000, kTokens = 100'000, kAtOnce = 100, kInUse = 1000, kRequests = 200'000;

size_t heap_bytes() { return mallinfo2().uordblks + mallinfo2().hblkhd; }

// Each gives the bytes of their JSON.
size_t add_policies(server::Core& core) {
  size_t bytes = 0;
  server::ItemBatch batch;
  for (int i = 1; i <= kPolicies; ++i) {
    schema::ACLPolicy policy;
    policy.set_name(std::format("team-{}", i));
    policy.set_rules(std::format("namespace \"team-{}-*\" {{\n  policy = \"write\"\n}}\n", i) +
                     "namespace \"default\" {\n  policy = \"read\"\n}\nnode {\n  policy = \"read\"\n}\n");
    bytes += schema::write_json(policy).size();
    batch.put(tables::kAclPolicies, policy.name(), policy);
    if (i % kAtOnce == 0) apply(core, batch);
  }
  return bytes;
}

size_t add_tokens(server::Core& core, std::vector<endpoint::CallContext>& in_use) {
  size_t bytes = 0;
  server::ItemBatch batch;
  for (int i = 1; i <= kTokens; ++i) {
    schema::ACLToken token;
    token.set_secret_id(Uuid::random(core.rng).text());
    token.set_digest(endpoint::token_digest(token.secret_id()));
    token.set_accessor_id(server::derived_accessor(token.digest()));
    token.set_name(std::format("deploy-{}", i));
    token.set_type("client");
    token.add_policies(std::format("team-{}", 1 + i % kPolicies));
    token.set_create_time(core.loop.wall().unix_ns + i);
    bytes += schema::write_json(token).size();
    server::put_token(*core.keyring, batch, token, token.secret_id()).value();
    if (i <= kInUse) in_use.push_back({.home = &core.loop, .token = Secret(token.secret_id()), .peer = {}});
    if (i % kAtOnce == 0) apply(core, batch);
  }
  return bytes;
}

Goal memory_goal(const std::string& what, size_t heap, size_t bytes) {
  Goal goal = at_most(what + ", heap over JSON", static_cast<double>(heap) / static_cast<double>(bytes), 2);
  goal.ours = std::format("{:.1f} MB", static_cast<double>(heap) / 1e6);
  goal.floor = std::format("{:.1f} MB", static_cast<double>(bytes) / 1e6);
  return goal;
}

bool run() {
  SeededRng rng(1);
  sim::SimLoop loop(rng);
  telemetry::Registry metrics(loop);
  server::Core core(loop, rng, {}, metrics, {});
  server::Keyring keyring(core.store, rng);
  core.keyring = &keyring;
  make_keys(core);
  std::vector<endpoint::CallContext> in_use;
  in_use.reserve(kInUse);
  const size_t empty = heap_bytes();
  const size_t policy_bytes = add_policies(core);
  const size_t with_policies = heap_bytes();
  const size_t token_bytes = add_tokens(core, in_use);
  const size_t with_tokens = heap_bytes();
  std::vector goals{memory_goal("10,000 policies", with_policies - empty, policy_bytes),
                    memory_goal("100,000 tokens", with_tokens - with_policies, token_bytes)};

  server::AclRecords records(core);
  acl::Resolver resolver(loop, {});
  endpoint::Dispatcher dispatcher(resolver, loop);
  resolver.attach(dispatcher, &records);
  const endpoint::Row& row = endpoint::row(endpoint::Method::kJobGetJob);
  const schema::JobSpecificRequest request;
  for (const auto& [what, count] : {std::pair{"a token's first request", kInUse}, {"its later ones", kRequests}}) {
    const std::clock_t began = std::clock();
    for (int i = 0; i < count; ++i) {
      const auto who = resolver.known({row, request, in_use[static_cast<size_t>(i % kInUse)]});
      const bool allowed = who.ok() && endpoint::authorised(row, **who, "default");
      STEPPE_ASSERT(allowed);
    }
    const double us = static_cast<double>(std::clock() - began) * 1e6 / CLOCKS_PER_SEC / count;
    goals.push_back({.name = what, .ours = std::format("{:.2f} us", us)});
  }

  std::ranges::move(identity_goals(), std::back_inserter(goals));
  return report("acl", goals);
}

}  // namespace
}  // namespace steppe::bench

int main() { return steppe::bench::run() ? 0 : 1; }
