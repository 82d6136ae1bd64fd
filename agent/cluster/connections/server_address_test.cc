#include "agent/cluster/connections/server_address.h"

#include <gtest/gtest.h>

#include <array>
#include <set>

#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace steppe::connections {
namespace {

// EC2 on loopback. With region, key and endpoint in the text, nothing else is asked.
struct LoopbackCloud {
  // Without an answer it has the asker stopped instead, and waits for it to hang up.
  io::Task<void> serve(std::string answer, std::stop_token stop) {
    while (true) {
      const auto stream = co_await listener->accept({.stop = stop});
      if (!stream.ok()) co_return;
      ++requests;
      if (answer.empty()) asker.request_stop();
      else (void)co_await (*stream)->write(as_bytes(answer), {});
      std::array<std::byte, 4096> bytes;
      for (Result<size_t> count = size_t{1}; count.value_or(0) != 0;)
        count = co_await (*stream)->read(bytes, {.stop = stop});
    }
  }
  io::Task<void> ask(std::string answer) {
    io::Scope scope(*loop);
    scope.spawn(serve(std::move(answer), scope.token()));
    for (int i = 0; i < 2; ++i) found = co_await look_up(*loop, address, asker.get_token());
    scope.request_stop();
    co_await scope.join();
  }
  void run(std::string answer) {
    io::start_root(*loop, ask(std::move(answer)), [this] { loop->stop(); });
    loop->run();
  }

  std::unique_ptr<io::EpollLoop> loop = io::EpollLoop::create(1).value();
  std::unique_ptr<io::Network> network = io::make_posix_network(*loop);
  std::unique_ptr<io::Listener> listener = network->listen({.ip = "127.0.0.1"}).value();
  std::string text =
      "provider=aws tag_key=a tag_value=b region=r access_key_id=MARK secret_access_key=MARK endpoint=http://" +
      listener->local().text();
  ServerAddress address = ServerAddress::configured(text, 4648).value();
  std::stop_source asker;
  int requests = 0;
  Result<std::vector<io::Address>> found;
};

TEST(ServerAddress, AProviderIsAskedOnceAndShowsNoCredential) {
  const std::string body =
      "<r><reservationSet><item><instancesSet><item><privateIpAddress>127.0.0.9</privateIpAddress>"
      "</item></instancesSet></item></reservationSet></r>";
  LoopbackCloud cloud;
  cloud.run("HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  ASSERT_TRUE(cloud.found.ok()) << cloud.found.error().message();
  EXPECT_EQ(cloud.found->at(0).text(), "127.0.0.9:4648");
  EXPECT_EQ(cloud.requests, 1);
  EXPECT_FALSE(cloud.address.text().contains("MARK"));
  EXPECT_FALSE(ServerAddress::parse(cloud.text, 1).error().message().contains("MARK"));
}

TEST(ServerAddress, AnAnswerOverTheLimitIsRefused) {
  LoopbackCloud cloud;
  cloud.run("HTTP/1.1 200 OK\r\nContent-Length: 9000000\r\n\r\n");
  EXPECT_EQ(cloud.found.error().code(), Code::kExhausted) << cloud.found.error().message();
  EXPECT_EQ(cloud.requests, 1);
}

TEST(ServerAddress, ASilentProviderDoesNotHoldUpAStop) {
  LoopbackCloud cloud;
  cloud.run("");
  EXPECT_EQ(cloud.found.error().code(), Code::kCancelled);
}

TEST(ServerAddress, AProgramPrintsAddresses) {
  const auto found_by = [](const char* text) {
    LoopbackCloud run;
    run.address = ServerAddress::configured(text, 4648).value();
    EXPECT_FALSE(run.address.text().contains("127"));
    run.run("unused");
    return run.found;
  };
  EXPECT_EQ(found_by("exec=echo 127.0.0.9 127.0.0.8:1").value(),
            (std::vector<io::Address>{{"", "127.0.0.9", 4648}, {"", "127.0.0.8", 1}}));
  EXPECT_EQ(found_by("exec=/bin/false").error().message(), "the program ended with exit code 1");
  EXPECT_EQ(found_by("exec=yes").error().code(), Code::kExhausted);
  EXPECT_FALSE(ServerAddress::parse("exec=/bin/true", 1).ok()) << "callers of the API run nothing";
}

TEST(ServerAddress, EachOfManyComesFirstSometimes) {
  std::vector<io::Address> all(12);
  for (uint16_t port = 0; io::Address & one : all) one.port = ++port;
  SeededRng rng(1);
  std::set<uint16_t> first;
  for (int i = 0; i < 200; ++i) first.insert(some_at_random(all, rng).front().port);
  EXPECT_EQ(first.size(), all.size());
}

}  // namespace
}  // namespace steppe::connections
