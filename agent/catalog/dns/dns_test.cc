#include <gtest/gtest.h>

#include <format>

#include "agent/catalog/dns/server.h"
#include "init/base/or_default.h"
#include "tests/sim/sim_network.h"

namespace steppe::dns {
namespace {

using namespace std::chrono_literals;

std::string question(std::string_view name, Type type) {
  std::string out("\x12\x34\x01\0\0\x01\0\0\0\0\0\0", 12);
  out += wire_name(name);
  append_u16(out, static_cast<uint16_t>(type));
  append_u16(out, 1);
  return out;
}

// "STATUS ANSWERS AUTHORITIES ADDITIONALS", and "truncated".
std::string counts(const std::string& reply) {
  if (reply.size() < 12) return "none";
  return std::format("{} {} {} {}{}", reply[3] & 15, u16_at(reply, 6), u16_at(reply, 8), u16_at(reply, 10),
                     (reply[2] & 2) != 0 ? " truncated" : "");
}

class Dns : public testing::Test {
 protected:
  schema::ServiceSet& add(const std::string& name, const std::string& address, const std::string& status = "passing") {
    schema::ServiceSet& set = sets.emplace_back();
    set.set_id(std::to_string(sets.size()));
    set.set_job_id("job");
    set.set_namespace_("default");
    set.set_datacenter("dc1");
    schema::ServiceInstance& service = *set.add_services();
    service.set_name(name);
    service.set_provider("consul");
    service.set_address(address);
    service.set_port(static_cast<int64_t>(8000 + sets.size()));
    service.add_tags("v1.2");
    service.add_checks()->set_status(status);
    return set;
  }
  std::string ask(std::string_view name, Type type = Type::kA, size_t limit = kPlainDatagram) {
    for (const schema::ServiceSet& set : sets) catalog.put(set, 1);
    const std::string packet = question(name, type);
    return counts(answer({catalog, "127.0.0.1", 8500}, or_default(Query::parse(packet)), limit, rng));
  }

  std::vector<schema::ServiceSet> sets;
  catalog::Catalog catalog;
  SeededRng rng{1};
};

TEST_F(Dns, AnswersWithTheInstancesThatAreNotCritical) {
  add("web", "10.0.0.1");
  add("web", "10.0.0.1");
  add("web", "10.0.0.2", "warning");
  add("web", "10.0.0.3", "critical");
  add("web", "fd00::4");
  add("alias", "db.example.org");
  for (const char* name : {"web.service.consul", "WEB.service.nomad", "v1.2.web.service.dc1.consul",
                           "web.service.default.ns.dc1.dc.consul"}) {
    EXPECT_EQ(ask(name), "0 2 0 0") << name;
  }
  EXPECT_EQ(ask("web.service.consul", Type::kAaaa), "0 1 0 0");
  EXPECT_EQ(ask("_web._tcp.service.consul", Type::kSrv), "0 4 0 3");
  EXPECT_EQ(ask("alias.service.consul"), "0 1 0 0");
  EXPECT_EQ(ask("0a000001.addr.dc1.consul"), "0 1 0 0");
  EXPECT_EQ(ask("0a000001.addr.dc1.consul", Type::kAaaa), "0 0 1 0");
  for (const char* name : {"db.service.consul", "v3.web.service.consul", "web.service.dc2.consul", "web.consul"})
    EXPECT_EQ(ask(name), "3 0 1 0") << name;
}

TEST_F(Dns, TheNomadProvidersNamesBelongToTheirNamespace) {
  schema::ServiceSet& set = add("web", "10.0.0.1");
  set.set_namespace_("team");
  set.mutable_services(0)->set_provider("nomad");
  EXPECT_EQ(ask("web.service.nomad"), "3 0 1 0");
  EXPECT_EQ(ask("web.service.team.ns.nomad"), "0 1 0 0");
}

TEST_F(Dns, WhatDoesNotFitIsMarked) {
  for (int i = 1; i <= 100; ++i) add("web", std::format("10.0.0.{}", i));
  EXPECT_EQ(ask("web.service.consul"), "0 29 0 0 truncated");
  EXPECT_EQ(ask("web.service.consul", Type::kA, kLargestMessage), "0 100 0 0");
}

TEST_F(Dns, ADamagedQueryGetsABoundedReplyOrNone) {
  add("web", "10.0.0.1");
  ASSERT_EQ(ask("web.service.consul"), "0 1 0 0");
  int answered = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string packet = question("v1.2.web.service.dc1.consul", round % 2 == 0 ? Type::kA : Type::kSrv);
    for (uint64_t n = rng.below(4); n > 0; --n) packet[rng.below(packet.size())] = static_cast<char>(rng.next());
    if (rng.below(4) == 0) packet.resize(rng.below(packet.size()));
    const std::optional<Query> query = Query::parse(packet);
    if (!query) continue;
    const std::string reply = is_in_zone(*query) ? answer({catalog, "127.0.0.1"}, *query, kPlainDatagram, rng)
                                                 : Reply(*query, Status::kRefused, kPlainDatagram).finish();
    ASSERT_LE(reply.size(), is_in_zone(*query) ? kPlainDatagram : packet.size());
    ASSERT_EQ(reply.substr(0, 2), packet.substr(0, 2));
    ASSERT_FALSE(Query::parse(reply)) << "a reply would be answered";
    answered += u16_at(reply, 6);
  }
  EXPECT_GT(answered, 1000);
}

io::Task<void> exchange(io::Loop& loop, io::DatagramSocket& socket, std::string packet, std::string& reply) {
  const io::Deadline deadline = io::Deadline::in(loop, 10s);
  (void)co_await socket.send(as_bytes(packet), {.ip = "10.0.0.1", .port = 53}, deadline);
  std::string buffer(kLargestDatagram, '\0');
  const auto got = co_await socket.receive(std::as_writable_bytes(std::span(buffer)), deadline);
  reply = buffer.substr(0, got.ok() ? got->size : 0);
}

TEST_F(Dns, StrangersGetNoReplyUnlessConfiguredAndNeverRecursion) {
  add("web", "10.0.0.1");
  ASSERT_EQ(ask("web.service.consul"), "0 1 0 0");
  for (const bool strangers : {false, true}) {
    sim::SimLoop loop(rng);
    sim::SimNetwork network(loop);
    const auto own = network.host("10.0.0.1"), other = network.host("10.0.0.2");
    const Server::Sources sources{.catalog = [this] { return &catalog; },
                                  .is_local = [](const std::string&) { return false; },
                                  .answers_strangers = strangers};
    const auto server = Server::open(loop, *own, rng, {.ip = "10.0.0.1", .port = 53}, sources);
    const auto socket = other->bind_datagram({.ip = "10.0.0.2", .port = 1053});
    ASSERT_TRUE(server.ok() && socket.ok());
    const std::stop_source stop;
    io::start_root(loop, (*server)->run(stop.get_token()), [] {});
    const auto reply_to = [&](std::string_view name) {
      std::string reply;
      io::start_root(loop, exchange(loop, **socket, question(name, Type::kA), reply), [] {});
      loop.run_for(11s);
      return counts(reply);
    };
    EXPECT_EQ(reply_to("web.service.consul"), strangers ? "0 1 0 0" : "none");
    EXPECT_EQ(reply_to("example.org"), strangers ? "5 0 0 0" : "none");
    std::stop_source(stop).request_stop();
    loop.run_for(1s);
  }
}

}  // namespace
}  // namespace steppe::dns
