#include "agent/os/netboot/documents.h"

#include <format>

#include "init/base/text.h"
#include "init/machine/signed_document.h"
#include "init/machine/sources.h"

namespace steppe::netboot {
namespace {

constexpr size_t kLargestSharedConfig = 64 << 10;

// Without Secure Boot, what iPXE passes replaces the image's arguments. Our own hold all the same, and may have "${" in
// them, which iPXE would expand: they are left out.
std::string kernels_own(std::string_view arguments) {
  std::string out, word;
  bool quoted = false;
  for (const char c : std::string(arguments) + ' ') {
    quoted = quoted != (c == '"');
    if (c != ' ' || quoted) {
      word += c;
      continue;
    }
    if (!word.empty() && !word.starts_with("steppe.") && !word.starts_with("\"steppe.")) out += " " + word;
    word.clear();
  }
  return out;
}

}  // namespace

Result<> check_identity(const schema::NetbootIdentity& identity) {
  const auto check = [](std::string_view what, const std::string& text, Result<> (*fits)(std::string_view)) {
    return text.empty() ? Result<>() : fits(text).wrap(what);
  };
  STEPPE_TRY_VOID(check("name", identity.name(), machine::check_hostname));
  STEPPE_TRY_VOID(check("datacenter", identity.datacenter(), machine::check_datacenter));
  STEPPE_TRY_VOID(check("node pool", identity.node_pool(), machine::check_word));
  return check("node class", identity.node_class(), machine::check_word);
}

Result<> check_shared_config(const std::string& text) {
  if (text.size() > kLargestSharedConfig) return {Code::kInvalid, "the configuration is larger than 64 KiB"};
  hcl::Diagnostics faults;
  const machine::MachineConfig config = machine::read_machine_config("configuration", text, faults);
  if (faults.has_errors()) return faults.to_error();
  for (const machine::Section section : config.given) {
    const std::string_view name = machine::section_name(section);
    if (section == machine::Section::kIdentity || section == machine::Section::kJoin) {
      return {Code::kInvalid,
              std::format("the configuration has \"{}\", which the cluster writes for each machine", name)};
    }
    if (!machine::may_set(machine::Trust::kRemote, section) && !machine::split_signature(text)) {
      return {Code::kInvalid, std::format("machines take \"{}\" from the network only when it is signed: "
                                          "steppe-image sign FILE -key KEY -cert CERT",
                                          name)};
    }
  }
  return {};
}

std::string machine_document(const machine::Identity& identity, const machine::Join& join) {
  std::string out = "version = 1\nidentity {\n";
  const auto set = [&](std::string_view key, const std::string& value) {
    if (!value.empty()) out += std::format("  {} = {}\n", key, machine::hcl_text(value));
  };
  set("hostname", identity.hostname);
  set("region", identity.region);
  set("datacenter", identity.datacenter);
  set("node_pool", identity.node_pool);
  set("node_class", identity.node_class);
  out += "}\njoin {\n  servers = [";
  for (const std::string& server : join.servers) out += machine::hcl_text(server) + ", ";
  out += "]\n";
  set("key", join.key);
  set("token", join.token);
  if (join.server_target != 0) out += std::format("  server_target = {}\n", join.server_target);
  return out + "}\n";
}

std::string start_script(const schema::NetbootImage& image, std::string_view server) {
  return std::format(
      "#!ipxe\n"
      "iseq ${{platform}} efi || goto bios\n"
      "chain {0}/image/{1}.efi steppe.netboot={0}{2} ||\n"
      "goto failed\n"
      ":bios\n"
      "imgfree\n"
      "kernel {0}/image/{1}.linux steppe.netboot={0}{2} || goto failed\n"
      "initrd {0}/image/{1}.initrd || goto failed\n"
      "boot ||\n"
      ":failed\n"
      "echo Steppe: the image cannot be started\n"
      "exit 1\n",
      server, image.digest(), kernels_own(image.arguments()));
}

std::string refusing_script(std::string_view why) { return std::format("#!ipxe\necho Steppe: {}\nexit 1\n", why); }

}  // namespace steppe::netboot
