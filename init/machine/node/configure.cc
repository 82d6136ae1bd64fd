#include "init/machine/node/configure.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/boot_server.h"
#include "init/machine/desktop_text.h"
#include "init/machine/join_token.h"
#include "init/machine/kept_profile.h"
#include "init/machine/kernel_arguments.h"
#include "init/machine/layout.h"
#include "init/machine/profile_merge.h"
#include "init/machine/signed_document.h"
#include "init/machine/smbios.h"
#include "init/sys/device/network_cards.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/upgrade/esp/confined_judge.h"
#include "init/upgrade/sha256.h"

namespace steppe::node {
namespace {

using machine::Fragment;
using machine::Origin;
using machine::Section;

constexpr size_t kMaxStructures = 16;  // of type 11: one is usual
constexpr size_t kMaxMacs = 8;

// What the image's agent has, whatever else is configured.
constexpr std::string_view kImageSettings = R"(data_dir = "/state/agent"
plugin "exec" {{
  config {{
    task_root           = "{0}/image"
    task_root_directory = "tasks"
    task_roots          = "{0}/extensions"
  }}
}}
plugin "docker" {{
  config {{
    data_root      = "/data/containers"
    host_path_root = "/data/host"
  }}
}}
client {{
  enabled   = true
  alloc_dir = "/data/alloc"
  host_volumes_dir = "/data/volumes"
  artifact {{
    set_environment_variables = "HTTP_PROXY,HTTPS_PROXY,NO_PROXY"
  }}
  chroot_env {{
    "{0}/network/resolv.conf.d" = "/run/resolv.conf.d"
    "{0}/trust" = "/run/trust"
  }}
}}
)";
// A machine that is told of no others is a cluster by itself.
constexpr std::string_view kAloneSettings = "server {\n  enabled          = true\n  bootstrap_expect = 1\n}\n";
// What nobody configured is reached only from within.
constexpr std::string_view kWithinSettings = "bind_addr = \"127.0.0.1\"\n";

std::optional<std::string> read_optional(const std::string& path, size_t limit, std::vector<std::string>& problems) {
  Result<std::string> text = kernel::read_host_file(path, Bytes(limit));
  if (text.ok()) return std::move(*text);
  if (text.error().code() != Code::kNotFound) problems.push_back(text.error().message());
  return std::nullopt;
}

void set(std::string& out, std::string_view indent, std::string_view key, std::string_view value) {
  if (!value.empty()) out += std::format("{}{} = {}\n", indent, key, hcl_text(value));
}

std::string identity_settings(const machine::MachineConfig& config) {
  const machine::Identity& identity = config.identity;
  std::string out;
  set(out, "", "name", identity.hostname);
  set(out, "", "region", identity.region);
  set(out, "", "datacenter", identity.datacenter);
  std::string client;
  set(client, "  ", "node_class", identity.node_class);
  set(client, "  ", "node_pool", identity.node_pool);
  if (!identity.meta.empty()) {
    client += "  meta {\n";
    for (const auto& [key, value] : identity.meta) client += std::format("    {} = {}\n", hcl_text(key), hcl_text(value));
    client += "  }\n";
  }
  if (!client.empty()) out += "client {\n" + client + "}\n";
  return out;
}

// The other agents reach it on all addresses, whoever may reach its API.
std::string joining(const machine::Join& join) {
  std::string list;
  for (const std::string& server : join.servers) list += (list.empty() ? "" : ", ") + hcl_text(server);
  if (!join.token.empty() && !machine::is_server_token(join.token)) return std::format("client {{\n  servers = [{}]\n}}\n", list);
  std::string more;
  if (!join.key.empty()) more = std::format("  encrypt   = {}\n", hcl_text(join.key));
  if (join.discard) more += "  discard_alone = true\n";
  if (join.server_target != 0) more += std::format("  server_target = {}\n", join.server_target);
  set(more, "  ", "redundancy_zone", join.rack);
  return std::format("addresses {{\n  rpc  = \"0.0.0.0\"\n  serf = \"0.0.0.0\"\n}}\nserver {{\n  enabled   = true\n  as_needed = true\n{}  server_join {{\n    retry_join = [{}]\n  }}\n}}\n", more, list);
}

}  // namespace

