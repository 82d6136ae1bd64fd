#include "agent/cli/core/input_file.h"
#include "agent/cli/machine/commands.h"
#include "agent/config/load.h"
#include "init/base/bytes.h"
#include "init/machine/machine_config.h"
#include "init/machine/signed_document.h"
#include "init/machine/sources.h"
#include "init/upgrade/sha256.h"
#include "init/upgrade/verify/signature.h"

namespace steppe::cli {

namespace {

// Whether the document is signed. An error when its signature is not one over this text; whose it has to be, each machine knows for itself.
Result<bool> is_signed(std::string_view text) {
  static constexpr std::string_view kWhatToDo = ": sign it again (steppe-image sign), or take the signature's line away";
  const std::optional<machine::SignedDocument> document = machine::split_signature(text);
  if (!document) {
    if (!text.contains("\n" + std::string(machine::kSignatureMark))) return false;
    return {Code::kInvalid, "it does not count, as text follows it" + std::string(kWhatToDo)};
  }
  STEPPE_TRY(const std::string signature, unbase64(document->signature));
  STEPPE_TRY(const upgrade::Digest said, verify::claimed_digest(as_bytes(signature)));
  if (said != upgrade::sha256(as_bytes(machine::signed_text(document->text))))
    return {Code::kInvalid, "the text was changed after it was signed, and machines refuse it" + std::string(kWhatToDo)};
  return true;
}

}  // namespace

// What a node would say of this configuration, by the same code, without one.
io::Task<int> machine_validate(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return usage(context, "This command takes one argument: <path>");
  std::string path = flags.words()[0];
  Result<std::string> text = read_source_file(path, Bytes{machine::kMaxConfigBytes});
  if (!text.ok()) co_return fail(context, "reading configuration", text.error());
  Result<machine::MachineConfig> config = machine::validate_machine_config(path, *text, config::check_text);
  if (!config.ok()) co_return fail(context, "parsing configuration", config.error());
  // Without file blocks, another source or the image may have them.
  const auto may_be_there = [&](const std::string& file) { return config->files.empty() || !file.starts_with("/etc/") || file.starts_with("/etc/ssl/") || config->files.contains(file); };
  if (const Result<> found = config::check_tls_files(config->agent, may_be_there); !found.ok()) co_return fail(context, "checking configuration", found.error());
  const Result<bool> with_signature = is_signed(*text);
  if (!with_signature.ok()) co_return fail(context, "checking the signature", with_signature.error());
  context.ui().line(context.ui().green("Configuration is valid!"));
  if (!machine::opens_api(*config)) context.ui().warn("It has no agent block. Unless another source of the machine has one, " + std::string(machine::kUnreached));
  if (*with_signature) context.ui().line("It is signed as it stands. Whether by a key of its image, each machine sees for itself.");
  co_return 0;
}

}  // namespace steppe::cli
