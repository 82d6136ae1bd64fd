#include <gtest/gtest.h>

#include "agent/http/command_link/agent_link.h"
#include "agent/http/command_link/together.h"
#include "agent/http/read_batch.h"
#include "init/io/epoll_loop.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

class Gathering : public testing::Test {
 protected:
  // Each step doubles its number three times, and fails if that is 13.
  Result<> run(int count, size_t at_once) {
    numbers_.assign(count, 0);
    std::vector<io::Task<Result<>>> steps;
    steps.reserve(count);
    for (int i = 0; i < count; ++i) steps.push_back(step(i));

    Result<> outcome;
    io::start_root(*loop_, drive(std::move(steps), at_once, outcome), [this] { loop_->stop(); });
    loop_->run();
    return outcome;
  }

  std::vector<int> numbers_;
  std::vector<size_t> rounds_;  // their sizes

 private:
  io::Task<std::vector<int>> doubled(std::vector<int> numbers) {
    rounds_.push_back(numbers.size());
    (void)co_await io::sleep_for(*loop_, std::chrono::milliseconds(1), {});
    for (int& number : numbers) number *= 2;
    co_return numbers;
  }

  io::Task<Result<>> step(int number) {
    numbers_[number] = number;
    for (int i = 0; i < 3; ++i) numbers_[number] = co_await gatherer_.ask(numbers_[number]);
    co_return number == 13 ? Error(Code::kInvalid, "thirteen") : Result<>();
  }

  io::Task<void> drive(std::vector<io::Task<Result<>>> steps, size_t at_once, Result<>& outcome) {
    outcome = co_await run_together(*loop_, std::move(steps), at_once);
  }

  std::unique_ptr<io::EpollLoop> loop_ = io::EpollLoop::create(1).value();
  Gatherer<int, int> gatherer_{*loop_, std::bind_front(&Gathering::doubled, this)};
};

TEST_F(Gathering, StepsShareEachRoundAndGetTheirOwnAnswers) {
  EXPECT_TRUE(run(4, 100).ok());
  EXPECT_EQ(rounds_, (std::vector<size_t>{4, 4, 4}));
  EXPECT_EQ(numbers_, (std::vector{0, 8, 16, 24}));
}

TEST_F(Gathering, AFailureEndsNoOtherStepAndTheLimitHolds) {
  EXPECT_EQ(run(20, 10).error().message(), "thirteen");
  EXPECT_EQ(rounds_, std::vector<size_t>(6, 10));
  EXPECT_EQ(numbers_.back(), 19 * 8);
}

TEST(DecodeBody, UndoesGzipWithinItsLimit) {
  const std::string text(100'000, 'x');
  const http::Response packed{200, {{"Content-Encoding", "gzip"}}, http::gzip(text)};

  http::Response whole = packed, large = packed, cut = packed;
  ASSERT_TRUE(decode_body(whole, Bytes{text.size()}).ok());
  EXPECT_EQ(whole.body, text);
  EXPECT_TRUE(whole.headers.empty());
  EXPECT_EQ(decode_body(large, Bytes{text.size() - 1}).error().code(), Code::kExhausted);
  cut.body.resize(cut.body.size() / 2);
  EXPECT_FALSE(decode_body(cut, Bytes::mib(1)).ok());
}

TEST(BatchAnswer, IsRefusedWhereverItIsCutInsideAResponse) {
  const std::string first = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nab";
  const std::string both = first + "HTTP/1.1 404 Not Found\r\nContent-Length: 1\r\n\r\nc";
  for (size_t size = 1; size < both.size(); ++size)
    EXPECT_EQ(http::parse_batch_answer(both.substr(0, size)).ok(), size == first.size()) << size;

  const std::vector<http::Response> responses = http::parse_batch_answer(both).value();
  ASSERT_EQ(responses.size(), 2U);
  EXPECT_EQ(responses[0].body, "ab");
  EXPECT_EQ(responses[1].status, 404);
}

}  // namespace
}  // namespace steppe::cli
