// The deadlines that an executor keeps without its agent: the end of a pause, and of a lease.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>

#include "drivers/executor/test_cgroup.h"
#include "drivers/raw_exec/raw_exec_driver.h"
#include "init/io/epoll_loop.h"
#include "tests/support/scratch_directory.h"

namespace steppe::raw_exec {
namespace {

using namespace std::chrono_literals;

class ExecutorDeadlines : public testing::Test {
 protected:
  void SetUp() override {
    const std::string program = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "steppe-executor";
    host_ = executor::Host::open({files_ / "run", program, cgroup_.name(), false}, io::system_clock()).value();
    if (host_->cgroup_parent() == nullptr) GTEST_SKIP() << host_->limits_missing();
    driver_ = make_driver(host_, {.enabled = true});
  }
  void TearDown() override {
    if (task_) (void)task_->destroy();
  }

  void start(const std::string& script, std::optional<MonoTime> lease_end = {}) {
    drivers::TaskConfig config{.id = "task", .alloc_id = "alloc", .task = "web", .env = {"PATH=/usr/bin:/bin"}};
    config.config = {{"command", "sh"}, {"args", drivers::ConfigList{"-c", script}}};
    config.task_dir_path = files_.path();
    config.task_dir = kernel::Fd(::open(files_.path().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    config.lease_end = lease_end;
    task_ = driver_->start(std::move(config)).value();
  }

  bool ends_within(Duration limit) const {
    pollfd ended = {task_->wait_fd(), POLLIN, 0};
    return ::poll(&ended, 1, static_cast<int>(limit / 1ms)) == 1;
  }
  static MonoTime in(Duration time) { return io::system_clock().now() + time; }

  static constexpr const char* kUntilGo = "until [ -e go ]; do sleep 0.01; done";
  ScratchDirectory files_;
  executor::TestCgroup cgroup_;
  std::shared_ptr<const executor::Host> host_;
  std::unique_ptr<drivers::Driver> driver_;
  std::unique_ptr<drivers::Task> task_;
};

TEST_F(ExecutorDeadlines, APausedTaskDoesNothingUntilItIsResumed) {
  start(kUntilGo);
  ASSERT_TRUE(task_->pause(in(1h)).ok());
  files_.append("go", "");
  EXPECT_FALSE(ends_within(200ms));

  EXPECT_TRUE(task_->resume().ok());
  EXPECT_TRUE(ends_within(60s));
}

TEST_F(ExecutorDeadlines, APauseEndsWithoutTheAgent) {
  start(std::string(kUntilGo) + "; touch went; sleep 1000");
  (void)task_->pause(in(300ms));  // On a busy machine it may be over before it has begun.
  const drivers::TaskHandle handle = task_->handle();
  task_.reset();

  files_.append("go", "");
  for (const MonoTime end = in(60s); !std::filesystem::exists(files_ / "went") && in(0s) < end;) ::poll(nullptr, 0, 10);
  EXPECT_TRUE(std::filesystem::exists(files_ / "went"));

  task_ = driver_->recover(handle).value();
  EXPECT_EQ(task_->resume().error().code(), Code::kTimeout);
}

TEST_F(ExecutorDeadlines, ATaskIsKilledAtTheEndOfItsLease) {
  start("trap '' TERM; sleep 1000", in(200ms));
  ASSERT_TRUE(ends_within(60s));
  const auto exit = task_->reap();
  EXPECT_EQ(exit.value().signal, SIGKILL);
  EXPECT_TRUE(exit->lease_ended);
  EXPECT_EQ(task_->extend_lease(in(1h)).error().code(), Code::kNotFound);
}

TEST_F(ExecutorDeadlines, ALeaseIsOnlyEverExtended) {
  start("sleep 1000", in(1h));
  ASSERT_TRUE(task_->extend_lease(in(0s)).ok());
  EXPECT_FALSE(ends_within(200ms));
}

TEST_F(ExecutorDeadlines, ATaskWithoutALeaseGetsNone) {
  start("sleep 1000");
  EXPECT_EQ(task_->extend_lease(in(1h)).error().code(), Code::kUnsupported);
}

}  // namespace
}  // namespace steppe::raw_exec
