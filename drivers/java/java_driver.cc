#include "drivers/java/java_driver.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::java {
namespace {

struct Config {
  std::vector<std::string> arguments;
  std::string class_path;
  drivers::ConfigMap for_exec;
};

Result<Config> parse_config(const drivers::ConfigMap& map) {
  drivers::ConfigReader read(map, "java");
  Config out{.arguments = read.text_list("jvm_options"), .class_path = read.text("class_path")};
  const std::string jar = read.text("jar_path"), main_class = read.text("class");
  if (jar.empty() && main_class.empty()) read.reject("jar_path", "or class must be specified");
  if (!jar.empty()) out.arguments.insert(out.arguments.end(), {"-jar", jar});
  if (!main_class.empty()) out.arguments.push_back(main_class);
  std::ranges::move(read.text_list("args"), std::back_inserter(out.arguments));
  for (const char* key : {"pid_mode", "ipc_mode", "cap_add", "cap_drop", "work_dir"}) {
    read.ignore(key);
    if (const auto given = map.find(key); given != map.end()) out.for_exec.insert(*given);
  }
  STEPPE_TRY_VOID(read.finish());
  return out;
}

class JavaDriver final : public launcher::LauncherDriver {
 public:
  JavaDriver(launcher::Isolation isolation, std::string search_path)
      : LauncherDriver("java", std::move(isolation)), search_path_(std::move(search_path)) {}

  // `java -version` prints three lines: the version in quotes, the runtime, the virtual machine.
  drivers::Fingerprint fingerprint() override {
    const Result<launcher::HostProgram> java = probe_program("java", search_path_, "-version");
    drivers::Fingerprint out = fingerprint_of(java);
    if (out.health != drivers::Health::kHealthy) return out;
    std::vector<std::string_view> lines = split(java->version_text, '\n');
    lines.erase(lines.begin(),
                std::ranges::find_if(lines, [](std::string_view line) { return line.contains("version \""); }));
    lines.resize(3);
    if (const auto quoted = split(lines[0], '"'); quoted.size() > 1) out.attributes["driver.java.version"] = quoted[1];
    out.attributes["driver.java.runtime"] = lines[1];
    out.attributes["driver.java.vm"] = lines[2];
    return out;
  }

  Result<> validate(const drivers::ConfigMap& config) const override {
    STEPPE_TRY_VOID(parse_config(config));
    return {};
  }

  Result<std::unique_ptr<drivers::Task>> start(drivers::TaskConfig task) override {
    STEPPE_TRY(Config config, parse_config(task.config));
    STEPPE_TRY(const std::string java, find_program("java", search_path_));
    if (!config.class_path.empty()) {
      std::erase_if(task.env, [](const std::string& entry) { return entry.starts_with("CLASSPATH="); });
      task.env.push_back("CLASSPATH=" + config.class_path);
    }
    task.config = std::move(config.for_exec);
    return launch(std::move(task), java, config.arguments);
  }

 private:
  const std::string search_path_;
};

}  // namespace

std::unique_ptr<drivers::Driver> make_driver(launcher::Isolation isolation, std::string search_path) {
  return std::make_unique<JavaDriver>(std::move(isolation), std::move(search_path));
}

}  // namespace steppe::java
