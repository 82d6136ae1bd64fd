#include <gtest/gtest.h>

#include <format>

#include "agent/services/catalog/dns/server.h"
#include "init/base/or_default.h"
#include "tests/sim/sim_network.h"

namespace steppe::dns {
namespace {

using namespace std::chrono_literals;

// "STATUS ANSWERS AUTHORITIES ADDITIONALS", and "truncated".
std::string counts(const std::string& reply) {
  if (reply.size() < 12) return "none";
  return std::format("{} {} {} {}{}", reply[3] & 15, u16_at(reply, 6), u16_at(reply, 8), u16_at(reply, 10),
                     (reply[2] & 2) != 0 ? " truncated" : "");
}

class Dns : public testing::Test {
 protected:
  void add(const std::string& name, const std::string& address, Record record = {}) {
    record.name = name;
    record.address = address;
    record.port = ++count;
    record.datacenter = "dc1";
    record.tags = "v1.2\n";
    if (record.space.empty()) record.space = "default";
    table.put(std::to_string(count), {record});
  }
  std::string reply_to(std::string_view name, Type type, size_t limit = kPlainDatagram) {
    const std::string packet = make_query(name, type);
    const Query query = or_default(Query::parse(packet));
    return is_in_zone(query) ? answer({table, "127.0.0.1", 8500}, query, limit, rng, hosts)
                             : answer_reverse(table, query, limit);
  }
  std::string ask(std::string_view name, Type type = Type::kA, size_t limit = kPlainDatagram) {
    return counts(reply_to(name, type, limit));
  }

