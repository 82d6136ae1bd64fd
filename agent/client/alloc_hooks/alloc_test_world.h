#pragma once

#include <gmock/gmock.h>

#include "agent/client/containers/containers_test_fakes.h"
#include "agent/client/hooks/alloc_hook.h"
#include "agent/client/hooks/hook_test_loop.h"

namespace steppe::client::test {

// Stands in for the runner around one hook of an allocation.
class AllocHookWorld : public HookLoop, public AllocActions {
 protected:
  void TearDown() override { kill_agent(); }

  virtual std::unique_ptr<AllocHook> make(const AllocHookContext& context) = 0;

  AllocHook& hook() {
    if (!hook_) hook_ = make({loop_, *this, *scope_});
    STEPPE_ASSERT(hook_ != nullptr);
    return *hook_;
  }

  // The job as it is at the first call.
  const AllocInput& input() {
    if (!input_.alloc) input_.alloc = std::make_shared<const schema::Allocation>(alloc_);
    return input_;
  }

  Result<> prepare() { return finish(begin(hook().prepare(input()))); }
  void release() { complete(hook().release()); }
  AllocReport report() { return hook().report(input()); }

  void kill_agent() {
    end_scope();
    hook_.reset();
    scope_ = std::make_unique<io::Scope>(loop_);
  }

  void recover() {
    kill_agent();
    hook().recover(input());
  }

  AllocInput input_{.node = std::make_shared<const schema::Node>(), .tasks = {{.name = "web"}}};
  FakeNetworks networks_;
  std::vector<std::string> events_, restarts_;

 private:
  std::string without_secrets(std::string text) const override { return text; }
  TaskEnv env_of(const std::string&) const override {
    return TaskEnv({.alloc = *input_.alloc, .task = input_.alloc->job().task_groups(0).tasks(0), .node = input_.node});
  }

  void emit_event(const std::string&, const TaskEvent& event) override { events_.push_back(event.display()); }
  void restart_unhealthy(const std::string& task, const std::string&) override { restarts_.push_back(task); }
  void report_changed() override {}

  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(std::string task, drivers::ExecRequest) override {
    co_return Error(Code::kUnavailable, task + " is not running");
  }

  std::unique_ptr<AllocHook> hook_;
};

}  // namespace steppe::client::test
