#include "init/machine/config_trial.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/document_edits.h"
#include "init/machine/kept_profile.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::machine {
namespace {

// The file `trial` beside the applied document: one line, then the previous document.
//   steppe-config-trial 1 DOCUMENT REPLACED STARTS LIMIT_SECONDS RUNNING NEEDS_REBOOT NEEDS_SERVERS NEEDS_NETWORK BOOT
constexpr std::string_view kTrialMagic = "steppe-config-trial 1 ";
// The trial of profile.hcl has version 2, so that an older image does not take it for that of the applied document.
constexpr std::string_view kProfileTrialMagic = "steppe-config-trial 2 ";
constexpr std::string_view kTrialName = "trial", kRevertedName = "reverted", kEvidenceName = "trial-evidence";

uint64_t checksum_of(std::string_view document) { return crc32c(as_bytes(document)); }

std::string applied_text(const std::string& root) {
  const Result<std::optional<AppliedDocument>> applied = read_applied(root);
  return applied.ok() && *applied ? (*applied)->text : "";
}

std::string text_on_trial(const std::string& root, const ConfigTrial& trial) {
  return trial.of_profile ? read_beside_applied(root, kProfileName) : applied_text(root);
}

// The failure is recorded first: a machine that has forgotten it would try the same settings again.
Result<bool> fail_profile_trial(const std::string& root, const ConfigTrial& trial, std::string_view why) {
  KeptProfile failed = read_kept_profile(root);
  failed.text = why;
  (void)keep_applied(applied_places(root), failed.encode(), kFailedProfileName);

  STEPPE_TRY_VOID(keep_applied(applied_places(root), trial.previous, kProfileName));
  STEPPE_TRY_VOID(remove_beside_applied(root, kTrialName));
  return trial.starts > 0;
}

Result<> keep_trial(const std::string& root, const ConfigTrial& trial) {
  STEPPE_TRY_VOID(keep_applied(applied_places(root), encode_trial(trial), kTrialName));
  return {};
}

bool differs_until_reboot(const std::string& one, const std::string& other) {
  hcl::Diagnostics of_one, of_other;
  return !std::ranges::all_of(
      changed_sections(read_machine_config("one", one, of_one), read_machine_config("other", other, of_other)),
      counts_at_once);
}

}  // namespace

// One in memory is newer, as for the document.
std::string read_beside_applied(const std::string& root, std::string_view name) {
  for (const char* place : {"run/steppe/applied", "state/config"}) {
    Result<std::string> text =
        kernel::read_host_file(std::format("{}{}/{}", root, place, name), Bytes(2 * kMaxConfigBytes));
    if (text.ok()) return *std::move(text);
  }
  return "";
}

Result<> remove_beside_applied(const std::string& root, std::string_view name) {
  for (const AppliedPlace& place : applied_places(root)) {
    STEPPE_TRY_VOID(place.directory.remove_tree(name));
    // A durable write also syncs the directory.
    (void)place.directory.write(".sync", {}, 0600, kernel::Beneath::Sync::kYes);
    (void)place.directory.remove_tree(".sync");
  }
  return {};
}

bool counts_at_once(Section section) {
  constexpr Section kLive[] = {Section::kNetwork, Section::kTime,    Section::kKeys,    Section::kSecurity,
                               Section::kKernel,  Section::kConsole, Section::kHardware};
  return std::ranges::contains(kLive, section);
}

std::string ConfigTrial::id() const { return std::format("{}-{}-{}", document, replaced, boot); }

std::string encode_trial(const ConfigTrial& trial) {
  return std::format("{}{} {} {} {} {:d} {:d} {:d} {:d} {}\n{}", trial.of_profile ? kProfileTrialMagic : kTrialMagic,
                     trial.document, trial.replaced, trial.starts, trial.limit / std::chrono::seconds(1), trial.running,
                     trial.needs_reboot, trial.needs_servers, trial.needs_network, trial.boot, trial.previous);
}

Result<ConfigTrial> decode_trial(std::string_view text) {
  const size_t end = text.find('\n');
  const bool of_profile = text.starts_with(kProfileTrialMagic);
  if ((!of_profile && !text.starts_with(kTrialMagic)) || end == std::string_view::npos)
    return {Code::kCorrupt, "no record of a trial"};

  const std::vector<std::string_view> words = split(text.substr(kTrialMagic.size(), end - kTrialMagic.size()), ' ');
  std::array<uint64_t, 8> numbers{};
  if (words.size() != numbers.size() + 1) return {Code::kCorrupt, "the record of a trial is damaged"};
  for (size_t i = 0; i < numbers.size(); ++i) {
    STEPPE_TRY(numbers[i], parse_uint(words[i]));
  }

  return ConfigTrial{
      .previous = std::string(text.substr(end + 1)),
      .document = numbers[0],
      .replaced = numbers[1],
      .boot = std::string(words.back()),
      .starts = numbers[2],
      .limit = std::chrono::seconds(std::min<uint64_t>(numbers[3], kLongestTrial / std::chrono::seconds(1))),
      .running = numbers[4] != 0,
      .needs_reboot = numbers[5] != 0,
      .needs_servers = numbers[6] != 0,
      .needs_network = numbers[7] != 0,
      .of_profile = of_profile};
}

std::string_view what_trial_lacks(const ConfigTrial& trial, const TrialEvidence& evidence) {
  if (!evidence.agent) return "the agent was not ready";
  if (trial.needs_servers && !evidence.servers) return "the machine reached no server";
  if (trial.needs_network && !evidence.network)
    return "the machine had no DHCP lease, no answer from a gateway and no caller";
  return "";
}

