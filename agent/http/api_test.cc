#include "agent/http/api.h"

#include <gtest/gtest.h>

#include "agent/http/client.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::http {
namespace {

// The method's request as `method path?query` and a body make it.
template <class Message>
endpoint::Outcome<Message> built(const std::string& method, const std::string& target, std::string body = "") {
  const size_t mark = std::min(target.find('?'), target.size());
  Request request{.method = method, .path = target.substr(0, mark), .body = std::move(body)};
  if (mark < target.size()) request.query = Query::parse(std::string_view(target).substr(mark + 1)).value();
  auto message = build_request(endpoint::match_route(endpoint::parse_verb(method).value(), request.path), request);
  if (!message.ok()) return message.error();
  return dynamic_cast<const Message&>(**message);
}

TEST(BuildRequest, AParameterWithoutAValueIsNotWritten) {
  const auto purges = [](const std::string& query) { return built<schema::JobDeregisterRequest>("DELETE", "/v1/job/web" + query).value().purge(); };
  EXPECT_TRUE(purges("?purge=true"));
  EXPECT_TRUE(purges("?purge=1"));
  for (const char* query : {"", "?purge=false", "?purge=", "?purge"}) EXPECT_FALSE(purges(query)) << query;
  EXPECT_EQ(built<schema::JobDeregisterRequest>("DELETE", "/v1/job/web?purge=perhaps").error().http_status(), 400);
  EXPECT_EQ(built<schema::JobDeregisterRequest>("DELETE", "/v1/job/web?eval_priority=").value().eval_priority(), 0);
  // The one that says yes by being there.
  EXPECT_TRUE(built<schema::JobListRequest>("GET", "/v1/jobs?stale").value().query().allow_stale());
  EXPECT_FALSE(built<schema::JobListRequest>("GET", "/v1/jobs?stale=false").value().query().allow_stale());
  EXPECT_TRUE(built<schema::FsReadRequest>("GET", "/v1/client/fs/stream/x?path=/a&follow=").value().follow());
  EXPECT_FALSE(built<schema::FsReadRequest>("GET", "/v1/client/fs/stream/x?path=/a&follow=false").value().follow());
}

TEST(BuildRequest, BodyAndPathNameTheSame) {
  const auto why = [](const char* path, const char* body) {
    const Request request{.method = "PUT", .path = path, .body = body};
    const auto made = build_request(endpoint::match_route(endpoint::parse_verb("PUT").value(), request.path), request);
    return made.ok() ? "" : std::string(made.error().message());
  };
  EXPECT_EQ(why("/v1/job/a/revert", "{}"), "JobID must be specified");
  EXPECT_EQ(why("/v1/job/a/stable", R"({"JobID":"b"})"), "Job ID does not match");
  EXPECT_EQ(why("/v1/job/a/evaluate", R"({"JobID":"b"})"), "JobID not same as job name");
  for (const char* path : {"/v1/deployment/pause/a", "/v1/deployment/promote/a", "/v1/deployment/allocation-health/a"}) {
    EXPECT_EQ(why(path, R"({"DeploymentID":"b"})"), "Deployment ID does not match");
    EXPECT_EQ(why(path, R"({"DeploymentID":"a"})"), "");
  }
}

TEST(BuildRequest, AJobWithoutItsWrapperIsToldOfIt) {
  const auto why = [](const char* body) { return std::string(built<schema::JobRegisterRequest>("POST", "/v1/jobs", body).error().message()); };
  EXPECT_EQ(why(R"({"ID": "web", "Type": "batch"})"), "Job must be specified: it stands in \"Job\", as in {\"Job\": {\"ID\": ...}}");
  EXPECT_EQ(why("{}"), "Job must be specified");
}

TEST(BuildRequest, TheSchedulersConfigurationIsTheWholeBody) {
  const std::string path = "/v1/operator/scheduler/configuration";
  const std::string body = R"({"SchedulerAlgorithm":"spread","PreemptionConfig":{"SystemSchedulerEnabled":true},"MemoryOversubscriptionEnabled":true,"ModifyIndex":3})";
  const auto plain = built<schema::SchedulerSetConfigurationRequest>("PUT", path, body).value();
  EXPECT_EQ(plain.config().scheduler_algorithm(), "spread");
  EXPECT_TRUE(plain.config().preemption_config().system_scheduler_enabled());
  EXPECT_TRUE(plain.config().memory_oversubscription_enabled());
  EXPECT_FALSE(plain.cas());
  const auto guarded = built<schema::SchedulerSetConfigurationRequest>("PUT", path + "?cas=17", body).value();
  EXPECT_TRUE(guarded.cas());
  EXPECT_EQ(guarded.config().modify_index(), 17u);
  for (const char* bad : {"?cas", "?cas=", "?cas=true"}) EXPECT_EQ(built<schema::SchedulerSetConfigurationRequest>("PUT", path + bad, body).error().http_status(), 400) << bad;
}

// A method that fails at once. Its failure is read last: what is sent to it before finds nobody there.
class FailedStream final : public endpoint::Stream {
 public:
  explicit FailedStream(io::Loop& loop) : loop_(loop), refused_(loop) {}
  io::Task<endpoint::Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) override {
    STEPPE_CO_TRY_VOID(co_await refused_.wait({}));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, std::chrono::milliseconds(1), deadline.stop));
    co_return endpoint::Failure(404, Code::kNotFound, "no task of that name");
  }
  io::Task<endpoint::Outcome<>> send(std::unique_ptr<schema::StreamReply>, io::Deadline) override {
    refused_.set();
    co_return Error(Code::kCancelled, "the other end of the stream is closed");
  }
  void finish() override {}

 private:
  io::Loop& loop_;
  io::Event refused_;
};

