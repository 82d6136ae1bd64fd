#include "agent/client/task/hook_chain.h"

#include <gmock/gmock.h>

#include "agent/client/hooks/hook_test_loop.h"
#include "agent/client/hooks/retry.h"

namespace steppe::client::test {
namespace {

// Sets one variable, and notes each call with the variables that it saw.
class NotingHook final : public TaskHook {
 public:
  NotingHook(std::string name, std::vector<std::string>& calls) : name_(std::move(name)), calls_(calls) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    note("prepare", input);
    if (!answer.ok()) co_return answer.error();
    HookOutput output{.env = {.variables = {{name_, "1"}}}};
    output.mounts.push_back({.destination = "/" + name_});
    co_return output;
  }

  io::Task<HookEnv> recover(const TaskInput& input) override {
    note("recover", input);
    co_return HookEnv{.variables = {{name_, "1"}}, .incomplete = name_ == "a"};
  }

  void release() override { calls_.push_back("release " + name_); }
  TaskEvent failure_event(const Error& error) const override { return event::with_message(name_, error.message()); }

  Result<> answer;

 private:
  void note(const std::string& call, const TaskInput& input) {
    std::string& text = calls_.emplace_back(call + " " + name_ + ":");
    for (const auto& [key, value] : input.hook_env.variables) text += key;
  }

  std::string name_;
  std::vector<std::string>& calls_;
};

class HookChainTest : public HookLoop {
 protected:
  HookChainTest() {
    TaskHooks hooks;
    for (const char* name : {"a", "b", "c"}) {
      auto hook = std::make_unique<NotingHook>(name, calls_);
      hooks_.push_back(hook.get());
      hooks.push_back(std::move(hook));
    }
    chain_.set_hooks(std::move(hooks));
  }

  std::vector<std::string> calls_;
  std::vector<NotingHook*> hooks_;
  log::Logger silent_;
  HookChain chain_{loop_, silent_, [] { return TaskInput(); }};
};

TEST_F(HookChainTest, EachHookSeesThoseBeforeItAndNothingOfTheLastAttempt) {
  ASSERT_TRUE(finish(begin(chain_.prepare({}))).has_value());
  calls_.clear();

  const auto output = finish(begin(chain_.prepare({})));
  ASSERT_TRUE(output.has_value());
  EXPECT_THAT(calls_, testing::ElementsAre("prepare a:", "prepare b:a", "prepare c:ab"));
  EXPECT_EQ(output->mounts.size(), 3u);
}

TEST_F(HookChainTest, TheFirstFailureEndsTheAttemptWithItsHooksEvent) {
  hooks_[1]->answer = Error(Code::kInvalid, "wrong");
  const auto output = finish(begin(chain_.prepare({})));
  ASSERT_FALSE(output.has_value());
  EXPECT_EQ(output.error().event.type, "b");
  EXPECT_EQ(calls_.size(), 2u);
}

TEST_F(HookChainTest, NoHookRunsAfterAStop) {
  std::stop_source stop;
  stop.request_stop();
  EXPECT_FALSE(finish(begin(chain_.prepare(stop.get_token()))).has_value());
  EXPECT_TRUE(calls_.empty());
}

TEST_F(HookChainTest, AfterRecoveryTheEnvironmentIsCompleteOnceEachHookSaysSo) {
  complete(chain_.recover());
  const auto waiting = begin(chain_.await_complete_env({}));
  loop_.run_for(1min);
  EXPECT_FALSE(waiting->has_value());

  chain_.update_env(*hooks_[0], {.variables = {{"a", "2"}}});
  EXPECT_TRUE(finish(waiting).ok());
  EXPECT_EQ(chain_.input().hook_env.variables.at("a"), "2");
}

TEST_F(HookChainTest, ReleaseGoesBackwardsAndForgetsTheVariables) {
  complete(chain_.recover());
  calls_.clear();
  chain_.release();
  EXPECT_THAT(calls_, testing::ElementsAre("release c", "release b", "release a"));
  EXPECT_TRUE(chain_.input().hook_env.variables.empty());
}

TEST(RetryRule, WhatOthersRefuseIsRetriedAndAWrongRequestIsNot) {
  for (const Code code : {Code::kNotFound, Code::kDenied, Code::kExists, Code::kCorrupt}) {
    EXPECT_FALSE(worth_retrying(Error(code, "")));
    EXPECT_TRUE(worth_retrying(from_outside(Error(code, ""))));
  }
  for (const Code code : {Code::kInvalid, Code::kUnsupported})
    EXPECT_FALSE(worth_retrying(from_outside(Error(code, ""))));
}

}  // namespace
}  // namespace steppe::client::test
