#pragma once

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "agent/client/hooks/hook_test_loop.h"
#include "agent/client/hooks/retry.h"
#include "agent/client/hooks/task_hook.h"

namespace steppe::client::test {

// Stands in for the runner around one hook of a task, with a real directory. It notes what the hook does to the task.
class TaskHookWorld : public HookLoop, public TaskActions {
 protected:
  void SetUp() override {
    base_ = testing::TempDir() + "steppe-hook-XXXXXX";
    ASSERT_NE(::mkdtemp(base_.data()), nullptr);
    allocs_ = std::make_unique<kernel::Beneath>(*kernel::Beneath::at(base_));
    Result<AllocDir> built = AllocDir::build(*allocs_, base_, kAllocId, {{"web", {}}});
    ASSERT_TRUE(built.ok()) << built.error().message();
    directory_ = std::make_shared<const AllocDir>(*std::move(built));
    files_ = std::make_unique<TaskFiles>(loop_, directory_);
  }

  void TearDown() override {
    kill_agent();
    EXPECT_TRUE(AllocDir::remove(*allocs_, kAllocId).ok());
    std::filesystem::remove_all(base_);
  }

  virtual std::unique_ptr<TaskHook> make(const TaskHookContext& context) = 0;

  TaskHookContext context() { return {loop_, rng_, logger_, *this, *files_, *scope_}; }

  TaskHook& hook() {
    if (!hook_) hook_ = make(context());
    STEPPE_ASSERT(hook_ != nullptr);
    return *hook_;
  }

  Pending<Result<HookOutput>> begin_prepare() {
    end_attempt();
    return begin(prepare_with(input(), attempt_.get_token()));
  }
  Result<HookOutput> prepare() { return finish(begin_prepare()); }

  // Prepares an attempt, and lets the hook watch it.
  void start() {
    const Result<HookOutput> output = prepare();
    ASSERT_TRUE(output.ok()) << output.error().message();
    scope_->spawn(watch_with(input(), attempt_.get_token()));
    loop_.run_for(100ms);
  }

  void end_attempt() { std::exchange(attempt_, {}).request_stop(); }

  void release() {
    end_attempt();
    hook().release();
    loop_.run_for(1s);
  }

  // Nothing is released, and all that the hook had in memory is lost.
  void kill_agent() {
    end_attempt();
    end_scope();
    hook_.reset();
    env_ = {};
    scope_ = std::make_unique<io::Scope>(loop_);
  }

  // A new agent finds the attempt running.
  HookEnv recover() {
    kill_agent();
    const TaskInput now = input();
    env_ = finish(begin(hook().recover(now)));
    scope_->spawn(watch_with(input(), attempt_.get_token()));
    return env_;
  }

  std::string path_of(const std::string& file) const { return directory_->task_path("web") + "/" + file; }
  std::string read(const std::string& file) const {
    return (std::ostringstream() << std::ifstream(path_of(file)).rdbuf()).str();
  }
  void write(const std::string& file, const std::string& text) const { std::ofstream(path_of(file)) << text; }

  size_t events_with(std::string_view text) const {
    return static_cast<size_t>(std::ranges::count_if(events_, [&](const auto& one) { return one.contains(text); }));
  }

  TaskInput input() const override {
    TaskInput now = facts_;
    now.alloc = std::make_shared<const schema::Allocation>(alloc_);
    now.task = {now.alloc, &now.alloc->job().task_groups(0).tasks(0)};
    now.node = std::make_shared<const schema::Node>(node_);
    now.directory = directory_;
    now.region = "global";
    now.hook_env = env_;
    return now;
  }

  TaskInput facts_;  // the fields that input() does not set
  HookEnv env_;      // what the hook has last returned
  bool others_complete_ = true;
  io::Event others_changed_{loop_};
  std::vector<std::string> events_, restarts_, signals_, failures_;
  std::string base_;

 private:
  void emit_event(TaskEvent event) override { events_.push_back(event.type + ": " + event.display()); }
  void restart(std::string reason) override { restarts_.push_back(std::move(reason)); }
  void restart_listed(std::string reason) override { restarts_.push_back("listed: " + reason); }
  void fail(TaskEvent why, TaskMachine::KillMode) override { failures_.push_back(why.display()); }
  void update_env(const TaskHook&, HookEnv env) override { env_ = std::move(env); }

  io::Task<void> signal(std::string name, std::string) override {
    signals_.push_back(std::move(name));
    co_return;
  }

  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(drivers::ExecRequest request) override {
    co_return Error(Code::kNotFound, request.argv.at(0) + " is not in the task");
  }

  io::Task<Result<>> await_complete_env(std::stop_token stop) override {
    while (!others_complete_) STEPPE_CO_TRY_VOID(co_await others_changed_.wait({.stop = stop}));
    co_return Result<>();
  }

  io::Task<Result<HookOutput>> prepare_with(TaskInput now, std::stop_token stop) {
    Result<HookOutput> output = co_await hook().prepare(now, std::move(stop));
    if (output.ok()) env_ = output->env;
    co_return output;
  }

  io::Task<void> watch_with(TaskInput now, std::stop_token stop) { co_await hook().watch(now, std::move(stop)); }

  log::Logger logger_;
  std::unique_ptr<kernel::Beneath> allocs_;
  std::shared_ptr<const AllocDir> directory_;
  std::unique_ptr<TaskFiles> files_;
  std::unique_ptr<TaskHook> hook_;
  std::stop_source attempt_;
};

}  // namespace steppe::client::test