class FailingCaller final : public endpoint::Caller {
 public:
  explicit FailingCaller(io::Loop& loop) : loop_(loop) {}
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method, const endpoint::Message&, endpoint::CallContext) override { co_return Error(Code::kUnsupported, ""); }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method, const endpoint::Message&, endpoint::CallContext) override {
    co_return std::unique_ptr<endpoint::Stream>(std::make_unique<FailedStream>(loop_));
  }

 private:
  io::Loop& loop_;
};

TEST(Exec, WhyItFailedIsHeardByWhoStillWrites) {
  struct Body {
    static io::Task<void> run(io::Loop& loop) {
      const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
      FailingCaller caller(loop);
      Api api(caller, loop, {}, "global");
      Server server(loop, io::system_rng(), {}, {}, [&api](Request& request, ResponseWriter& writer) { return api.handle(request, writer); });
      auto listener = network->listen(io::Address::parse("127.0.0.1:0").value()).value();
      const io::Address at = listener->local();
      server.serve(std::move(listener));
      {
        Client client(loop, *network, io::system_rng(), {{at}, at.text()});
        Request request{.method = "GET", .path = "/v1/client/allocation/3aef2b5c-7a57-4e5c-9b3d-000000000000/exec"};
        request.query = Query::parse("task=nope&command=%5B%22true%22%5D").value();
        const io::Deadline soon = io::Deadline::in(loop, std::chrono::seconds(10));
        auto socket = (co_await client.websocket(std::move(request), soon)).value();
        EXPECT_TRUE((co_await socket->send_text("{}", soon)).ok());
        const auto closed = (co_await socket->receive(soon)).value();
        EXPECT_EQ(closed.code, 1008);
        EXPECT_EQ(closed.text, "no task of that name");
      }
      co_await server.stop();
    }
  };
  const std::unique_ptr<io::EpollLoop> loop = io::EpollLoop::create(1).value();
  io::start_root(*loop, Body::run(*loop), [&loop] { loop->stop(); });
  loop->run();
}

TEST(SharedResponse, ComesWholeHoweverItsPartsFallIntoSlices) {
  struct Body {
    static io::Task<void> send(std::shared_ptr<const SharedResponse> response, ResponseWriter& writer) {
      EXPECT_TRUE((co_await writer.send(std::move(response))).ok());
    }
    static io::Task<void> run(io::Loop& loop) {
      auto response = std::make_shared<SharedResponse>();
      std::string whole;
      SeededRng rng(1);
      for (const size_t size : {1, 0, 700'000, 120 << 10, 3, 0}) {
        std::string part(size, ' ');
        rng.fill(std::as_writable_bytes(std::span(part)));
        whole += part;
        response->body.push_back(std::make_shared<const std::string>(part));
      }
      const std::unique_ptr<io::Network> network = io::make_posix_network(loop);
      Server server(loop, rng, {}, {}, [response](Request&, ResponseWriter& writer) { return send(response, writer); });
      auto listener = network->listen(io::Address::parse("127.0.0.1:0").value()).value();
      Client client(loop, *network, rng, {{listener->local()}, listener->local().text()});
      server.serve(std::move(listener));
      Request request{.method = "GET", .path = "/"};
      const auto got = co_await client.call(std::move(request), io::Deadline::in(loop, std::chrono::minutes(1)));
      EXPECT_TRUE(got.ok() && got->body == whole);
      co_await server.stop();
    }
  };
  const std::unique_ptr<io::EpollLoop> loop = io::EpollLoop::create(1).value();
  io::start_root(*loop, Body::run(*loop), [&loop] { loop->stop(); });
  loop->run();
}

}  // namespace
}  // namespace steppe::http
