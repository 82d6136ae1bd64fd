#include "init/machine/extensions/extensions_command.h"

#include <linux/magic.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "init/boot/kernel_log.h"
#include "init/boot/lockdown.h"
#include "init/boot/parent_notice.h"
#include "init/machine/extensions/bring_up.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/confined_judge.h"

namespace steppe::extensions {
namespace {

constexpr const char* kManifest = "/run/steppe/manifest";  // PID 1 keeps the running image's there

void say(const char* level, const std::string& text) {
  // One write a line: PID 1's log takes them from several programs.
  const std::string line = std::string("[") + level + "] extensions: " + text + "\n";
  (void)!::write(2, line.data(), line.size());
}

bool reboot_loads_driver() {
  struct statfs state{};
  const bool has_disk = ::statfs("/state", &state) == 0 && state.f_type != TMPFS_MAGIC;
  return has_disk && ::access(("/" + std::string(boot::kWaitedForDriverFile)).c_str(), F_OK) == 0;
}

void say_missing_drivers(const std::vector<extension::State>& states) {
  boot::KernelLog console;
  console.open();
  for (const extension::State& state : states) {
    if (extension::lacks_driver(state.condition)) console.status(extension::describe(state));
  }
}

ThisMachine this_machine() {
  utsname names;
  ::uname(&names);
  std::vector<std::string> problems;
  ThisMachine out{.arch = std::string_view(names.machine) == "x86_64" ? "x86-64" : "arm64", .kernel = names.release, .keys = {}};
  out.keys = esp::read_keys({"/usr/share/steppe/keys", "/usr/share/steppe/extension-keys"}, problems);
  for (const std::string& problem : problems) say("WARN", problem);
  out.reboot_loads_driver = reboot_loads_driver();
  return out;
}

Result<Places> read_words(const std::vector<std::string>& words) {
  Places out;
  std::vector<std::string> from;
  for (size_t i = 0; i < words.size(); i += 2) {
    if (words[i] != "-run" && words[i] != "-from") return Error(Code::kInvalid, "\"" + words[i] + "\" is no option: there are -run and -from");
    if (i + 1 == words.size() || !words[i + 1].starts_with('/')) return Error(Code::kInvalid, words[i] + " wants an absolute path");
    if (words[i] == "-run") out.run = words[i + 1];
    else from.push_back(words[i + 1]);
  }
  if (!from.empty()) out.from = from;
  return out;
}

Result<> run(const Places& places, const extension::Chosen& chosen) {
  Result<std::string> bytes = kernel::read_host_file(kManifest, Bytes(2 * upgrade::kMaxManifest));
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) return {};  // a root that the builder did not make
  if (!bytes.ok()) return std::move(bytes).error();
  STEPPE_TRY(upgrade::Manifest manifest, upgrade::decode_manifest(as_bytes(*bytes)));
  for (const std::string& name : chosen.listed.value_or(std::vector<std::string>())) {
    if (!std::ranges::contains(manifest.extensions, name, &upgrade::Extension::name)) say("ERROR", "the configuration asks for " + name + ", which this image does not have");
  }
  if (manifest.extensions.empty()) return {};
  std::erase_if(manifest.extensions, [&](const upgrade::Extension& one) { return !extension::is_chosen(chosen, one.name); });
  KernelMounts mounts;
  STEPPE_TRY(const std::vector<extension::State> states, bring_up(manifest, this_machine(), places, mounts));
  if (!chosen.listed && none_has_come(states)) {
    boot::tell_parent("STATUS=none is here yet: a node fetches them from its servers");
    return {};
  }
  for (const extension::State& state : states) {
    const bool mounted = state.condition == extension::Condition::kMounted;
    say(mounted ? "INFO" : "ERROR", extension::describe(state));
  }
  say_missing_drivers(states);
  const std::string wrong = extension::faults(states);
  boot::tell_parent("STATUS=" + (wrong.empty() ? std::to_string(states.size()) + " mounted" : wrong));
  return {};
}

}  // namespace

int extensions_command(const std::vector<std::string>& words, const extension::Chosen& chosen) {
  const Result<Places> places = read_words(words);
  if (!places.ok()) {
    std::fprintf(stderr, "steppe-node extensions: %s\n", places.error().message().c_str());
    return 2;
  }
  if (Result<> done = run(*places, chosen); !done.ok()) {
    say("ERROR", done.error().message());
    boot::tell_parent("STATUS=" + done.error().message());
    return 1;
  }
  return 0;
}

}  // namespace steppe::extensions