  Table table;
  OutsideHosts hosts;
  uint16_t count = 0;
  SeededRng rng{1};
};

TEST_F(Dns, AnswersWithTheInstancesThatAreNotCritical) {
  add("web", "10.0.0.1");
  add("web", "10.0.0.1");
  add("web", "10.0.0.2");
  add("web", "10.0.0.3", {.healthy = false});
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

TEST_F(Dns, ATaskGetsItsOwnNamespaceAndItsPeers) {
  add("db", "10.0.0.1");
  add("db", "10.0.0.2", {.space = "staging"});
  add("cache", "10.0.0.3");
  table.put("tasks", {{.kind = Record::Kind::kTask, .name = "172.26.64.2", .space = "staging", .tags = "a\nb\n"},
                      {.kind = Record::Kind::kPeer, .name = "a/pg", .address = "172.26.64.3"},
                      {.kind = Record::Kind::kPeer, .name = "b/pg", .address = "172.26.64.3"},
                      {.kind = Record::Kind::kPeer, .name = "c/web", .address = "172.26.64.4"}});
  const auto as_task = [&](std::string_view name, Type type = Type::kA) {
    const std::string packet = make_query(name, type);
    const Query query = or_default(Query::parse(packet));
    const Zone zone{.table = table, .own_address = "172.26.64.1", .asker = "172.26.64.2"};
    return counts(is_in_zone(query) ? answer(zone, query, kPlainDatagram, rng, hosts)
                                    : answer_peer(zone, query, kPlainDatagram, rng));
  };
  EXPECT_EQ(as_task("PG"), "0 1 0 0");
  EXPECT_EQ(as_task("pg", Type::kAaaa), "0 0 0 0");
  EXPECT_EQ(as_task("web"), "none");

  table.put("rules", {{.kind = Record::Kind::kDeclared, .name = "cache", .space = "staging"}});
  EXPECT_EQ(as_task("db.service.consul"), "0 1 0 0");
  EXPECT_EQ(as_task("cache.service.consul"), "3 0 1 0");
  EXPECT_EQ(as_task("cache.service.default.ns.consul"), "0 1 0 0");
  EXPECT_EQ(ask("db.service.consul"), "0 2 0 0");
}

TEST_F(Dns, TheNomadProvidersNamesBelongToTheirNamespace) {
  add("web", "10.0.0.1", {.needs_namespace = true, .space = "team"});
  EXPECT_EQ(ask("web.service.nomad"), "3 0 1 0");
  EXPECT_EQ(ask("web.service.team.ns.nomad"), "0 1 0 0");
}

TEST_F(Dns, AJobHidesAServiceFromOutsideEvenWhileItIsCritical) {
  add("web", "10.0.0.1", {.origin = Record::Origin::kApi});
  add("web", "10.0.0.2", {.healthy = false});
  EXPECT_EQ(ask("web.service.consul"), "3 0 1 0");

  table.put("2", {});
  EXPECT_EQ(ask("web.service.consul"), "0 1 0 0");
}

TEST_F(Dns, AnAliasComesWithItsAddresses) {
  add("n1", "10.0.0.1", {.kind = Record::Kind::kNode});
  add("near", "n1.node.consul");
  add("loop", "loop.service.consul");
  EXPECT_EQ(ask("near.service.consul"), "0 2 0 0");
  EXPECT_EQ(ask("near.service.consul", Type::kSrv), "0 1 0 1");
  EXPECT_EQ(ask("loop.service.consul"), "0 1 0 0");
  EXPECT_TRUE(hosts.empty());

  add("far", "db.example.org");
  EXPECT_EQ(ask("far.service.consul"), "0 1 0 0");
  hosts.at("db.example.org") = {"\1\2\3\4"};
  EXPECT_EQ(addresses_in(reply_to("far.service.consul", Type::kA)), std::vector<std::string>{"\1\2\3\4"});
}

TEST_F(Dns, AnAddressLeadsBackToItsNodeOrElseItsService) {
  add("web", "10.0.0.1");
  add("n1", "10.0.0.1", {.kind = Record::Kind::kNode});
  add("db", "fd00::4");
  EXPECT_TRUE(reply_to("1.0.0.10.in-addr.arpa", Type::kPtr).ends_with(wire_name("n1.node.dc1.consul")));
  EXPECT_TRUE(reply_to("4.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa", Type::kPtr)
                  .ends_with(wire_name("db.service.consul")));
  EXPECT_EQ(ask("2.0.0.10.in-addr.arpa", Type::kPtr), "none");
}

TEST_F(Dns, ACutReplyGivesOnlyAddressesThatItHadWhole) {
  for (int i = 1; i <= 5; ++i) add("web", std::format("10.0.0.{}", i), {.other_address = std::format("fd00::{}", i)});
  const std::string reply = reply_to("web.service.consul", Type::kAny);
  const std::vector<std::string> all = addresses_in(reply);
  ASSERT_EQ(all.size(), 10U);

  for (size_t size = 0; size < reply.size(); ++size) {
    const std::vector<std::string> some = addresses_in(reply.substr(0, size));
    ASSERT_LT(some.size(), all.size());
    ASSERT_TRUE(std::equal(some.begin(), some.end(), all.begin()));
  }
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
    std::string packet = make_query("v1.2.web.service.dc1.consul", round % 2 == 0 ? Type::kA : Type::kSrv);
    for (uint64_t n = rng.below(4); n > 0; --n) packet[rng.below(packet.size())] = static_cast<char>(rng.next());
    if (rng.below(4) == 0) packet.resize(rng.below(packet.size()));
    const std::optional<Query> query = Query::parse(packet);
    if (!query) continue;
    const std::string reply = is_in_zone(*query) ? answer({table, "127.0.0.1"}, *query, kPlainDatagram, rng, hosts)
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
  for (const bool strangers : {false, true}) {
    sim::SimLoop loop(rng);
    sim::SimNetwork network(loop);
    const auto own = network.host("10.0.0.1"), other = network.host("10.0.0.2");
    Sources sources{io::Event(loop)};
    sources.table.put("a", {{.name = "web", .address = "10.0.0.1"}});
    sources.has_table.set();
    if (!strangers) sources.settings.task_subnets = {*kernel::IpPrefix::parse("10.0.0.1/32")};

    const io::Address at{.ip = "10.0.0.1", .port = 53};
    Server server(loop, *own, rng, sources, *own->listen(at), *own->bind_datagram(at));
    const auto socket = other->bind_datagram({.ip = "10.0.0.2", .port = 1053});
    const std::stop_source stop;
    io::start_root(loop, server.run(stop.get_token(), {}), [] {});
    const auto reply_to = [&](std::string_view name) {
      std::string reply;
      io::start_root(loop, exchange(loop, **socket, make_query(name, Type::kA), reply), [] {});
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
