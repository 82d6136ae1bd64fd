#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>

#include "agent/services/proxy/exposed_request.h"
#include "agent/services/proxy/relay.h"
#include "agent/services/proxy/sidecar.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::proxy {
namespace {

using namespace std::chrono_literals;
using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;

// Two real sidecars on loopback, "web" with the upstream "api", and an api that echoes.
class Mesh : public testing::Test {
 protected:
  Identity identity(const std::string& service, const tls::MeshAuthority& signer, Duration life = 1h) {
    const tls::KeyPair key = *tls::make_key_pair();
    const int64_t now = loop_->wall().unix_ns;
    Identity out;
    out.key = key.private_key;
    out.certificate = *tls::sign_service(signer, key.public_key, tls::service_uri("test.consul", "dc 1,x", service),
                                         {{now - Duration(2h).count()}, {now + life.count()}});
    out.authority = authority_.certificate;
    return out;
  }

  void SetUp() override {
    api_routes_.service = "api";
    api_routes_.listen = "127.0.0.1:0";
    api_routes_.local = echo_->local().text();
    api_routes_.other_sources = true;
    ASSERT_TRUE(api_.open_ports(api_routes_).ok());
    ASSERT_TRUE(api_.set_identity(identity("api", authority_)).ok());
    api_.set_routes(api_routes_);
    web_routes_.service = "web";
    web_routes_.listen = "127.0.0.1:0";
    web_routes_.upstreams.emplace_back().service = "api";
    web_routes_.upstreams[0].listen = "127.0.0.1:0";
    web_routes_.upstreams[0].endpoints.emplace_back().address = api_.bound(0).text();
    ASSERT_TRUE(web_.open_ports(web_routes_).ok());
    ASSERT_TRUE(web_.set_identity(identity("web", authority_)).ok());
    web_.set_routes(web_routes_);
  }

  io::Deadline soon() const { return io::Deadline::in(*loop_, 1min, scope_.token()); }

  io::Task<void> echo_one(std::unique_ptr<io::Stream> stream) {
    uint64_t count = 0;
    if ((co_await copy_stream(*loop_, *stream, *stream, count, soon())).ok())
      (void)co_await stream->write(as_bytes("|end"), soon());
  }

  io::Task<void> echo_all() {
    for (auto stream = co_await echo_->accept(soon()); stream.ok(); stream = co_await echo_->accept(soon()))
      scope_.spawn(echo_one(*std::move(stream)));
  }

  io::Task<void> send_all(io::Stream& stream, std::string_view text) {
    if ((co_await stream.write(as_bytes(text), soon())).ok()) (void)stream.shutdown_write();
  }

  io::Task<std::string> read_all(io::Stream& stream) {
    std::string out, piece(5000, '\0');
    for (;;) {
      const size_t count = (co_await stream.read(std::as_writable_bytes(std::span(piece)), soon())).value_or(0);
      if (count == 0) co_return out;
      out.append(piece, 0, count);
    }
  }

  io::Task<void> ask(std::string text, std::string& answer) {
    const auto stream = *co_await network_->connect(web_.bound(1), soon());
    io::Scope sending(*loop_);
    sending.spawn(send_all(*stream, text));
    answer = co_await read_all(*stream);
    co_await sending.join();
  }

  io::Task<void> deny_while_open(std::string& answer) {
    const auto stream = *co_await network_->connect(web_.bound(1), soon());
    std::array<std::byte, 2> echoed;
    EXPECT_TRUE((co_await stream->write(as_bytes("hi"), soon())).ok());
    EXPECT_TRUE((co_await io::read_exactly(*stream, echoed, soon())).ok());
    api_routes_.sources["web"] = false;
    api_.set_routes(api_routes_);
    answer = co_await read_all(*stream);
  }

  io::Task<void> around(io::Task<void> body) {
    scope_.spawn(echo_all());
    scope_.spawn(api_.run(scope_.token()));
    scope_.spawn(web_.run(scope_.token()));
    co_await std::move(body);
    (void)co_await io::sleep_for(*loop_, 1ms, {});
    scope_.request_stop();
    co_await scope_.join();
  }

  void run(io::Task<void> body) {
    io::start_root(*loop_, around(std::move(body)), [this] { loop_->stop(); });
    loop_->run();
  }

  std::string answer_to(std::string text) {
    std::string answer;
    run(ask(std::move(text), answer));
    return answer;
  }

