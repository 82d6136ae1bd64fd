#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "init/io/wait.h"

// How a command's steps share round trips.
namespace steppe::cli {

// Runs the steps side by side, `at_once` at a time, and returns the first failure when all have ended.
io::Task<Result<>> run_together(io::Loop& loop, std::vector<io::Task<Result<>>> steps, size_t at_once);

// For steps that only read, since their reads become one request.
inline constexpr size_t kReadersTogether = 500;

// Makes one call of `send` for all that coroutines ask in the same turn of the loop. It outlives them.
template <class Question, class Answer>
class Gatherer {
 public:
  // Gives an answer to each question, in their order.
  using Send = std::function<io::Task<std::vector<Answer>>(std::vector<Question>)>;

  Gatherer(io::Loop& loop, Send send) : loop_(loop), send_(std::move(send)) {}

  io::Task<Answer> ask(Question question) {
    const bool is_first = open_ == nullptr;
    if (is_first) open_ = std::make_shared<Round>(loop_);
    const std::shared_ptr<Round> round = open_;
    const size_t position = round->questions.size();
    round->questions.push_back(std::move(question));

    if (is_first) co_await close_and_send(*round);
    else (void)co_await round->answered.wait();
    co_return std::move(round->answers[position]);
  }

 private:
  struct Round {
    explicit Round(io::Loop& loop) : answered(loop) {}

    std::vector<Question> questions;
    std::vector<Answer> answers;
    io::Event answered;
  };

  io::Task<void> close_and_send(Round& round) {
    // A step that starts steps of its own takes a few turns to ask.
    constexpr int kQuietTurns = 4;
    for (int quiet = 0; quiet < kQuietTurns;) {
      const size_t before = round.questions.size();
      co_await io::yield(loop_);
      quiet = round.questions.size() == before ? quiet + 1 : 0;
    }

    open_.reset();
    round.answers = co_await send_(std::move(round.questions));
    round.answered.set();
  }

  io::Loop& loop_;
  Send send_;
  std::shared_ptr<Round> open_;  // that still takes questions
};

}  // namespace steppe::cli
