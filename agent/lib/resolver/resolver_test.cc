#include "agent/lib/resolver/resolver.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <format>

#include "init/io/epoll_loop.h"
#include "init/io/scope.h"
#include "init/sys/kernel/fd.h"

namespace steppe::resolver {
namespace {

using namespace std::chrono_literals;

io::Task<std::string> only_files(std::string host, io::Deadline) {
  co_return host == "files.service.consul" ? "10.0.0.7" : "";
}

// Has a name server on loopback. It answers each question for an IPv4 address with 10.0.0.9, unless it is silent.
class ResolverTest : public testing::Test {
 protected:
  void SetUp() override {
    sockaddr_in at{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at;
    ASSERT_EQ(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&at), size), 0);
    ASSERT_EQ(::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&at), &size), 0);
    sources_ = {only_files, std::format("127.0.0.1:{}", ntohs(at.sin_port))};
  }

  // The first address, or the error.
  std::string first_of(const std::string& host, Duration limit = 1min) {
    std::string text;
    io::start_root(*loop_, ask(host, limit, text), [this] { loop_->stop(); });
    loop_->run();
    return text;
  }

  bool silent_ = false;
  int questions_ = 0;

 private:
  io::Task<void> ask(std::string host, Duration limit, std::string& text) {
    io::Scope serving(*loop_);
    serving.spawn(serve(serving.token()));
    const auto found = co_await resolve(*loop_, std::move(host), 80, io::Deadline::in(*loop_, limit), sources_);
    text = found.ok() ? found->at(0).text() : found.error().message();
    serving.request_stop();
    co_await serving.join();
  }

  io::Task<void> serve(std::stop_token stop) {
    while ((co_await io::wait_ready(*loop_, socket_.get(), io::Readiness::kReadable, {.stop = stop})).ok()) answer();
  }

  // RFC 1035, 4.1: the header and the question, and one record that points to the question's name.
  void answer() {
    std::string packet(512, '\0');
    sockaddr from{};
    socklen_t size = sizeof from;
    if (::recvfrom(socket_.get(), packet.data(), packet.size(), 0, &from, &size) <= 0) return;
    ++questions_;
    if (silent_) return;

    packet.resize(packet.find('\0', 12) + 5);
    const bool ipv4 = packet[packet.size() - 3] == 1;
    packet.replace(2, 10, {'\x81', '\x80', 0, 1, 0, static_cast<char>(ipv4), 0, 0, 0, 0});
    if (ipv4) packet += {'\xc0', 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 10, 0, 0, 9};
    ::sendto(socket_.get(), packet.data(), packet.size(), 0, &from, size);
  }

  std::unique_ptr<io::EpollLoop> loop_ = *io::EpollLoop::create(1);
  kernel::Fd socket_{::socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
  Sources sources_;
};

TEST_F(ResolverTest, AnAddressIsItsOwn) {
  EXPECT_EQ(first_of("192.0.2.1"), "192.0.2.1:80");
  EXPECT_EQ(questions_, 0);
}

TEST_F(ResolverTest, AServiceComesFromTheCatalogue) {
  EXPECT_EQ(first_of("files.service.consul"), "10.0.0.7:80");
  EXPECT_EQ(questions_, 0);
}

TEST_F(ResolverTest, AServiceThatTheCatalogueLacksComesFromTheNameServer) {
  EXPECT_EQ(first_of("other.service.consul"), "10.0.0.9:80");
}

TEST_F(ResolverTest, ASilentNameServerEndsAtTheDeadlineWithTheName) {
  silent_ = true;
  EXPECT_TRUE(first_of("db.example.org", 200ms).contains("db.example.org"));
  EXPECT_GT(questions_, 0);
}

}  // namespace
}  // namespace steppe::resolver