RawSources read_sources(const std::string& root, std::vector<std::string>& problems) {
  RawSources out;
  out.command_line = read_optional(root + "proc/cmdline", machine::kMaxCommandLine, problems).value_or("");
  out.image_arguments = read_optional(root + "run/steppe/cmdline.default", machine::kMaxCommandLine, problems).value_or("");
  if (auto entries = kernel::Beneath::at(root + "sys/firmware/dmi/entries"); entries.ok()) {
    auto list = entries->list("", 4096);
    for (const kernel::DirectoryEntry& entry : list.ok() ? *list : std::vector<kernel::DirectoryEntry>()) {
      if (!entry.name.starts_with("11-") || out.oem_strings.size() == kMaxStructures) continue;
      auto raw = read_optional(root + "sys/firmware/dmi/entries/" + entry.name + "/raw", 64 << 10, problems);
      if (raw) out.oem_strings.push_back(std::move(*raw));
    }
  }
  out.fw_cfg = read_optional(root + "sys/firmware/qemu_fw_cfg/by_name/opt/steppe/config/raw", machine::kMaxConfigBytes, problems);
  auto document = [&](Origin origin, std::string_view path) {
    auto text = read_optional(root + std::string(path), machine::kMaxConfigBytes, problems);
    if (text) out.documents.push_back({origin, machine::trust_of(origin), "/" + std::string(path), machine::from_desktop_editor(*text)});
    return text.has_value();
  };
  if (!document(Origin::kApplied, kAppliedForNow)) document(Origin::kApplied, kAppliedFile);
  // Moved off the ESP by an encrypted installation. It is trusted no more than it was there.
  document(Origin::kEspFile, std::format("state/config/{}", machine::kInstalledConfigFile));
  // Notepad and TextEdit add .txt, and their systems hide it.
  if (!document(Origin::kEspFile, "efi/steppe.hcl")) document(Origin::kEspFile, "efi/steppe.hcl.txt");
  if (!document(Origin::kConfigPartition, "run/steppe/config/steppe.hcl")) document(Origin::kConfigPartition, "run/steppe/config/steppe.hcl.txt");
  document(Origin::kCloudMetadata, "run/steppe/metadata/user-data");
  for (const std::string_view name : {machine::kAdmittedMachine, machine::kAdmittedShared})
    document(Origin::kBootServer, std::format("run/steppe/{}/{}", machine::kAdmittedDirectory, name));
  // Last: a hypervisor writes one whether or not its owner means it.
  document(Origin::kBootServer, "run/steppe/metadata/network-config");
  if (auto missing = read_optional(root + std::string(kMissingDisk), 4096, problems)) problems.push_back(std::move(*missing));
  out.profile = machine::profile_in_force(root).text;
  out.keys = esp::read_keys({root + "usr/share/steppe/keys"}, problems);
  return out;
}

std::string misnamed_document(const std::string& root) {
  constexpr std::string_view kName = "steppe.hcl";
  for (const std::string_view place : {"efi", "run/steppe/config"}) {
    const Result<kernel::Beneath> directory = kernel::Beneath::at(root + std::string(place));
    const Result<std::vector<kernel::DirectoryEntry>> entries = directory.ok() ? directory->list("", 256) : Result<std::vector<kernel::DirectoryEntry>>(directory.error());
    if (!entries.ok() || std::ranges::any_of(*entries, [&](const kernel::DirectoryEntry& entry) { return entry.name == kName || entry.name == "steppe.hcl.txt"; })) continue;
    for (const kernel::DirectoryEntry& entry : *entries) {
      const std::string name = lower(entry.name);
      const bool meant = name.contains(".hcl") || (name.starts_with("steppe") && (name.ends_with(".txt") || name.ends_with(".conf") || !name.contains('.')));
      if (entry.type == kernel::FileType::kFile && meant && !name.starts_with('.')) return std::format("/{}/{}", place, entry.name);
    }
  }
  return "";
}

