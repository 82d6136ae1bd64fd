#include "init/machine/console/rescue.h"

#include <gtest/gtest.h>

#include <deque>

#include "init/io/epoll_loop.h"
#include "init/io/scope.h"

namespace steppe::console {
namespace {

using Command = io::Task<Result<std::string>> (Rescue::*)();
constexpr Command kCommands[] = {&Rescue::token, &Rescue::recover, &Rescue::reset, &Rescue::repair};

class Rescuing : public testing::Test, public RescuedMachine, public Terminal {
 protected:
  // Returns what the command has done to the machine.
  std::string effects_of(Command command, std::deque<std::string> typed) {
    typed_ = std::move(typed);
    const auto loop = io::EpollLoop::create(1).value();
    Rescue rescue(*loop, *this, *this, {});

    io::start_root(*loop, finish((rescue.*command)()), [&] { loop->stop(); });
    loop->run();
    return std::exchange(effects_, "");
  }

  bool allowed_ = true, encrypted_ = false, damaged_ = false;
  std::string error_;

 private:
  io::Task<void> finish(io::Task<Result<std::string>> command) {
    const Result<std::string> result = co_await std::move(command);
    error_ = result.ok() ? "" : result.error().message();
  }

  std::string name() override { return "rig"; }
  bool allows_rescue() override { return allowed_; }
  bool is_encrypted() override { return encrypted_; }

  io::Task<Result<>> check_recovery_key(Secret typed) override {
    co_return typed.reveal() == "key" ? Result<>() : Result<>(Code::kDenied, "wrong key");
  }

  io::Task<Result<std::string>> ask(std::string request) override {
    effects_ += request + ";";
    co_return "done";
  }

  io::Task<Result<>> reset() override {
    effects_ += "reset;";
    co_return Result<>();
  }

  bool has_damaged_partition() override { return damaged_; }
  io::Task<Result<>> repair() override {
    effects_ += "repair;";
    co_return Result<>();
  }

  void print(std::string_view) override {}

  io::Task<Result<std::string>> read_line(std::string question, Input input, io::Deadline deadline) override {
    EXPECT_EQ(input == Input::kSecret, question.contains("recovery key"));
    EXPECT_TRUE(deadline.finite());
    if (typed_.empty()) co_return Error(Code::kTimeout, "");

    std::string line = typed_.front();
    typed_.pop_front();
    co_return line;
  }

  std::deque<std::string> typed_;
  std::string effects_;
};

TEST_F(Rescuing, NeedsTheSetting) {
  allowed_ = false;
  for (const Command command : kCommands) {
    EXPECT_EQ(effects_of(command, {"rig"}), "");
    EXPECT_TRUE(error_.contains("rescue = true"));
  }
}

TEST_F(Rescuing, NeedsTheRecoveryKeyEachTime) {
  encrypted_ = true;
  for (const Command command : kCommands) {
    EXPECT_NE(effects_of(command, {"key", "rig"}), "");
    EXPECT_EQ(effects_of(command, {"rig", "rig"}), "");
    EXPECT_EQ(error_, "wrong key");
  }
}

TEST_F(Rescuing, DestroysNothingWithoutTheMachinesName) {
  EXPECT_EQ(effects_of(&Rescue::reset, {"yes"}), "");
  EXPECT_EQ(effects_of(&Rescue::reset, {}), "");
  EXPECT_EQ(effects_of(&Rescue::recover, {""}), "recovery-plan;");

  EXPECT_EQ(effects_of(&Rescue::reset, {"rig "}), "reset;");
  EXPECT_EQ(effects_of(&Rescue::recover, {"rig"}), "recovery-plan;recover;");
}

TEST_F(Rescuing, ADamagedPartitionIsRepairedWithoutTheSettingOrTheKey) {
  allowed_ = false;
  encrypted_ = damaged_ = true;
  EXPECT_EQ(effects_of(&Rescue::repair, {"yes"}), "");
  EXPECT_EQ(effects_of(&Rescue::repair, {"rig"}), "repair;");
  EXPECT_EQ(effects_of(&Rescue::reset, {"key", "rig"}), "");
}

}  // namespace
}  // namespace steppe::console
