#include "image/cli/disk_config.h"

#include <array>
#include <format>

#include "image/build/workbench.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/signed_document.h"
#include "init/machine/sources.h"

namespace steppe::cli {
namespace {

Result<std::string> join_key_of(Context& context, const std::string& path) {
  if (io::kind_of_path(path) == io::PathKind::kMissing) {
    std::array<std::byte, 32> key{};
    io::system_rng().fill(key);
    STEPPE_TRY_VOID(io::create_path(path, base64(key) + "\n", io::Readers::kOwner));
    context.error(std::format("note: {} has a new key: keep it for later disks of the same cluster\n", path));
  }
  STEPPE_TRY(const std::string text, io::read_path(path, Bytes::kib(4)));
  STEPPE_TRY_VOID(machine::check_join_key(trim(text)).wrap(path));
  return std::string(trim(text));
}

Result<std::string> join_block(Context& context, std::string_view servers, const std::string& key_path) {
  std::vector<std::string> list;
  // A provider's values may have commas.
  for (const std::string_view one : servers.contains('=') ? std::vector{servers} : split(servers, ',')) {
    STEPPE_TRY_VOID(machine::check_join_server(trim(one)).wrap("-join"));
    list.push_back(machine::hcl_text(trim(one)));
  }
  STEPPE_TRY(const std::string key, join_key_of(context, key_path).wrap("-join-key"));
  return std::format("\njoin {{\n  servers = [{}]\n  key     = \"{}\"\n}}\n", join(list, ", "), key);
}

// Whose signature it is, the machine finds out.
Result<machine::Fragment> read_for_esp(const std::string& name, const std::string& text) {
  const machine::Trust trust = machine::split_signature(text) ? machine::Trust::kSigned : machine::Trust::kLocal;
  hcl::Diagnostics diagnostics;
  machine::Fragment fragment = machine::fragment_of(machine::Origin::kEspFile, name, trust, text, diagnostics);
  if (!diagnostics.has_errors()) machine::merge({fragment}, diagnostics);
  if (diagnostics.has_errors()) return diagnostics.to_error();
  return fragment;
}

}  // namespace

Result<std::string> disk_config(Context& context, const Words& words) {
  const auto file = words.value("config"), servers = words.value("join"), key = words.value("join-key");
  if (!file && !servers && !key) return std::string();
  if (!words.value("disk") && !words.has("raspberry-pi"))
    return Error(Code::kInvalid,
                 "-config and -join go on the disk, never into the image: they need -disk SIZE or -raspberry-pi");
  if (servers.has_value() != key.has_value())
    return Error(Code::kInvalid, "-join SERVERS and -join-key FILE go together");
  const std::string name = file.value_or("steppe.hcl");
  std::string text = "version = 1\n";
  if (file) {
    STEPPE_TRY(text, io::read_path(build::absolute_path(name, context.working_directory), {machine::kMaxConfigBytes}));
  }
  STEPPE_TRY(const machine::Fragment given, read_for_esp(name, text));
  if (!servers) return text;
  if (given.config.given.contains(machine::Section::kJoin) || given.trust == machine::Trust::kSigned)
    return Error(Code::kInvalid, name + " has a join block or a signature: put servers and key there, without -join");
  STEPPE_TRY(const std::string block,
             join_block(context, *servers, build::absolute_path(*key, context.working_directory)));
  STEPPE_TRY_VOID(read_for_esp(name, text + block));
  return text + block;
}

}  // namespace steppe::cli