machine::MachineFacts read_facts(const std::string& root) {
  machine::MachineFacts out;
  auto line = [](const std::string& path) {
    Result<std::string> text = kernel::read_host_file(path, Bytes(4096));
    return text.ok() ? std::string(trim(*text)) : std::string();
  };
  out.uuid = lower(line(root + "sys/class/dmi/id/product_uuid"));
  if (out.uuid.size() != 36 || out.uuid.find_first_not_of("0123456789abcdef-") != out.uuid.npos) out.uuid.clear();
  out.vendor = line(root + "sys/class/dmi/id/sys_vendor");
  // Google makes laptops, too; only its cloud has an answer (Compute Engine documentation, "Detect if a VM is running in Compute Engine").
  if (out.vendor == "Google" && line(root + "sys/class/dmi/id/product_name") != "Google Compute Engine") out.vendor.clear();
  auto devices = kernel::Beneath::at(root + "sys/class/net", kernel::Beneath::Links::kFollow);
  auto list = devices.ok() ? devices->list("", 256) : Result<std::vector<kernel::DirectoryEntry>>(std::vector<kernel::DirectoryEntry>());
  for (const kernel::DirectoryEntry& entry : list.ok() ? *list : std::vector<kernel::DirectoryEntry>()) {
    const std::string below = root + "sys/class/net/" + entry.name;
    const std::string mac = lower(line(below + "/address"));
    const bool ethernet = line(below + "/type") == "1" && mac.size() == 17 && mac.find_first_not_of("0123456789abcdef:") == mac.npos;
    if (ethernet && std::ranges::find(out.macs, mac) == out.macs.end() && out.macs.size() < kMaxMacs) out.macs.push_back(mac);
  }
  if (const auto own = device::identifying_addresses(device::network_cards(root)); !own.empty()) out.card = own.front();
  return out;
}

std::string own_name(const machine::MachineFacts& facts) {
  std::string out = facts.card;
  std::erase(out, ':');
  return out.empty() ? out : "steppe-" + out;
}

namespace {

// What an applied document says of the disk on which it lies.
constexpr std::string_view kTooLate = "has no effect: which disk has state is decided before it is read; say it in steppe.hcl on the ESP";

// Who signed the document; "" when it has no signature. One that does not hold is a fault, not a document without one.
Result<std::string> signer_of(std::string_view document, const verify::MachineKeys& keys) {
  const std::optional<machine::SignedDocument> found = machine::split_signature(document);
  if (!found) return std::string();
  STEPPE_TRY(const std::string signature, unbase64(found->signature));
  return verify::check_signature(as_bytes(signature), upgrade::sha256(as_bytes(machine::signed_text(found->text))), keys);
}

// A cloud hands user data to whatever runs there, and some make one by themselves: what cloud-init takes by its first line is no mistake in
// a document of ours.
bool is_for_others(std::string_view text) {
  static constexpr std::string_view kBegins[] = {"#cloud-", "#!", "#include", "#part-handler", "#upstart-job", "## template:", "Content-Type:", "MIME-Version:"};
  return trim(text).empty() || std::ranges::any_of(kBegins, [&](std::string_view begin) { return text.starts_with(begin); });
}

// Who loads kernel and initrd apart from each other may give the kernel other arguments than the image's: what the image says and they do not
// holds all the same.
Result<std::vector<machine::Setting>> settings_of(const RawSources& sources) {
  STEPPE_TRY(std::vector<machine::Setting> out, machine::parse_command_line(trim(sources.command_line)));
  STEPPE_TRY(const std::vector<machine::Setting> of_image, machine::parse_command_line(trim(sources.image_arguments)));
  std::set<std::string> said;
  for (const machine::Setting& one : out) said.insert(one.name);
  if (said.contains("config")) said.insert("config_sha256");  // which is of the image's link
  for (const machine::Setting& one : of_image)
    if (!said.contains(one.name)) out.push_back(one);
  return out;
}

// The kernel's own cannot be made up for.
std::string arguments_left_out(const RawSources& sources) {
  const std::vector<std::string_view> given = split(trim(sources.command_line), ' ');
  std::string out;
  for (std::string_view word : split(trim(sources.image_arguments), ' '))
    if (!word.empty() && !word.starts_with("steppe.") && std::ranges::find(given, word) == given.end()) out += (out.empty() ? "" : " ") + std::string(word);
  return out.empty() ? "" : "the kernel was started without the image's arguments " + out + ": whoever loads it has to pass them on";
}

// The sources one after the other. One with a fault is left out whole: half of what somebody wrote is nothing that somebody wanted.
class Sorter {
 public:
  explicit Sorter(const verify::MachineKeys& keys) : keys_(keys) {}