  const std::unique_ptr<io::EpollLoop> loop_ = *io::EpollLoop::create(1);
  const std::unique_ptr<io::Network> network_ = io::make_posix_network(*loop_);
  const std::unique_ptr<io::Listener> echo_ = *network_->listen({.ip = "127.0.0.1"});
  const tls::MeshAuthority authority_ = *tls::make_mesh_authority("test.consul");
  std::vector<std::string> problems_;
  Sidecar api_{*loop_, *network_, [this](const std::string& text) { problems_.push_back("api: " + text); }};
  Sidecar web_{*loop_, *network_, [this](const std::string& text) { problems_.push_back("web: " + text); }};
  Routes api_routes_, web_routes_;
  io::Scope scope_{*loop_};
};

TEST_F(Mesh, CarriesBothWaysAndPassesOnTheEndOfOne) {
  SeededRng rng(1);
  std::string text(3 << 20, '\0');
  for (char& c : text) c = static_cast<char>(rng.next());
  EXPECT_TRUE(answer_to(text) == text + "|end");
  EXPECT_THAT(problems_, IsEmpty());
}

TEST_F(Mesh, ADeniedSourceIsRefusedAndBothEndsSaySo) {
  api_routes_.other_sources = false;
  api_.set_routes(api_routes_);
  EXPECT_EQ(answer_to("hello"), "");
  EXPECT_THAT(problems_,
              Contains(HasSubstr(
                  "api: Refused a connection from 127.0.0.1: intentions do not allow \"web\" to connect to \"api\"")));
  EXPECT_THAT(problems_, Contains(HasSubstr("refuses \"web\": see `steppe intention check web api`")));
}

TEST_F(Mesh, ADenialEndsOpenConnections) {
  std::string answer = "unset";
  run(deny_while_open(answer));
  EXPECT_EQ(answer, "");
}

TEST_F(Mesh, ACallerOfAnotherAuthorityIsRefused) {
  ASSERT_TRUE(web_.set_identity(identity("web", *tls::make_mesh_authority("test.consul"))).ok());
  EXPECT_EQ(answer_to("hello"), "");
  EXPECT_THAT(problems_,
              Contains(HasSubstr("api: Refused a connection from 127.0.0.1: its certificate is not a valid one")));
}

TEST_F(Mesh, AnExpiredCertificateIsRefused) {
  ASSERT_TRUE(api_.set_identity(identity("api", authority_, -1h)).ok());
  EXPECT_EQ(answer_to("hello"), "");
  EXPECT_THAT(problems_, Contains(testing::AllOf(HasSubstr("web: Upstream \"api\""), HasSubstr("expired"))));
}

TEST_F(Mesh, AnotherServiceAtTheAddressGetsNothing) {
  ASSERT_TRUE(api_.set_identity(identity("billing", authority_)).ok());
  EXPECT_EQ(answer_to("hello"), "");
  EXPECT_THAT(problems_, Contains(HasSubstr("its certificate is that of \"billing\"")));
}

TEST_F(Mesh, ADeadInstanceIsPassedOver) {
  Routes::Upstream& upstream = web_routes_.upstreams[0];
  upstream.endpoints.emplace_back().address = api_.bound(0).text();
  upstream.endpoints[0].address = "127.0.0.1:1";
  web_.set_routes(web_routes_);
  EXPECT_EQ(answer_to("hello"), "hello|end");
  EXPECT_THAT(problems_, Contains(HasSubstr("at 127.0.0.1:1")));
}

TEST(Balancer, SharesByWeightAndAvoidsWhatFailed) {
  Routes::Upstream upstream;
  for (const auto& [address, weight] : {std::pair{"a", 3}, {"b", 1}}) {
    Routes::Endpoint& endpoint = upstream.endpoints.emplace_back();
    endpoint.address = address;
    endpoint.weight = weight;
  }
  Balancer balancer;
  balancer.replace(upstream);
  const Balancer::Choice a = balancer.choose({}, {}), b = balancer.choose({}, {});
  EXPECT_EQ(a->address + b->address, "ab") << "idle ones take turns";
  for (int i = 0; i < 400; ++i) balancer.choose({}, {})->connections += 1;
  EXPECT_EQ(a->connections, 300);
  balancer.replace(upstream);
  b->connections = 0;
  b->avoided_until = MonoTime{} + 1s;
  EXPECT_EQ(balancer.choose({}, {}), a);
  EXPECT_EQ(balancer.choose({a}, {}), b);
  EXPECT_EQ(balancer.choose({}, MonoTime{} + 2s), b);
  EXPECT_EQ(balancer.choose({a, b}, {}), nullptr);
}

std::string passed_on(std::string_view received) {
  const auto request = read_exposed_request(received);
  if (!request.ok()) return request.error().message();
  return request->value_or(ExposedRequest{"", "more"}).text;
}

TEST(ExposedRequest, OnlyTheFirstRequestIsPassedOn) {
  EXPECT_EQ(passed_on("PUT /ok?a HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: h2c\r\ncontent-length:  2\r\nA: "
                      "b\r\n\r\nokGET /admin HTTP/1.1\r\n\r\n"),
            "PUT /ok?a HTTP/1.1\r\nContent-Length: 2\r\nA: b\r\nConnection: close\r\n\r\nok");
  EXPECT_EQ(passed_on("GET /ok HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"), "the request is chunked");
  EXPECT_EQ(passed_on("GET /ok HTTP/1.1\r\nA: b\n\nGET /admin HTTP/1.1\r\n\r\n"), "a line does not end with CR LF");
  EXPECT_EQ(passed_on("GET /ok HTTP/1.1\r\nContent-Length: 0\r\nContent-Length: 9\r\n\r\n"), "bad Content-Length");
  EXPECT_EQ(passed_on("GET /ok HTTP/1.1\r\n Content-Length: 9\r\n\r\n"), "a header has no name");
  EXPECT_EQ(passed_on("PRI * HTTP/2.0\r\n\r\n"), "this port takes HTTP/1 requests only");
  EXPECT_EQ(passed_on(std::string(kLargestExposedRequest, 'a')), "the request is larger than 16 KiB");
}

TEST(ExposedRequest, NoPartOfOneIsTakenForAWholeOne) {
  SeededRng rng(7);
  for (int i = 0; i < 200; ++i) {
    std::string body(rng.below(40), '\0');
    for (char& c : body) c = "\r\n: a"[rng.below(5)];
    const std::string whole = std::format("POST /{} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{}", i, body.size(), body);
    EXPECT_EQ(passed_on(whole.substr(0, rng.below(whole.size()))), "more");
    EXPECT_TRUE(passed_on(whole + body).ends_with("close\r\n\r\n" + body));
  }
}

}  // namespace
}  // namespace steppe::proxy
