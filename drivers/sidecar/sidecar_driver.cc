#include "drivers/sidecar/sidecar_driver.h"

#include <unistd.h>

namespace steppe::sidecar {
namespace {

using Started = Result<std::unique_ptr<drivers::Task>>;

class ClosedTask final : public drivers::Task {
 public:
  explicit ClosedTask(std::unique_ptr<drivers::Task> task) : task_(std::move(task)) {}

  static Started around(Started started) {
    if (!started.ok()) return started;
    return std::unique_ptr<drivers::Task>(std::make_unique<ClosedTask>(*std::move(started)));
  }

  const drivers::TaskHandle& handle() const override { return task_->handle(); }
  const std::vector<std::string>& warnings() const override { return task_->warnings(); }
  std::string host_notice() const override { return task_->host_notice(); }
  int wait_fd() const override { return task_->wait_fd(); }
  Result<drivers::ExitResult> reap() override { return task_->reap(); }
  Result<> stop(int signal, Duration grace) override { return task_->stop(signal, grace); }
  Result<> kill() override { return task_->kill(); }
  Result<> signal(int number) override { return task_->signal(number); }
  Result<> pause(MonoTime until) override { return task_->pause(until); }
  Result<> resume() override { return task_->resume(); }
  Result<> extend_lease(MonoTime end) override { return task_->extend_lease(end); }
  Result<> write_logs(MonoTime until) override { return task_->write_logs(until); }
  Result<drivers::TaskStats> stats() override { return task_->stats(); }
  Result<> destroy() override { return task_->destroy(); }
  Result<std::unique_ptr<drivers::ExecSession>> exec(drivers::ExecRequest) override {
    return {Code::kUnsupported, "no command can be run in a Connect sidecar: name another task of the group"};
  }

 private:
  const std::unique_ptr<drivers::Task> task_;
};

class SidecarDriver final : public drivers::Driver {
 public:
  SidecarDriver(std::unique_ptr<drivers::Driver> plain, drivers::ConfigMap command)
      : plain_(std::move(plain)), command_(std::move(command)) {}

  std::string_view name() const override { return "connect"; }

  drivers::Capabilities capabilities() const override {
    drivers::Capabilities out = plain_->capabilities();
    out.exec = false;
    return out;
  }

  drivers::Fingerprint fingerprint() override {
    if (::geteuid() != 0) return {.description = "needs root"};
    return {drivers::Health::kHealthy, "Healthy", {{"driver.connect", "1"}}};
  }

  Result<> validate(const drivers::ConfigMap& config) const override {
    return drivers::ConfigReader(config, "connect").finish();
  }

  Started start(drivers::TaskConfig config) override {
    if (!config.network_namespace)
      return {Code::kInvalid, "a Connect sidecar needs the group's network in bridge mode"};
    config.config = command_;
    config.env = config.host_env = {};
    config.user.clear();
    return ClosedTask::around(plain_->start(std::move(config)));
  }

  Started recover(const drivers::TaskHandle& handle) override { return ClosedTask::around(plain_->recover(handle)); }
  Started recover_attempt(std::string_view id) override { return ClosedTask::around(plain_->recover_attempt(id)); }
  Result<std::vector<std::string>> attempts() override { return plain_->attempts(); }

 private:
  const std::unique_ptr<drivers::Driver> plain_;
  const drivers::ConfigMap command_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(std::unique_ptr<drivers::Driver> plain, std::string program,
                                             drivers::ConfigList arguments) {
  drivers::ConfigMap command{{"command", std::move(program)}, {"args", std::move(arguments)}};
  return std::make_unique<SidecarDriver>(std::move(plain), std::move(command));
}

}  // namespace steppe::sidecar
