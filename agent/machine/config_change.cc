#include "agent/machine/config_change.h"

#include <algorithm>
#include <format>

#include "agent/config/load.h"
#include "init/machine/config_trial.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"
#include "init/machine/sources.h"

namespace steppe::machine_api {
namespace {

using machine::Section;

// What the documents say as a whole. Sources behind the ESP are left out: at worst a reboot is named that changes nothing.
machine::MachineConfig together(const std::optional<std::string>& applied, const std::optional<std::string>& esp) {
  std::vector<machine::Fragment> fragments;
  const auto add = [&fragments](machine::Origin origin, const std::optional<std::string>& text) {
    hcl::Diagnostics unread;
    machine::Fragment one = machine::fragment_of(origin, "before", machine::trust_of(origin), text.value_or(""), unread);
    if (!unread.has_errors()) fragments.push_back(std::move(one));
  };
  add(machine::Origin::kApplied, applied);
  add(machine::Origin::kEspFile, esp);
  hcl::Diagnostics refused;
  return machine::merge(fragments, refused).config;
}

bool uses_issued_certificates(const machine::MachineConfig& whole) {
  config::AgentConfig agent;
  agent.cluster.enabled = machine::is_join_token(whole.join.token);
  return config::load({{"agent", whole.agent}}, &agent, nullptr).ok() && agent.cluster.enabled;
}

}  // namespace

Result<ConfigChange> plan_config_change(const ConfigBefore& before, const std::string& text) {
  STEPPE_TRY(const machine::MachineConfig wanted, machine::validate_machine_config("config", text, config::check_text));
  if (!machine::names_machine(wanted)) return {Code::kInvalid, "config: it names neither identity, join nor agent: the machine would not know what to be"};
  const machine::MachineConfig after = together(text, before.esp);
  // A block of another source stays, and so does a machine without any: whoever asks reaches it already.
  if (machine::opens_api(together(before.started, before.esp)) && !machine::opens_api(after))
    return {Code::kInvalid, std::format("config: it leaves out the agent block that this machine has, and without one {}", machine::kUnreached)};
  if (uses_issued_certificates(together(before.started, before.esp)) && !uses_issued_certificates(after)) {
    return {Code::kInvalid,
            "config: this machine is a member of a secure cluster, and the document would turn TLS and ACLs off: keep "
            "its join token, or `cluster { enabled = true }` in the agent block; `steppe machine wipe` takes it out"};
  }
  if (before.has_file && wanted.given.contains(Section::kAgent)) {
    const auto is_there = [&](const std::string& path) {
      const bool goes = together(before.started, before.esp).files.contains(path) || (!after.files.empty() && path.starts_with(machine::kFilesDirectory));
      return after.files.contains(path) || (!goes && before.has_file(path));
    };
    STEPPE_TRY_VOID(config::check_tls_files(after.agent, is_there).wrap("config"));
  }
  ConfigChange out;
  if (wanted.disks.system) out.idle.emplace_back("disks.system has no effect here: which disk has state is decided before this document is read from it (say it in steppe.hcl on the ESP)");
  const auto is_live = machine::counts_at_once;
  for (Section section : machine::changed_sections(together(before.applied, before.esp), after)) {
    if (is_live(section)) out.live.emplace_back(machine::section_name(section));
  }
  for (Section section : machine::changed_sections(together(before.started, before.esp), after)) {
    if (!is_live(section)) out.need_reboot.emplace_back(machine::section_name(section));
  }
  const auto changes = [](const std::vector<std::string>& names, Section section) { return std::ranges::contains(names, machine::section_name(section)); };
  if (before.interfaces && changes(out.need_reboot, Section::kAgent) && !changes(out.live, Section::kNetwork)) {
    if (const Result<> listens = config::check_listens(after.agent, *before.interfaces); !listens.ok())
      return {Code::kInvalid, std::format("config, agent: {}: nobody would reach its API after a reboot (0.0.0.0 is every address; one that a new network brings can be named once it is there)", listens.error().message())};
  }
  return out;
}

}  // namespace steppe::machine_api
