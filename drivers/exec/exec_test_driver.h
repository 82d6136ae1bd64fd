#pragma once

#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "drivers/exec/exec_driver.h"
#include "drivers/executor/test_cgroup.h"

namespace steppe::exec {

namespace fs = std::filesystem;
using drivers::ConfigList;
using drivers::ConfigMap;
using kernel::Fd;

struct TestClock : Clock {
  MonoTime now() const override { return {wall().unix_ns}; }
  WallTime wall() const override {
    timespec t;
    ::clock_gettime(CLOCK_REALTIME, &t);
    return {t.tv_sec * 1'000'000'000 + t.tv_nsec};
  }
};

inline std::string executor_program() {
  return (fs::read_symlink("/proc/self/exe").parent_path() / "steppe-executor").string();
}

inline Fd path_fd(const std::string& path) { return Fd(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)); }

// The driver with a host of its own, and tasks in allocation directories below base_.
class Exec : public ::testing::Test {
 protected:
  void SetUp() override {
    if (::geteuid() != 0) GTEST_SKIP() << "the exec driver needs root";
    char name[] = "/tmp/steppe-exec-XXXXXX";
    base_ = ::mkdtemp(name);
    ::chmod(base_.c_str(), 0755);
    open(Options());
  }
  void TearDown() override {
    end_tasks();
    if (!base_.empty()) fs::remove_all(base_);
  }
  void end_tasks() {
    for (auto& task : tasks_) (void)task->destroy();
    tasks_.clear();
    driver_.reset();
  }
  void open(Options options) {
    auto host = executor::Host::open({base_ + "/run", executor_program(), cgroup_.name(), false}, clock_);
    ASSERT_TRUE(host.ok()) << host.error().message();
    host_ = *host;
    driver_ = make_driver(host_, std::move(options));
    ASSERT_EQ(driver_->fingerprint().health, drivers::Health::kHealthy) << driver_->fingerprint().description;
  }
  drivers::TaskConfig config(const std::string& id, ConfigMap map) {
    drivers::TaskConfig out;
    out.id = id;
    out.alloc_id = "0a1b2c3d-0000-0000-0000-000000000000";
    out.task = "web";
    out.env = {"PATH=/usr/bin:/bin", "GREETING=hello"};
    out.config = std::move(map);
    std::string alloc = base_ + "/" + id;
    for (const char* dir : {"/alloc", "/alloc/logs", "/web/local", "/web/secrets", "/web/tmp"}) {
      fs::create_directories(alloc + dir);
      ::chmod((alloc + dir).c_str(), 0777);
    }
    out.task_dir_path = alloc + "/web";
    out.alloc_dir_path = alloc + "/alloc";
    out.task_dir = path_fd(out.task_dir_path);
    out.alloc_dir = path_fd(out.alloc_dir_path);
    out.log_dir = path_fd(alloc + "/alloc/logs");
    out.local_dir = path_fd(alloc + "/web/local");
    out.secrets_dir = path_fd(alloc + "/web/secrets");
    out.tmp_dir = path_fd(alloc + "/web/tmp");
    return out;
  }
  drivers::TaskConfig shell(const std::string& id, const std::string& script) {
    return config(id, {{"command", "/bin/sh"}, {"args", ConfigList{"-c", script}}});
  }
  drivers::Task* start(drivers::TaskConfig config) {
    auto task = driver_->start(std::move(config));
    EXPECT_TRUE(task.ok()) << task.error().message();
    if (!task.ok()) return nullptr;
    tasks_.push_back(std::move(*task));
    return tasks_.back().get();
  }
  drivers::ExitResult wait(drivers::Task* task) {
    if (task == nullptr) return {};
    pollfd one = {task->wait_fd(), POLLIN, 0};
    EXPECT_EQ(::poll(&one, 1, 30'000), 1) << "the task did not end";
    auto result = task->reap();
    EXPECT_TRUE(result.ok()) << result.error().message();
    return result.ok() ? *result : drivers::ExitResult{};
  }
  std::string log(const std::string& id, const std::string& stream = "stdout", int index = 0) {
    std::ifstream in(base_ + "/" + id + "/alloc/logs/web." + stream + "." + std::to_string(index));
    return {std::istreambuf_iterator<char>(in), {}};
  }
  std::string output(const std::string& id, const std::string& script) {
    auto result = wait(start(shell(id, script)));
    EXPECT_TRUE(result.success()) << "exit " << result.code << " " << result.error << " " << log(id, "stderr");
    return log(id);
  }

  TestClock clock_;
  executor::TestCgroup cgroup_;
  std::string base_;
  std::shared_ptr<const executor::Host> host_;
  std::unique_ptr<drivers::Driver> driver_;
  std::vector<std::unique_ptr<drivers::Task>> tasks_;
};

}  // namespace steppe::exec
