#include <format>

#include "image/build/extension.h"
#include "image/build/workbench.h"
#include "image/cli/commands.h"
#include "image/cli/words.h"
#include "image/sign/authenticode.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/machine_config.h"
#include "init/machine/settings_tree.h"
#include "init/upgrade/arguments/add_on.h"

namespace steppe::cli {
namespace {

// Reads the `boot` block alone, so that the file may be a profile or a machine's own document.
Result<arguments::Words> boot_words_of(const std::string& name, const std::string& text) {
  STEPPE_TRY(machine::SettingsTree tree, machine::read_settings({name, text}, name));
  std::erase_if(tree.children, [](const machine::SettingsTree& block) { return block.name != "boot"; });
  for (machine::SettingsTree& block : tree.children)
    std::erase_if(block.children, [](const machine::SettingsTree& key) { return key.name == "signatures"; });

  hcl::Diagnostics faults;
  machine::MachineConfig config = machine::read_machine_config(name, machine::write_settings(tree), faults);
  if (faults.has_errors())
    return Error(Code::kInvalid, std::format("{}, boot: {}", name, faults.list().front().detail));
  if (config.boot.words.empty())
    return Error(Code::kInvalid, name + " has no `boot` block with arguments or a blacklist");
  return std::move(config.boot.words);
}

}  // namespace

Result<int> sign_arguments_command(Context& context, const std::vector<std::string>& words) {
  STEPPE_TRY(const Words given, Words::parse(words, {}, {"sign", "arch"}));
  const std::string arch = given.value("arch").value_or("amd64");
  if (given.rest().size() != 1 || !given.value("sign"))
    return Error(Code::kInvalid, "expected the path of a profile or a machine's configuration, and -sign KEYS");
  if (arch != "amd64" && arch != "arm64") return Error(Code::kInvalid, "-arch: expected amd64 or arm64");

  const std::string& name = given.rest()[0];
  STEPPE_TRY(const std::string text,
             io::read_path(build::absolute_path(name, context.working_directory), {machine::kMaxConfigBytes}));
  STEPPE_TRY(const arguments::Words boot_words, boot_words_of(name, text));

  spec::Signing files;
  files.key = build::absolute_path(*given.value("sign") + ".key", context.working_directory);
  files.certificate = build::absolute_path(*given.value("sign") + ".crt", context.working_directory);
  STEPPE_TRY(const std::optional<build::Signer> signer, build::read_signer(files));

  const std::string add_on = arguments::make_add_on(boot_words, arch == "amd64" ? "x86-64" : "arm64");
  STEPPE_TRY(const std::string signed_add_on, sign::sign_program(as_bytes(add_on), signer->key, signer->certificate));
  context.error(std::format("{} has signed \"{}\". Put this line into the `boot` block:\n",
                            signer->certificate.subject(), join(boot_words, " ")));
  context.out(std::format("signatures = [\"{}\"]\n", base64(as_bytes(signed_add_on))));
  return 0;
}

}  // namespace steppe::cli
