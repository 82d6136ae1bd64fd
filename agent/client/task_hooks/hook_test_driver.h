#pragma once

#include "drivers/api/container_config.h"
#include "drivers/api/driver.h"

namespace steppe::client::test {

// Checks and parses `config` blocks, and runs nothing.
class ParsingDriver final : public drivers::Driver {
 public:
  std::string_view name() const override { return "fake"; }
  drivers::Capabilities capabilities() const override { return {}; }
  drivers::Fingerprint fingerprint() override { return {}; }

  Result<> validate(const drivers::ConfigMap& config) const override {
    ++looks;
    if (config.contains("bad")) return {Code::kInvalid, "bad: unknown key"};
    return {};
  }

  Result<std::shared_ptr<const drivers::ContainerConfig>> parse_container(
      const drivers::ConfigMap& config) const override {
    STEPPE_TRY_VOID(validate(config));
    const auto parsed = std::make_shared<drivers::ContainerConfig>();
    parsed->port_map["web-ui"] = 8080;
    return std::shared_ptr<const drivers::ContainerConfig>(parsed);
  }

  Result<std::unique_ptr<drivers::Task>> start(drivers::TaskConfig) override { return none(); }
  Result<std::unique_ptr<drivers::Task>> recover(const drivers::TaskHandle&) override { return none(); }
  Result<std::unique_ptr<drivers::Task>> recover_attempt(std::string_view) override { return none(); }

  mutable int looks = 0;

 private:
  static Error none() { return {Code::kNotFound, "no task"}; }
};

}  // namespace steppe::client::test
