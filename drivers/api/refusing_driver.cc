#include "drivers/api/refusing_driver.h"

#include <format>

namespace steppe::drivers {
namespace {

class RefusingDriver final : public Driver {
 public:
  RefusingDriver(Driver& driver, std::string why) : driver_(driver), why_(std::move(why)) {}

  std::string_view name() const override { return driver_.name(); }
  Capabilities capabilities() const override { return driver_.capabilities(); }
  Fingerprint fingerprint() override { return {Health::kUndetected, why_, {}}; }
  Result<> validate(const ConfigMap&) const override { return refusal(); }
  Result<std::shared_ptr<const ContainerConfig>> parse_container(const ConfigMap&) const override { return refusal(); }
  Result<std::unique_ptr<Task>> start(TaskConfig) override { return refusal(); }
  Result<std::unique_ptr<Task>> recover(const TaskHandle& handle) override { return driver_.recover(handle); }
  Result<std::unique_ptr<Task>> recover_attempt(std::string_view id) override { return driver_.recover_attempt(id); }
  Result<std::vector<std::string>> attempts() override { return driver_.attempts(); }

 private:
  Error refusal() const { return {Code::kDenied, std::format("driver {} is not in use on this node: {}", name(), why_)}; }

  Driver& driver_;
  std::string why_;
};

}  // namespace

std::unique_ptr<Driver> refuse_starts(Driver& driver, std::string why) { return std::make_unique<RefusingDriver>(driver, std::move(why)); }

}  // namespace steppe::drivers