  void settings(Origin origin, Result<std::vector<machine::Setting>> read) {
    hcl::Diagnostics of_it;
    if (read.ok()) {
      add(machine::fragment_of(origin, *read, of_it), of_it);
      if (!of_it.has_errors()) settings_.insert(settings_.end(), read->begin(), read->end());
    } else {
      of_it.error(std::string(machine::origin_name(origin)), "Not readable", read.error().message());
    }
    diagnostics_.append(std::move(of_it));
  }
  void document(const Document& one) {
    if (one.origin == Origin::kCloudMetadata && is_for_others(one.text)) {
      notes_.push_back(one.name + " is passed over: it is for cloud-init");
      return;
    }
    hcl::Diagnostics of_it;
    // What was applied is trusted in any case: a key that is gone must not lock its machine out.
    const Result<std::string> signer = one.trust == machine::Trust::kSigned ? std::string() : signer_of(one.text, keys_);
    if (!signer.ok()) of_it.error(one.name, "Signature refused", signer.error().message() + ": sign it with a key of this machine's image, or take its last line away.");
    else add(machine::fragment_of(one.origin, one.name, signer->empty() ? one.trust : machine::Trust::kSigned, one.text, of_it), of_it);
    diagnostics_.append(std::move(of_it));
  }

  void note(std::string text) {
    if (!text.empty()) notes_.push_back(std::move(text));
  }

  Configuration finish(bool agent_ok, std::vector<std::string> faults) {
    const bool applied = std::ranges::any_of(fragments_, [](const Fragment& one) { return one.origin == Origin::kApplied && machine::names_machine(one.config); });
    machine::Merged merged = machine::merge(fragments_, diagnostics_);
    Configuration out;
    out.own = machine::own_settings(fragments_, merged);
    out.config = std::move(merged.config);
    out.notes = std::move(merged.notes);
    out.notes.insert(out.notes.end(), notes_.begin(), notes_.end());
    out.settings = std::move(settings_);
    for (const Fragment& one : fragments_) {
      if (one.origin == Origin::kApplied && one.config.disks.system) out.notes.push_back("disks.system of " + one.name + " " + std::string(kTooLate));
      if ((one.name.starts_with("http") || one.origin == Origin::kBootServer) && one.config.given.contains(Section::kDisks)) out.notes.push_back("disks of " + one.name + " has no effect: disks are chosen before there is a network");
    }
    out.problems = std::move(faults);
    const bool unread = !out.problems.empty();
    for (const hcl::Diagnostic& found : diagnostics_.list()) {
      // Without the faulty line: problems are logged and shown, and it may hold a passphrase or a key.
      std::string text = found.text();
      text.resize(text.size() - found.excerpt.size());
      for (std::string_view line : split(trim(text), '\n')) out.problems.emplace_back(line);
    }
    const std::set<Section>& given = out.config.given;
    const bool agent = agent_ok && given.contains(Section::kAgent);
    const bool refused = !agent && given.contains(Section::kAgent);
    const bool fault = unread || diagnostics_.has_errors();
    const bool standalone = std::ranges::any_of(out.settings, [](const machine::Setting& one) { return one.name == "standalone"; });
    out.complete = standalone || agent || given.contains(Section::kJoin) || (given.contains(Section::kIdentity) && !refused && (applied || !fault));
    return out;
  }

 private:
  void add(Fragment fragment, const hcl::Diagnostics& of_it) {
    if (!of_it.has_errors()) fragments_.push_back(std::move(fragment));
  }

