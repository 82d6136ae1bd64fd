#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "drivers/api/driver.h"
#include "drivers/api/plugin_options.h"
#include "drivers/executor/host.h"
#include "init/sys/kernel/program_view.h"

namespace steppe::launcher {

// A program of the host that a driver is about.
struct HostProgram {
  std::string path;  // absolute, without links
  std::string version_text;  // what it prints when asked for its version
};

using ChrootEnv = std::map<std::string, std::string>;
struct Isolation {
  std::shared_ptr<const executor::Host> host;
  drivers::ExecOptions options;
  ChrootEnv chroot_env;  // empty: the default
  // Makes the driver `exec` under another name.
  std::function<std::unique_ptr<drivers::Driver>(const std::string& name, const Isolation&)> make_exec;
  std::optional<kernel::ProgramSources> programs = {};  // on a machine: where programs are instead of on the host
};

// The base of drivers that run one program of the host as `exec` would: java and qemu. The root that their tasks share is
// made at the first start, so a driver that no job uses costs nothing.
class LauncherDriver : public drivers::Driver {
 public:
  std::string_view name() const override { return name_; }
  drivers::Capabilities capabilities() const override;
  Result<std::unique_ptr<drivers::Task>> recover(const drivers::TaskHandle& handle) override;
  Result<std::unique_ptr<drivers::Task>> recover_attempt(std::string_view id) override;
  Result<std::vector<std::string>> attempts() override;

 protected:
  LauncherDriver(std::string name, Isolation isolation) : name_(std::move(name)), isolation_(std::move(isolation)) {}

  // (blocks, up to 30 s) Looks along `search_path`, a PATH. kNotFound: it is not there.
  Result<std::string> find_program(std::string_view name, std::string_view search_path) const;
  Result<HostProgram> probe_program(std::string_view name, std::string_view search_path,
                                    const std::string& version_flag) const;

  // Undetected without root, and where tasks do not see the host's programs. Else healthy with "driver.NAME".
  drivers::Fingerprint fingerprint_of(const Result<HostProgram>& program) const;
  // Runs `program`; `config.config` has exec's other keys. Tasks see the installation that holds it, PREFIX of
  // PREFIX/bin/NAME.
  Result<std::unique_ptr<drivers::Task>> launch(drivers::TaskConfig config, const std::string& program,
                                                const std::vector<std::string>& arguments);

 private:
  const std::string name_;
  const Isolation isolation_;
  std::mutex mutex_;
  std::map<std::string, std::unique_ptr<drivers::Driver>> by_prefix_;  // guarded by mutex_; never erased
};

}  // namespace steppe::launcher