Result<> report_evidence(const std::string& root, const ConfigTrial& trial, const TrialEvidence& evidence) {
  STEPPE_TRY(const kernel::Beneath run, kernel::Beneath::at(root + "run/steppe"));
  return run.write(kEvidenceName, as_bytes(std::format("{} {:d} {:d}", trial.id(), evidence.servers, evidence.network)),
                   0600);
}

std::optional<TrialEvidence> take_evidence(const std::string& root, const ConfigTrial& trial) {
  const Result<kernel::Beneath> run = kernel::Beneath::at(root + "run/steppe");
  const std::string text = run.ok() ? run->read(kEvidenceName, Bytes::kib(1)).value_or("") : "";
  const std::vector<std::string_view> words = split(text, ' ');
  if (words.size() != 3 || words[0] != trial.id()) return std::nullopt;

  (void)run->remove_tree(kEvidenceName);
  return TrialEvidence{.agent = true, .servers = words[1] == "1", .network = words[2] == "1"};
}

Result<kernel::Fd> lock_config(const std::string& root) {
  STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(root, kernel::Beneath::Links::kFollow));
  STEPPE_TRY_VOID(top.make_directories("run/steppe", 0711));
  return kernel::lock_file(root + "run/steppe/config.lock").wrap("the configuration is being changed; try again");
}

std::string boot_id(const std::string& root) {
  return std::string(trim(kernel::read_host_file(root + "proc/sys/kernel/random/boot_id").value_or("")));
}

std::optional<ConfigTrial> read_trial(const std::string& root) {
  Result<ConfigTrial> trial = decode_trial(read_beside_applied(root, kTrialName));
  if (!trial.ok()) return std::nullopt;

  const std::string applied = text_on_trial(root, *trial);
  const uint64_t checksum = checksum_of(applied);
  if (applied == trial->previous || (checksum != trial->document && checksum != trial->replaced)) return std::nullopt;
  return *std::move(trial);
}

Result<AppliedDocument> apply_on_trial(const std::string& root, const std::string& text, ConfigTrial wanted) {
  wanted.previous = text_on_trial(root, wanted);
  wanted.replaced = checksum_of(wanted.previous);
  wanted.document = checksum_of(text);
  wanted.boot = boot_id(root);
  if (const std::optional<ConfigTrial> open = read_trial(root)) {
    if (wanted.of_profile && !open->of_profile && open->needs_reboot)
      return {Code::kUnavailable, "the machine's own document is on trial from the next start: reboot the machine"};
    if (open->of_profile != wanted.of_profile) {
      return {Code::kUnavailable,
              std::format("{} on trial: try again when `steppe machine info` no longer says so",
                          open->of_profile ? "a profile's settings are" : "the machine's own document is")};
    }
    wanted.previous = open->previous;
    wanted.running = wanted.running || open->running;
    wanted.needs_servers = wanted.needs_servers || open->needs_servers;
    wanted.needs_network = wanted.needs_network || open->needs_network;
  }

  const bool tried = wanted.limit > Duration(0) && (wanted.running || wanted.needs_reboot);
  if (tried) STEPPE_TRY_VOID(keep_trial(root, wanted));
  STEPPE_TRY(AppliedDocument kept,
             keep_applied(applied_places(root), text, wanted.of_profile ? kProfileName : kAppliedName));
  if (!tried) STEPPE_TRY_VOID(remove_beside_applied(root, kTrialName));
  STEPPE_TRY_VOID(remove_beside_applied(root, wanted.of_profile ? kFailedProfileName : kRevertedName));
  return kept;
}

Result<> resume_trial(const std::string& root) {
  std::optional<ConfigTrial> trial = read_trial(root);
  if (!trial || trial->boot == boot_id(root)) return {};

  trial->boot = boot_id(root);
  trial->starts += 1;
  trial->running = true;
  trial->needs_reboot = false;
  return keep_trial(root, *trial);
}

Result<> pass_trial(const std::string& root, ConfigTrial trial) {
  if (!trial.needs_reboot) return remove_beside_applied(root, kTrialName);

  trial.running = false;
  return keep_trial(root, trial);
}

Result<bool> fail_trial(const std::string& root, const ConfigTrial& trial, std::string_view why) {
  if (trial.of_profile) return fail_profile_trial(root, trial, why);

  (void)keep_applied(applied_places(root), std::string(why), kRevertedName);

  const std::string text = reverted_document(trial.previous, applied_text(root));
  if (text.empty()) STEPPE_TRY_VOID(remove_beside_applied(root, kAppliedName));
  else STEPPE_TRY_VOID(keep_applied(applied_places(root), text));
  STEPPE_TRY_VOID(remove_beside_applied(root, kTrialName));

  // The machine may have started with a document whose trial this one took over.
  const std::string started =
      kernel::read_host_file(std::format("{}run/steppe/{}", root, kStartedName), Bytes(kMaxConfigBytes)).value_or("");
  return trial.starts > 0 || (!started.empty() && differs_until_reboot(started, trial.previous));
}

std::string describe_trial(const std::string& root) {
  if (const std::optional<ConfigTrial> trial = read_trial(root)) {
    return std::format("{}: the previous one returns unless it works within {}",
                       trial->running ? "on trial" : "on trial from the next start", format_duration(trial->limit));
  }

  const std::string why = read_beside_applied(root, kRevertedName);
  if (!why.empty()) return "reverted: " + to_utf8(why);

  const std::string failure = read_kept_profile(root, kFailedProfileName).text;
  return failure.empty() ? "" : "a profile was reverted: " + to_utf8(failure);
}

}  // namespace steppe::machine