  const verify::MachineKeys& keys_;
  hcl::Diagnostics diagnostics_;
  std::vector<Fragment> fragments_;
  std::vector<machine::Setting> settings_;
  std::vector<std::string> notes_;
};

}  // namespace

Configuration configure(const RawSources& sources, bool agent_ok) {
  Sorter sorter(sources.keys);
  sorter.settings(Origin::kKernelArguments, settings_of(sources));
  sorter.note(arguments_left_out(sources));
  for (const std::string& raw : sources.oem_strings) {
    Result<std::vector<std::string>> strings = machine::parse_oem_strings(as_bytes(raw));
    if (strings.ok()) sorter.settings(Origin::kSmbios, machine::smbios_settings(*strings));
    else sorter.settings(Origin::kSmbios, std::move(strings).error());
  }
  if (sources.fw_cfg) sorter.document({Origin::kFwCfg, machine::trust_of(Origin::kFwCfg), "opt/steppe/config", *sources.fw_cfg});
  for (const Document& document : sources.documents) sorter.document(document);
  Configuration out = sorter.finish(agent_ok, sources.faults);

  // A profile does not make a machine complete.
  if (const Result<> added = machine::add_profile(out.own, sources.profile, out.config); !added.ok()) out.problems.push_back(added.error().message());
  return out;
}

std::vector<std::string> agent_environment(const machine::MachineConfig& config, std::string_view run) {
  std::vector<std::string> out{std::format("SSL_CERT_FILE={}/trust/ca-certificates.crt", run)};
  const machine::Proxy& proxy = config.proxy;
  if (!proxy.http.empty()) out.push_back("HTTP_PROXY=" + proxy.http);
  if (!proxy.https.empty()) out.push_back("HTTPS_PROXY=" + proxy.https);
  // The machine itself is never behind its proxy.
  if (out.size() > 1) out.push_back("NO_PROXY=localhost,127.0.0.1,::1" + (proxy.except.empty() ? "" : "," + join(proxy.except, ",")));
  if (!config.join.token.empty() && !machine::is_join_token(config.join.token)) out.push_back("NOMAD_CLIENT_INTRO_TOKEN=" + config.join.token);
  return out;
}

std::string trust_bundle(std::string_view of_image, const machine::Ca& own) {
  std::string out(of_image);
  for (const std::string& certificate : own.certificates) {
    if (!out.empty() && out.back() != '\n') out += '\n';
    out += std::string(trim(certificate)) + '\n';
  }
  return out;
}

std::string time_servers(const machine::Time& configured, const std::vector<network::Lease>& leases) {
  std::string out;
  for (const std::string& server : configured.servers) out += "server " + server + "\n";
  std::set<std::string> seen;
  for (const network::Lease& lease : leases) {
    for (const kernel::IpAddress& server : lease.ntp) {
      if (configured.servers.empty() && seen.size() < network::kMaxServers && seen.insert(server.text()).second) out += "server " + server.text() + "\n";
    }
    for (const std::string& server : lease.ntp_names) {
      if (configured.servers.empty() && seen.size() < network::kMaxServers && seen.insert(server).second) out += "server " + server + "\n";
    }
  }
  return out.empty() ? std::format("server {}\n", kTimePool) : out;
}

std::map<std::string, std::string> agent_files(const machine::MachineConfig& config, std::string_view run, bool agent_ok) {
  std::map<std::string, std::string> out;
  const bool agent = agent_ok && config.given.contains(Section::kAgent);
  out["10-image.hcl"] = std::format(kImageSettings, run);
  out["15-alone.hcl"] = std::string(agent ? "" : kWithinSettings) + (config.join.servers.empty() ? std::string(kAloneSettings) : joining(config.join));
  if (machine::is_join_token(config.join.token))
    out["15-alone.hcl"] = std::format("cluster {{\n  enabled    = true\n  join_token = {}\n}}\n", hcl_text(config.join.token)) + joining(config.join);
  out["20-machine.hcl"] = identity_settings(config);
  if (agent) out["30-agent.hcl"] = config.agent + "\n";
  return out;
}

}  // namespace steppe::node
