#include "agent/http/parked_queries.h"

#include <gtest/gtest.h>

#include <deque>

#include "agent/http/api.h"
#include "agent/schema/rpc.pb.h"
#include "tests/sim/sim_loop.h"

namespace steppe::http {
namespace {

using namespace std::chrono_literals;

// Servers whose list has one job, named as the token that asks. An answer is on its way for a second.
class JobOfToken final : public endpoint::Caller {
 public:
  explicit JobOfToken(io::Loop& loop) : loop_(loop), changed_(loop) {}
  void write() {
    ++index_;
    changed_.pulse();
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(endpoint::Method,
                                                                       const endpoint::Message& request,
                                                                       endpoint::CallContext context) override {
    ++calls;
    if (context.token.reveal() == revoked) co_return endpoint::permission_denied();
    const schema::QueryOptions& query = static_cast<const schema::JobListRequest&>(request).query();
    const io::Deadline until = io::Deadline::in(loop_, Duration(query.max_query_time_ns()), context.deadline.stop);
    if (index_ <= query.min_query_index()) static_cast<void>(co_await changed_.wait(until));
    auto reply = std::make_unique<schema::JobListReply>();
    reply->mutable_meta()->set_index(index_);
    reply->add_jobs()->set_id(context.token.reveal());
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, 1s, until.stop));
    co_return std::unique_ptr<endpoint::Message>(std::move(reply));
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(endpoint::Method, const endpoint::Message&,
                                                                      endpoint::CallContext) override {
    co_return Error(Code::kUnsupported, "no streams");
  }

  int calls = 0;
  std::string revoked;

 private:
  io::Loop& loop_;
  io::Event changed_;
  uint64_t index_ = 5;
};

struct Asker final : ResponseWriter {
  io::Task<Result<>> send(std::shared_ptr<const SharedResponse> response) override {
    got = std::move(response);
    co_return Result<>();
  }
  io::Task<Result<>> send(Response) override { return finish(); }
  io::Task<Result<>> start(int, Headers) override { return finish(); }
  io::Task<Result<>> write(std::string_view) override { return finish(); }
  io::Task<Result<>> finish() override { co_return Error(Code::kUnsupported, "no streams"); }
  io::Task<Result<std::unique_ptr<WebSocket>>> upgrade() override { co_return Error(Code::kUnsupported, "no streams"); }
  io::Task<Result<std::string>> read_body() override { co_return std::string(); }
  bool answered() const override { return got != nullptr; }
  std::stop_token stop() const override { return server_stop; }

  // "waits", "index 6", "status 403"
  std::string state() const {
    if (!got) return "waits";
    const std::string* index = find_header(got->headers, "X-Nomad-Index");
    return index != nullptr ? "index " + *index : "status " + std::to_string(got->status);
  }

  Request request{.method = "GET", .path = "/v1/jobs"};
  std::stop_token server_stop;
  std::shared_ptr<const SharedResponse> got;
};

class Parking : public testing::Test {
 protected:
  Asker& ask(const std::string& token, std::string_view query = "index=5&wait=100s") {
    Asker& asker = askers_.emplace_back();
    asker.request.query = Query::parse(query).value();
    asker.request.headers.emplace_back("X-Nomad-Token", token);
    asker.server_stop = scope_.token();
    scope_.spawn(api_.handle(asker.request, asker));
    loop_.run_for(1ms);
    return asker;
  }
  void TearDown() override {
    scope_.request_stop();
    loop_.run_for(1ms);
    for (const Asker& asker : askers_) EXPECT_TRUE(asker.answered());
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  JobOfToken servers_{loop_};
  Api api_{servers_, loop_, {}, "global"};
  std::deque<Asker> askers_;
  io::Scope scope_{loop_};
};

TEST_F(Parking, AChangeCostsTwoCallsForEachToken) {
  for (int i = 0; i < 200; ++i) ask(i % 2 == 0 ? "alice" : "bob");
  EXPECT_EQ(servers_.calls, 2);
  servers_.write();
  loop_.run_for(5s);
  EXPECT_EQ(servers_.calls, 4);
  for (const Asker& asker : askers_) {
    ASSERT_EQ(asker.state(), "index 6");
    EXPECT_TRUE(asker.got->body.at(0)->contains(asker.request.headers.at(0).second));
  }
}

TEST_F(Parking, NobodyGetsAnAnswerFromBeforeTheQuestion) {
  const Asker& early = ask("alice");
  servers_.write();
  loop_.run_for(500ms);
  servers_.write();
  const Asker& late = ask("alice");
  loop_.run_for(5s);
  EXPECT_EQ(early.state(), "index 6");
  EXPECT_EQ(late.state(), "index 7");
}

TEST_F(Parking, ARevokedTokenGainsNothingFromAQueryThatStillWaits) {
  ask("alice");
  servers_.revoked = "alice";
  const Asker& late = ask("alice");
  servers_.write();
  loop_.run_for(5s);
  EXPECT_EQ(late.state(), "status 403");
}

TEST_F(Parking, EachWaitsAsLongAsItAsked) {
  for (int i = 0; i < 4; ++i) {
    ask("alice");
    loop_.run_for(20s);
  }
  loop_.run_for(10s);
  for (const Asker& asker : askers_) {
    EXPECT_EQ(asker.state(), "waits");
    loop_.run_for(20s);
    EXPECT_EQ(asker.state(), "index 5");
  }
}

TEST_F(Parking, AnotherQuestionPassesTheLineAndAStopEmptiesIt) {
  for (int i = 0; i < 5; ++i) ask("alice");
  const Asker& behind = ask("alice", "index=4&wait=100s");
  loop_.run_for(5s);
  EXPECT_EQ(behind.state(), "index 5");
  EXPECT_EQ(askers_.front().state(), "waits");
}

}  // namespace
}  // namespace steppe::http
