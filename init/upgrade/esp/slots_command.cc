#include "init/upgrade/esp/slots_command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <format>
#include <iterator>
#include <optional>

#include "init/base/text.h"
#include "init/boot/parent_notice.h"
#include "init/control/ask.h"
#include "init/json/writer.h"
#include "init/machine/kernel_arguments.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/esp/card_slots.h"
#include "init/upgrade/esp/firmware_update.h"
#include "init/upgrade/esp/kept_extensions.h"
#include "init/upgrade/esp/rebuild.h"

namespace steppe::esp {

namespace {

namespace tryboot = upgrade::tryboot;

constexpr Duration kAskLimit = std::chrono::seconds(10);

void say(const char* level, const std::string& text) {
  // One write a line: PID 1's log takes them from several programs.
  const std::string line = std::string("[") + level + "] slots: " + text + "\n";
  (void)!::write(2, line.data(), line.size());
}

void print(std::string text) {
  text.push_back('\n');
  (void)std::fwrite(text.data(), 1, text.size(), stdout);
  (void)std::fflush(stdout);
}

int fail(const Error& error) {
  std::string text;
  json::Writer writer(&text);
  writer.begin_object();
  writer.key("Error");
  writer.begin_object();
  writer.key("Code");
  writer.text(code_name(error.code()));
  writer.key("Message");
  writer.text(error.message());
  writer.end_object();
  writer.end_object();
  print(std::move(text));
  return 1;
}

void print_slot(json::Writer& writer, const upgrade::Slot& slot, const upgrade::SlotFile& file) {
  writer.begin_object();
  writer.key("File"), writer.text(slot.file);
  writer.key("Version"), writer.text(slot.version);
  writer.key("State"), writer.text(upgrade::slot_state_name(slot.state));
  writer.key("Running"), writer.boolean(slot.running);
  writer.key("Next"), writer.boolean(slot.next);
  writer.key("TriesLeft"), writer.integer(slot.tries_left);
  writer.key("Size"), writer.unsigned_integer(slot.size);
  writer.key("Digest"), writer.text(file.digest == upgrade::Digest{} ? "" : hex(file.digest));
  writer.key("SecurityVersion"), writer.unsigned_integer(file.manifest ? file.manifest->security_version : 0);
  writer.key("Note"), writer.text(slot.note);
  writer.end_object();
}

bool is_record(std::string_view name) { return std::ranges::any_of(upgrade::kRecordNames, [&](std::string_view one) { return equals_ignoring_case(one, name); }); }

void print_extension(json::Writer& writer, const KeptExtension& one) {
  writer.begin_object();
  writer.key("Name"), writer.text(one.name);
  writer.key("Version"), writer.text(one.version);
  writer.key("State"), writer.text(one.state);
  writer.key("Digest"), writer.text(one.digest);
  writer.key("Size"), writer.unsigned_integer(one.size);
  writer.key("Kernel"), writer.text(one.kernel);
  writer.key("File"), writer.text(one.file);
  writer.key("NeededBy");
  writer.begin_array();
  for (const std::string& image : one.needed_by) writer.text(image);
  writer.end_array();
  writer.end_object();
}

// The slots of an ESP or of a card.
struct Listing {
  upgrade::Facts facts;  // has a file for each slot
  std::vector<upgrade::Slot> slots;
  bool trial = false;
  uint64_t security_floor = 0;
};

Listing listing_of(const tryboot::Facts& card) {
  Listing out{.facts = {.record = card.record}, .trial = tryboot::trial_runs(card), .security_floor = tryboot::security_floor(card)};
  const std::vector<upgrade::Slot> slots = tryboot::list(card);
  for (size_t i = 0; i < slots.size(); ++i) {
    const tryboot::Side& side = card.sides[i];
    if (side.partition == card.autoboot.once) out.facts.free_bytes = side.free_bytes;
    if (side.used_bytes == 0) continue;
    out.slots.push_back(slots[i]);
    out.facts.files.push_back({.name = slots[i].file, .digest = side.digest, .section = side.section, .manifest = side.manifest});
  }
  return out;
}

Result<Listing> list_slots(MachineSlots& slots, const Places& places) {
  if (booted_side(places)) {
    STEPPE_TRY(const auto card, CardSlots::open(places, slots, CardSlots::Access::kRead));
    STEPPE_TRY(const tryboot::Facts facts, card->survey());
    return listing_of(facts);
  }
  STEPPE_TRY(const upgrade::Facts facts, slots.survey());
  const Result<upgrade::Running> running = upgrade::find_running(facts);
  return Listing{facts, upgrade::list(facts), running.ok() && running->trial, upgrade::security_floor(facts)};
}

std::string list_text(const Listing& listing, const std::vector<KeptExtension>& extensions, const extension::Chosen& chosen) {
  std::string text;
  json::Writer writer(&text);
  const upgrade::Facts& facts = listing.facts;
  writer.begin_object();
  writer.key("Slots");
  writer.begin_array();
  for (const upgrade::Slot& slot : listing.slots) {
    if (is_record(slot.file)) continue;
    const auto file = std::ranges::find(facts.files, slot.file, &upgrade::SlotFile::name);
    print_slot(writer, slot, *file);
  }
  writer.end_array();
  writer.key("Trial"), writer.boolean(listing.trial);
  writer.key("SecurityFloor"), writer.unsigned_integer(listing.security_floor);
  writer.key("Refused");
  writer.begin_array();
  for (const upgrade::Digest& digest : facts.record.refused) writer.text(hex(digest));
  writer.end_array();
  writer.key("FreeBytes"), writer.unsigned_integer(facts.free_bytes);
  writer.key("LoaderEntry"), writer.text(facts.entry_selected.value_or(""));
  writer.key("LoaderCounted"), writer.text(facts.count_path.value_or(""));
  writer.key("Extensions");
  writer.begin_array();
  for (const KeptExtension& one : extensions) print_extension(writer, one);
  writer.end_array();
  writer.key("ChoosesExtensions");
  writer.boolean(chosen.listed.has_value());
  writer.key("ChosenExtensions");
  writer.begin_array();
  for (const std::string& name : extension::reported_names(chosen)) writer.text(name);
  writer.end_array();
  writer.end_object();
  return text;
}

std::string plan_text(const upgrade::Plan& plan) {
  std::string text;
  json::Writer writer(&text);
  writer.begin_object();
  writer.key("Summary"), writer.text(plan.summary);
  writer.key("Reboot"), writer.text(plan.reboot == upgrade::Reboot::kNone ? "" : plan.reboot == upgrade::Reboot::kFirmware ? "firmware" : "tryboot");
  writer.end_object();
  return text;
}

struct Asked {
  std::string verb, word;
  upgrade::Downgrade downgrade = upgrade::Downgrade::kRefuse;
  std::optional<upgrade::OlderImages> ahead = {};  // "stage" only writes the image
};

// Nullopt: not words that this command knows.
std::optional<Asked> read_words(const std::vector<std::string>& words) {
  struct Verb {
    std::string_view name;
    bool takes_word, takes_downgrade;
  };
  static constexpr Verb kVerbs[] = {{"boot", false, false}, {"list", false, false}, {"stage", true, true}, {"try", true, true},
                                    {"bless", false, false}, {"revert", false, false}, {"return-try", false, false}, {"forgive", true, false},
                                    {"remove", true, false}};
  if (words.empty()) return std::nullopt;
  const auto* verb = std::ranges::find(kVerbs, words[0], &Verb::name);
  if (verb == std::end(kVerbs)) return std::nullopt;
  Asked asked{.verb = words[0], .word = {}};
  for (size_t i = 1; i < words.size(); ++i) {
    if (verb->takes_downgrade && words[i] == "-downgrade") asked.downgrade = upgrade::Downgrade::kAllow;
    else if (asked.verb == "stage" && words[i] == "-ahead") asked.ahead = upgrade::OlderImages::kKeep;
    else if (asked.verb == "stage" && words[i] == "-ahead-replacing") asked.ahead = upgrade::OlderImages::kMayGo;
    else if (verb->takes_word && asked.word.empty() && !words[i].empty()) asked.word = words[i];
    else return std::nullopt;
  }
  if (verb->takes_word && asked.word.empty()) return std::nullopt;
  return asked;
}

// Takes the places off the front. False: one without its directory.
bool take_places(std::vector<std::string>& words, Places& places) {
  while (!words.empty() && words[0].starts_with('-')) {
    if (words.size() < 2) return false;
    const std::string directory = words[1];
    if (words[0] == "-efi") places.efi = directory;
    else if (words[0] == "-efivars") places.efivars = directory;
    else if (words[0] == "-run") places.manifest = directory + "/manifest", places.lock = directory + "/slots.lock", places.keys.back() = directory + "/keys", places.encrypted = directory + "/encrypted", places.xfs_data = directory + "/xfs-data";
    else return false;
    words.erase(words.begin(), words.begin() + 2);
  }
  return true;
}

// An image without the extensions that it names is no good one.
Result<> check_extensions(const Places& places) {
  STEPPE_TRY(const RunningImage running, read_running(places.manifest));
  // UPGRADE-FROM(0.3.0): that release stages an image without the flavour that `nvidia` implies. It is fetched after the trial.
  const extension::Names implied = places.chosen_extensions().implied;
  STEPPE_TRY(const std::string faults, extension::read_faults(places.extension_states, running.manifest.extensions.size(), implied));
  if (!faults.empty()) return {Code::kUnavailable, "this image is not good while its extensions are not: " + faults};
  return {};
}

Result<> have_extensions(const upgrade::Manifest& manifest, const Places& places) {
  const extension::Chosen chosen = places.chosen_extensions();
  for (const upgrade::Extension& named : manifest.extensions) {
    if (!extension::is_chosen(chosen, named.name)) continue;
    const std::string missing = std::format("the image needs an extension that this machine has not (`steppe machine extension add {}.ext` brings it)", named.name);
    STEPPE_TRY([[maybe_unused]] const extension::Found found, extension::find_whole(places.extensions, named).wrap(missing));
  }
  return {};
}

Result<upgrade::Plan> make_plan(const Asked& asked, const upgrade::Facts& facts, const MachineSlots& slots, const Places& places) {
  if (asked.verb == "stage") {
    STEPPE_TRY(const upgrade::Candidate candidate, slots.judge_new(asked.word, upgrade::security_floor(facts)).wrap("the new image"));
    STEPPE_TRY_VOID(have_extensions(candidate.manifest, places));
    if (asked.ahead) return upgrade::write_ahead(facts, candidate, asked.downgrade, *asked.ahead);
    return upgrade::stage(facts, candidate, asked.downgrade);
  }
  if (asked.verb == "try") {
    for (const upgrade::SlotFile& file : facts.files) {
      const auto name = upgrade::parse_slot_name(file.name);
      if (!name || name->version != asked.word || !file.manifest) continue;
      STEPPE_TRY_VOID(slots.check_told(file.digest, *file.manifest));
      STEPPE_TRY_VOID(have_extensions(*file.manifest, places));
    }
    return upgrade::try_version(facts, asked.word, asked.downgrade);
  }
  if (asked.verb == "bless") {
    STEPPE_TRY_VOID(check_extensions(places));
    return upgrade::bless(facts);
  }
  if (asked.verb == "revert") return upgrade::revert(facts);
  if (asked.verb == "return-try") return upgrade::return_try(facts);
  if (asked.verb == "forgive") return upgrade::forgive(facts, asked.word);
  return upgrade::recover(facts);
}

Result<tryboot::Plan> make_plan(const Asked& asked, const tryboot::Facts& facts, const MachineSlots& slots, const Places& places) {
  if (asked.verb == "stage") {
    STEPPE_TRY(const upgrade::Candidate candidate, slots.judge_new(asked.word, tryboot::security_floor(facts)).wrap("the new image"));
    STEPPE_TRY_VOID(have_extensions(candidate.manifest, places));
    return tryboot::stage(facts, candidate, asked.downgrade);
  }
  if (asked.verb == "try") {
    for (const tryboot::Side& side : facts.sides) {
      if (!side.manifest || side.manifest->version != asked.word) continue;
      STEPPE_TRY_VOID(slots.check_told(side.digest, *side.manifest));
      STEPPE_TRY_VOID(have_extensions(*side.manifest, places));
    }
    return tryboot::try_version(facts, asked.word, asked.downgrade);
  }
  if (asked.verb == "bless") {
    STEPPE_TRY_VOID(check_extensions(places));
    return tryboot::bless(facts);
  }
  if (asked.verb == "revert") return tryboot::revert(facts);
  if (asked.verb == "return-try") return tryboot::return_try(facts);
  return tryboot::forgive(facts, asked.word);
}

Result<upgrade::Plan> change_esp(const Asked& asked, MachineSlots& slots, const Places& places, upgrade::ImageSource* source) {
  STEPPE_TRY(const upgrade::Facts facts, slots.survey());
  STEPPE_TRY(upgrade::Plan plan, make_plan(asked, facts, slots, places));
  STEPPE_TRY_VOID(slots.carry_out(plan, source));
  return plan;
}

// The plan that is returned has no steps.
Result<upgrade::Plan> change_card(const Asked& asked, const MachineSlots& slots, const Places& places, upgrade::ImageSource* source) {
  // The next start would try an image on the idle side (continue_trial()).
  if (asked.ahead) return upgrade::Plan{.summary = "a card's side is written only when the image is staged"};
  STEPPE_TRY(const auto card, CardSlots::open(places, slots, CardSlots::Access::kChange));
  STEPPE_TRY(const tryboot::Facts facts, card->survey());
  STEPPE_TRY(const tryboot::Plan plan, make_plan(asked, facts, slots, places));
  STEPPE_TRY_VOID(card->carry_out(plan, source));
  if (asked.verb == "stage" && plan.reboot == upgrade::Reboot::kTryboot) {
    STEPPE_TRY(const tryboot::Facts staged, card->survey());
    STEPPE_TRY(const tryboot::Plan first_try, tryboot::try_staged(staged));
    STEPPE_TRY_VOID(card->carry_out(first_try, nullptr));
  }
  return upgrade::Plan{.reboot = plan.reboot, .summary = plan.summary};
}

void next_keys(const Places& places, FirmwareSteps steps) {
  const FirmwareUpdate update = update_firmware(places, steps);
  for (const std::string& line : update.done) say("INFO", line);
  for (const std::string& line : update.problems) say("WARN", "the change of Secure Boot's keys waits: " + line);
}

// Extensions lie on the state partition: a machine without slots keeps them, too.
Result<upgrade::Plan> change_extensions(const Asked& asked, const Places& places) {
  if (asked.verb == "stage") {
    STEPPE_TRY([[maybe_unused]] const kernel::Fd lock, kernel::lock_file(places.lock).wrap("another change of the slots is under way"));
    return keep_extension(places, asked.word);
  }
  std::vector<std::string> problems;
  Listing listing;
  Result<MachineSlots> slots = MachineSlots::open(places, problems);
  if (!slots.ok() && slots.error().code() != Code::kNotFound) return std::move(slots).error();
  if (slots.ok()) {
    STEPPE_TRY(listing, list_slots(*slots, places));
  }
  return remove_extension(places, listing.facts, asked.word);
}

Result<std::string> change(const Asked& asked, const Places& places) {
  bool extension = asked.verb == "remove";
  if (asked.verb == "stage") {
    STEPPE_TRY(extension, is_extension(asked.word));
  }
  if (extension) {
    STEPPE_TRY(const upgrade::Plan done, change_extensions(asked, places));
    say("INFO", done.summary);
    return plan_text(done);
  }
  std::vector<std::string> problems;
  Result<MachineSlots> opened = MachineSlots::open(places, problems);
  for (const std::string& problem : problems) say("WARN", problem);
  if (!opened.ok() && opened.error().code() == Code::kNotFound && asked.verb == "list") {
    // One that was started over the network may have extensions all the same.
    STEPPE_TRY(const std::vector<KeptExtension> extensions, list_extensions(places, {}));
    if (!extensions.empty()) return list_text({}, extensions, places.chosen_extensions());
  }
  if (!opened.ok()) return std::move(opened).error();
  MachineSlots& slots = *opened;
  if (asked.verb == "list") {
    STEPPE_TRY(const Listing listing, list_slots(slots, places));
    STEPPE_TRY(const std::vector<KeptExtension> extensions, list_extensions(places, listing.facts));
    return list_text(listing, extensions, places.chosen_extensions());
  }
  std::optional<ImageFile> source;
  if (asked.verb == "stage") {
    STEPPE_TRY(source, ImageFile::open(asked.word));
  }
  ImageFile* image = source ? &*source : nullptr;
  STEPPE_TRY(const upgrade::Plan plan, booted_side(places) ? change_card(asked, slots, places, image) : change_esp(asked, slots, places, image));
  say("INFO", plan.summary);
  if (asked.verb == "bless") {
    // Good on the disk is what counts; a PID 1 that does not hear it would reboot into the same image, good.
    if (Result<control::Reply> told = control::ask({.verb = control::Verb::kBlessed}, kAskLimit); !told.ok()) say("WARN", told.error().message());
    next_keys(places, FirmwareSteps::kNextKeys);
  }
  return plan_text(plan);
}

// A file that was being written when the power went must not make the ESP read-only when it is read or removed.
void repair_esp(const Places& places) {
  const Result<fat::Volume::Repaired> repaired = MachineSlots::repair_esp(places);
  if (!repaired.ok() && repaired.error().code() != Code::kNotFound) say("WARN", "the ESP was not checked: " + repaired.error().message());
  if (repaired.ok() && repaired->shortened + repaired->freed > 0)
    say("INFO", "the ESP was repaired after a power cut: " + std::to_string(repaired->shortened) + " unfinished files, " + std::to_string(repaired->freed) + " clusters that nothing had");
}

// Whether what runs is the slot of that name. One whose start the loader did not count is counted here; when that fails, too, nothing ends its
// trials but people.
bool is_trial(MachineSlots& slots, const std::string& name) {
  if (upgrade::parse_slot_name(name)->counter->done > 0) return true;
  const Result<upgrade::Facts> facts = slots.survey();
  const Result<upgrade::Running> running = facts.ok() ? upgrade::find_running(*facts) : Result<upgrade::Running>(facts.error());
  if (running.ok() && !running->trial) return false;  // the same version from another medium, with other bytes
  auto count = [&]() -> Result<> {
    if (!running.ok()) return running.error();
    STEPPE_TRY(const upgrade::Plan plan, upgrade::count_start(*facts));
    STEPPE_TRY_VOID(slots.carry_out(plan, nullptr));
    say("WARN", plan.summary);
    return {};
  };
  if (Result<> counted = count(); !counted.ok()) say("ERROR", "neither the loader nor this machine can count the starts of " + name + ", which is tried again and again: " + counted.error().message());
  return true;
}

// For the console.
void show_running(const std::string& version, const std::string& from) { boot::tell_parent("STATUS=version " + version + " runs from " + from); }

// What an owner waits for who has just restarted the machine for it: "; version 2.0 failed its trial (…)", or "".
std::string failed_beside(const std::vector<upgrade::DirectoryEntry>& entries, const std::string& running) {
  std::string out;
  for (const upgrade::DirectoryEntry& entry : entries) {
    const auto name = upgrade::parse_slot_name(entry.name);
    if (name && name->bad() && name->version != running) out += (out.empty() ? "" : ", ") + name->version;
  }
  return out.empty() ? out : "; version " + out + " failed its trial (steppe machine slots)";
}

// The trial that this start is by the loader's own word, for where the slots cannot be seen: that may be what is wrong with the image. A good one that
// the loader fell back to is counted from +0-0 on; it is no trial, and a restart would lead to it again.
std::optional<upgrade::SlotName> counted_trial(const Places& places) {
  const Result<RunningImage> running = read_running(places.manifest);
  std::optional<std::string> path = read_boot_facts(places.efivars, places.manifest).count_path;
  if (!path) path = machine::argument_named(kernel::read_host_file(places.command_line).value_or(""), "boot_counted");
  const std::optional<upgrade::SlotName> counted = path ? upgrade::parse_loader_value(*path) : std::nullopt;
  if (!running.ok() || !counted || !counted->counter || counted->version != running->manifest.version) return std::nullopt;
  if (counted->counter->left + counted->counter->done != upgrade::kTries) return std::nullopt;
  return counted;
}

Result<> tell_trial(const std::string& name) {
  say("INFO", "this is a trial: " + name);
  STEPPE_TRY([[maybe_unused]] const control::Reply told, control::ask({.verb = control::Verb::kTrial}, kAskLimit));
  return {};
}

// Under U-Boot the image before the trial starts between its tries (uboot_trial.h).
Result<std::optional<FirmwareSteps>> try_again(const std::string& running, const std::string& due) {
  const std::string reason = "version " + due + " is tried again";
  show_running(running, upgrade::slot_file_name({.version = running, .counter = {}}) + "; " + reason);
  STEPPE_TRY([[maybe_unused]] const control::Reply told, control::ask({.verb = control::Verb::kEnd, .reason = reason}, kAskLimit));
  return std::optional<FirmwareSteps>();
}

// What may be done to firmware and boot loader after this start: nothing during a trial.
Result<std::optional<FirmwareSteps>> start_up(const Places& places) {
  repair_esp(places);
  std::vector<std::string> problems;
  Result<MachineSlots> slots = MachineSlots::open(places, problems);
  for (const std::string& problem : problems) say("WARN", problem);
  if (!slots.ok() && slots.error().code() == Code::kNotFound && !counted_trial(places)) {
    say("INFO", slots.error().message());
    if (const Result<RunningImage> running = read_running(places.manifest); running.ok()) show_running(running->manifest.version, "no slot");
    return std::optional(FirmwareSteps::kNextKeys);
  }
  if (!slots.ok()) return std::move(slots).error();
  const Result<std::optional<std::string>> due = slots->take_over_count();
  if (!due.ok()) say("ERROR", "count the starts for the boot loader: " + due.error().message());
  STEPPE_TRY(std::vector<upgrade::DirectoryEntry> entries, slots->names());
  if (needs_recovery(entries)) {
    auto repair = [&]() -> Result<> {
      STEPPE_TRY(const upgrade::Facts facts, slots->survey());
      STEPPE_TRY(const upgrade::Plan plan, upgrade::recover(facts));
      STEPPE_TRY_VOID(slots->carry_out(plan, nullptr));
      if (!plan.steps.empty()) say("INFO", "repaired what was left, in " + std::to_string(plan.steps.size()) + " steps");
      return {};
    };
    // What stays broken keeps nothing else from its turn: a trial is told in any case.
    if (Result<> repaired = repair(); !repaired.ok()) say("ERROR", "repair: " + repaired.error().message());
    STEPPE_TRY(entries, slots->names());
  }
  const Result<RunningImage> running = read_running(places.manifest);
  if (!running.ok()) return std::move(running).error();
  const std::string& version = running->manifest.version;
  const std::optional<std::string> counted = running_trial(entries, version);
  const bool trial = counted && is_trial(*slots, *counted);
  if (!trial && due.ok() && *due && **due != version) return try_again(version, **due);
  const bool in_slot = counted ? trial : std::ranges::any_of(entries, [&](const upgrade::DirectoryEntry& entry) {
    const auto name = upgrade::parse_slot_name(entry.name);
    return name && name->version == version;
  });
  // The slot keeps its name while its counter changes.
  show_running(version, (in_slot ? upgrade::slot_file_name({.version = version, .counter = {}}) : "no slot") + (trial ? ", on trial" : "") + failed_beside(entries, version));
  // Only a machine that has found an image good before went through the step that let its firmware know both keys; a stick that is started once must not
  // take away what the machine's own disk was signed with.
  if (!trial) return std::optional(in_slot && slots->has_record() ? FirmwareSteps::kAll : FirmwareSteps::kNextKeys);
  STEPPE_TRY_VOID(tell_trial(*counted));
  return std::optional<FirmwareSteps>();
}

// The usual side of a card runs although a trial is not over: its last try did not end well, or the power went before the first was
// asked for. The next try begins, or the image is refused. Returns a note for the console.
Result<std::string> continue_trial(const Places& places) {
  std::vector<std::string> problems;
  STEPPE_TRY(MachineSlots slots, MachineSlots::open(places, problems));
  STEPPE_TRY(auto card, CardSlots::open(places, slots, CardSlots::Access::kChange));
  STEPPE_TRY(const tryboot::Facts facts, card->survey());
  const tryboot::Side& idle = facts.sides[facts.sides[0].partition == facts.autoboot.once ? 0 : 1];
  const std::string version = idle.manifest ? idle.manifest->version : "unknown";
  // Another restart would end here again.
  if (idle.armed) return {Code::kIo, "the boot loader did not take the request to try version " + version};
  if (const Result<tryboot::Plan> again = tryboot::try_staged(facts); again.ok()) {
    STEPPE_TRY_VOID(card->carry_out(*again, nullptr));
    card.reset();
    STEPPE_TRY([[maybe_unused]] const control::Reply told, control::ask({.verb = control::Verb::kEnd, .reason = again->summary}, kAskLimit));
    return "; version " + version + " is tried again";
  }
  STEPPE_TRY(const tryboot::Plan plan, tryboot::recover(facts));
  STEPPE_TRY_VOID(card->carry_out(plan, nullptr));
  const bool failed = !plan.acts.empty() && plan.acts.back().record.refuses(idle.digest);
  return failed ? "; version " + version + " failed its trial (steppe machine slots)" : std::string();
}

// Reads no image unless a trial is to be continued. Whether this is one, U-Boot says: the card may be what the image cannot see.
void start_card(const Places& places, uint32_t side) {
  repair_esp(places);
  const std::string from = "partition " + std::to_string(side);
  const bool trial = !machine::argument_named(kernel::read_host_file(places.command_line).value_or(""), "boot_counted").empty();
  Result<std::string> note = std::string(trial ? ", on trial" : "");
  if (!trial && CardSlots::has_trial(places)) note = continue_trial(places);
  if (!note.ok()) say("ERROR", note.error().message());
  if (const Result<RunningImage> running = read_running(places.manifest); running.ok()) show_running(running->manifest.version, from + note.value_or(""));
  if (!trial) return;
  if (Result<> told = tell_trial(from); !told.ok()) say("ERROR", told.error().message());
}

void at_start(const Places& places) {
  if (const std::optional<uint32_t> side = booted_side(places)) return start_card(places, *side);
  const Result<std::optional<FirmwareSteps>> steps = start_up(places);
  if (steps.ok()) {
    if (*steps) next_keys(places, **steps);
    return;
  }
  say("ERROR", steps.error().message());
  const std::optional<upgrade::SlotName> counted = counted_trial(places);
  if (!counted) return;
  show_running(counted->version, "a slot that it does not see, on trial");
  if (Result<> told = tell_trial(upgrade::slot_file_name(*counted)); !told.ok()) say("ERROR", told.error().message());
}

int run_rebuild(const std::vector<std::string>& words, const Places& places) {
  const uint64_t size = parse_uint(words[4]).value_or(0);
  if (size == 0 || size > extension::kMaxFile) return fail(Error(Code::kInvalid, "rebuild: expected a size of 1 byte to 2 GiB"));

  const Result<> done = rebuild(places, {.base = words[1], .target = words[3], .delta = words[2]}, Bytes{size});
  if (!done.ok()) return fail(done.error());
  print(plan_text({.summary = words[3] + " is rebuilt"}));
  return 0;
}

}  // namespace

int slots_command(const std::vector<std::string>& given, Places places) {
  std::vector<std::string> words = given;
  const std::optional<Asked> asked = take_places(words, places) ? read_words(words) : std::nullopt;
  if (words.size() == 5 && words[0] == "rebuild") return run_rebuild(words, places);
  if (!asked) {
    std::fprintf(stderr, "steppe-node slots: expected [-efi DIR] [-efivars DIR] [-run DIR] and one of boot, list, stage FILE [-downgrade] [-ahead | -ahead-replacing], try VERSION [-downgrade], bless, revert, return-try, forgive DIGEST, rebuild BASE DELTA FILE SIZE or remove EXTENSION\n");
    return 2;
  }
  if (asked->verb == "boot") {
    at_start(places);
    return 0;
  }
  Result<std::string> text = change(*asked, places);
  if (!text.ok()) return fail(text.error());
  print(*std::move(text));
  return 0;
}

}  // namespace steppe::esp
