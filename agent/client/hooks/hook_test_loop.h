#pragma once

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

// What the tests of all hooks share: simulated time, and an allocation of one task "web".
namespace steppe::client::test {

using namespace std::chrono_literals;

inline constexpr const char* kAllocId = "5c1f0a52-7d3e-4b8a-9e21-0f6c4d2b7a90";

// `text` is in protobuf's text format.
inline void merge(google::protobuf::Message& into, const std::string& text) {
  ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(text, &into)) << text;
}

template <class T>
testing::AssertionResult fails_with(const Result<T>& result, Code code, std::string_view text = "") {
  if (result.ok()) return testing::AssertionFailure() << "it succeeded";
  if (result.error().code() == code && result.error().message().contains(text)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << "code " << static_cast<int>(result.error().code()) << ": "
                                     << result.error().message();
}

class HookLoop : public testing::Test {
 protected:
  template <class T>
  using Pending = std::shared_ptr<std::optional<T>>;

  HookLoop() {
    merge(alloc_, R"(namespace: "default" name: "shop.app[0]" job_id: "shop" task_group: "app"
                     job { id: "shop" task_groups { name: "app" tasks { name: "web" driver: "fake" } } })");
    alloc_.set_id(kAllocId);
    merge(node_, R"(name: "worker" secret_id: "node-secret")");
  }

  schema::TaskGroup& group() { return *alloc_.mutable_job()->mutable_task_groups(0); }
  schema::Task& task() { return *group().mutable_tasks(0); }

  template <class T>
  Pending<T> begin(io::Task<T> work) {
    const auto result = std::make_shared<std::optional<T>>();
    scope_->spawn(keep_result(std::move(work), result));
    return result;
  }

  template <class T>
  T finish(const Pending<T>& pending) {
    STEPPE_ASSERT(loop_.run_until([&] { return pending->has_value(); }, 1h));
    return std::move(pending->value());
  }

  void complete(io::Task<void> work) { finish(begin(returning_true(std::move(work)))); }

  // Ends all coroutines, as an agent does that leaves.
  void end_scope() {
    scope_->request_stop();
    ASSERT_TRUE(loop_.run_until([this] { return scope_->running() == 0; }, 1min)) << "a coroutine ignores its stop";
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  std::unique_ptr<io::Scope> scope_ = std::make_unique<io::Scope>(loop_);
  schema::Allocation alloc_;
  schema::Node node_;

 private:
  template <class T>
  static io::Task<void> keep_result(io::Task<T> work, Pending<T> result) {
    result->emplace(co_await std::move(work));
  }

  static io::Task<bool> returning_true(io::Task<void> work) {
    co_await std::move(work);
    co_return true;
  }
};

}  // namespace steppe::client::test
