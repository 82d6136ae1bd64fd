#include "agent/volumes/restic/gateway.h"

#include <gtest/gtest.h>
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::restic {
namespace {

class FailingTarget : public ::testing::Test {
 protected:
  io::Task<Result<schema::BackupObjectReply>> step(const schema::BackupObjectRequest&, const io::Deadline&) {
    ++calls_;
    if (loop_.now() < fails_until_) co_return Error(code_, "the target fails");
    co_return schema::BackupObjectReply();
  }

  io::Task<void> ask(int& status) {
    http::Request request{.method = "GET", .path = "/index/", .headers = {{"Authorization", "login"}}};
    status = (co_await gateway_.answer(std::move(request), {})).status;
  }

  // Returns the status that restic gets within its five minutes.
  int status_with(Code code, Duration lasting) {
    code_ = code;
    fails_until_ = loop_.now() + lasting;
    int status = 0;
    io::start_root(loop_, ask(status), [] {});
    loop_.run_for(std::chrono::minutes(5));
    return status;
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  Gateway gateway_{loop_, rng_, std::bind_front(&FailingTarget::step, this), "login"};
  Code code_ = Code::kIo;
  MonoTime fails_until_;
  int calls_ = 0;
};

TEST_F(FailingTarget, EachOutageIsWaitedOut) {
  for (const Code code : {Code::kUnavailable, Code::kIo, Code::kTimeout})
    EXPECT_EQ(status_with(code, std::chrono::minutes(4)), 200);
  EXPECT_FALSE(gateway_.given_up.stop_requested());
}

TEST_F(FailingTarget, ALastingOutageEndsTheRunWithItsCause) {
  ASSERT_EQ(status_with(Code::kUnavailable, std::chrono::hours(1)), 500);
  EXPECT_TRUE(gateway_.given_up.stop_requested());
  EXPECT_TRUE(gateway_.failure()->message().ends_with("the target fails"));
}

TEST_F(FailingTarget, ARefusalIsNotTriedAgain) {
  for (const Code code : {Code::kInvalid, Code::kDenied, Code::kExhausted})
    EXPECT_EQ(status_with(code, std::chrono::seconds(1)), 500);
  EXPECT_EQ(calls_, 3);
}

}  // namespace
}  // namespace steppe::restic
