#include "init/machine/storage/storage.h"

#include <sys/mount.h>

#include <algorithm>
#include <format>
#include <map>

#include "init/base/text.h"
#include "init/machine/layout.h"
#include "init/machine/storage/content.h"
#include "init/machine/storage/disk_facts.h"

namespace steppe::storage {
namespace {

using machine::BlockWriter;
using machine::DiskAction;
using machine::DiskFacts;
using machine::DiskStep;
using machine::guid_text;
using machine::Guid;
using machine::Partition;
using machine::random_guid;
using Access = Hardware::Access;

constexpr Duration kPause = std::chrono::milliseconds(100), kLatePause = std::chrono::seconds(1);
constexpr uint64_t kWorthGrowing = 1 << 20;
constexpr Bytes kMaxReserved = Bytes::gib(15 << 10);
constexpr unsigned long kEspFlags = MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME | MS_DIRSYNC;
constexpr unsigned long kStateFlags = MS_NOSUID | MS_NODEV | MS_NOEXEC | MS_NOATIME;
constexpr unsigned long kDataFlags = MS_NOSUID | MS_NODEV | MS_NOATIME;  // tasks are executed from there

// The last line that says something; e2fsck explains in parentheses.
std::string last_line(std::string_view text) {
  std::string_view found;
  for (std::string_view line : split(text, '\n')) {
    if (!trim(line).empty() && !trim(line).starts_with('(')) found = trim(line);
  }
  return std::string(found.substr(0, 160));
}

// With `volumes` this is a new encrypted volume on the partition, which is left open.
Result<std::string> device_to_format(const std::string& partition, EncryptedVolumes* volumes) {
  if (volumes == nullptr) return partition;

  STEPPE_TRY_VOID(volumes->format(partition));
  STEPPE_TRY_VOID(volumes->open(partition));
  return opened_path(partition);
}

Result<> check_formatted(const char* program, const ProgramEnd& end) {
  if (end.code == 0 && end.signal == 0) return {};
  return {Code::kIo, std::format("{} ended with {}: {}", program, end.signal != 0 ? end.signal + 128 : end.code, last_line(end.text))};
}

class SetUp {
 public:
  SetUp(Hardware& hardware, const Speech& speech, const Unlocking& unlocking, XfsSupport xfs, const AfterRepair& after_repair)
      : hardware_(hardware), speech_(speech), unlocking_(unlocking), after_repair_(after_repair), xfs_(xfs), began_(hardware.now()), booted_(hardware.booted_partition()) {}

  Outcome run(const std::function<machine::Disks()>& wanted, const std::function<void(const std::string&)>& take_state) {
    await_disks();
    mount_esp();
    mount_config();
    const machine::Disks choice = wanted();
    std::vector<DiskAction> actions = plan(choice);
    if (Result<> unlocked = unlock(actions); !unlocked.ok()) {
      out_.locked = true;
      out_.state.why = out_.data.why = "the disk is locked: " + unlocked.error().message();
      return out_;
    }
    // State first: what was applied over the machine's API lies there, and may say where data goes.
    const auto is_state = [](const DiskAction& action) { return action.label == machine::kLabelState; };
    const auto after = std::ranges::find_last_if(actions, is_state);
    std::vector<DiskAction> rest(after.empty() ? actions.begin() : after.begin() + 1, actions.end());
    actions.resize(actions.size() - rest.size());
    perform(actions);
    if (out_.state.device.empty()) note_unusable_state(actions.empty() ? rest : actions);
    if (!out_.state.device.empty()) take_state(out_.state.device);
    const machine::Disks told = out_.state.device.empty() ? choice : wanted();
    data_filesystem_ = told.data_filesystem;
    if (told.data != choice.data) {
      look();
      rest = plan({choice.system, told.data});
      std::erase_if(rest, is_state);
    }
    perform(rest);
    for (auto [place, at] : {std::pair(&out_.state, kStateAt), std::pair(&out_.data, kDataAt)}) {
      if (place->device.empty() && place->why.empty()) place->why = out_.boot_disk_missing ? out_.esp.why : "no disk of this machine has it";
      if (place->device.empty()) speech_.say(std::format("{} is in memory: {}", at, place->why));
    }
    return out_;
  }

 private:
  // What is to be done, by a disk that is named and may still come; the kernel knows the partitions of those that are used.
  std::vector<DiskAction> plan(const machine::Disks& choice) {
    std::vector<DiskAction> actions = plan_disks(facts_, choice, booted_from(booted_));
    const MonoTime end = std::max(hardware_.now() + kChosenDiskLimit, began_ + kBootDiskLimit);
    const auto lacks_disk = [](const DiskAction& action) { return action.step == DiskStep::kRefuse && action.device.empty(); };
    while (std::ranges::any_of(actions, lacks_disk) && hardware_.now() < end && hardware_.disks_may_come()) {
      hardware_.rest(hardware_.now() - began_ < kChosenDiskLimit ? kPause : kLatePause);
      look();
      actions = plan_disks(facts_, choice, booted_from(booted_));
    }
    for (const DiskFacts& disk : facts_) {
      // A disk that is refused or emptied keeps what the kernel knows of it.
      auto first = std::ranges::find(actions, disk.device, &DiskAction::device);
      if (first != actions.end() && first->step != DiskStep::kRefuse && first->step != DiskStep::kWipe) announce(disk);
    }
    return actions;
  }

  // Gets the key if the machine is encrypted.
  Result<> unlock(const std::vector<DiskAction>& actions) {
    out_.encrypted = !out_.esp.device.empty() && unlocking_.has_sealed_key && unlocking_.has_sealed_key();
    std::string volume;
    // The plan begins with the system disk.
    const auto disk = actions.empty() ? facts_.end() : std::ranges::find(facts_, actions.front().device, &DiskFacts::device);
    const std::vector<Partition> partitions = disk != facts_.end() && disk->gpt ? disk->gpt->partitions : std::vector<Partition>();
    for (size_t i = 0; i < partitions.size(); ++i) {
      if (partitions[i].type != *machine::parse_guid(machine::kTypeState)) continue;
      out_.encrypted |= (partitions[i].attributes & machine::kEncrypted) != 0 || disk->filesystems[i] == machine::kEncryptedContent;
      // Also one that is marked to be wiped: until then it tells a right recovery key from a wrong one.
      const DiskAction state{.step = DiskStep::kUse, .device = disk->device, .number = partitions[i].number};
      if (out_.encrypted && holds_luks(state).value_or(false)) volume = partition_path(state.device, state.number);
    }
    if (!out_.encrypted) return {};
    if (!unlocking_.unlock) return {Code::kUnsupported, "nothing here can unlock it"};
    STEPPE_TRY(volumes_, unlocking_.unlock(volume));
    return {};
  }

  Result<bool> holds_luks(const DiskAction& action) {
    STEPPE_TRY(const Partition partition, partition_now(action));
    STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(action.device, Access::kRead));
    PartitionReader part(*disk, partition);
    STEPPE_TRY(const std::string content, own_content_of(part));
    return content == machine::kEncryptedContent;
  }

  // The device that has the file system of a partition that was there before this start.
  Result<std::string> open_existing(const DiskAction& action) {
    std::string device = partition_path(action.device, action.number);
    STEPPE_TRY(const bool luks, holds_luks(action));
    if (!luks && volumes_ != nullptr)
      return Error(Code::kDenied, "it is not encrypted, and this machine is; `steppe machine wipe` erases it and makes it anew");
    if (!luks) return device;
    if (volumes_ == nullptr) return Error(Code::kDenied, "it is encrypted, and this machine is not");
    STEPPE_TRY_VOID(volumes_->open(device));
    return opened_path(device);
  }

  // Facts of all disks as they are now. What cannot be read has no facts, and the reason is said once.
  void look() {
    facts_.clear();
    Result<std::vector<device::Disk>> disks = hardware_.disks();
    if (!disks.ok()) return speech_.wrong(disks.error().message());
    for (const device::Disk& disk : *disks) {
      facts_.push_back(facts_of(hardware_, disk, booted_));
      std::vector<uint32_t>& known = known_[disk.path];
      known.clear();
      for (const device::DiskPartition& partition : disk.partitions) known.push_back(partition.number);
    }
  }

  // The kernel reads only the first copy of a table: of a disk where that is damaged it knows no partition.
  void announce(const DiskFacts& disk) {
    std::vector<uint32_t>& known = known_[disk.device];
    for (const Partition& partition : disk.gpt ? disk.gpt->partitions : std::vector<Partition>()) {
      if (std::ranges::contains(known, partition.number)) continue;
      known.push_back(partition.number);
      const uint64_t block = disk.block_bytes;
      Result<> added = hardware_.add_partition(disk.device, partition.number, Bytes{partition.first * block}, Bytes{(partition.last - partition.first + 1) * block});
      if (!added.ok() && added.error().code() != Code::kExists) speech_.wrong(added.error().message());
    }
  }

  bool found() const {
    return std::ranges::any_of(facts_, [&](const DiskFacts& disk) {
      if (!booted_.empty()) return disk.booted;
      return disk.gpt && !disk.removable && std::ranges::any_of(disk.gpt->partitions, [](const Partition& partition) {
               return partition.type == *machine::parse_guid(machine::kTypeState) || partition.label == machine::kLabelEsp;
             });
    });
  }

  // Nothing says that a machine from the network has a disk. But a RAID controller without any has probably not finished.
  void await_slow_controller() {
    const auto has_no_disk = [&] { return std::ranges::all_of(facts_, &DiskFacts::removable); };
    if (!has_no_disk() || !hardware_.has_slow_controller()) return;

    speech_.say(std::format("waiting up to {} min for the disks of its RAID controller; steppe.diskless skips this", kBootDiskLimit / std::chrono::minutes(1)));
    for (; has_no_disk() && hardware_.now() - began_ < kBootDiskLimit; look()) hardware_.rest(kLatePause);
  }

  // The plan refuses a state partition that holds what it does not know. Its machine is not a blank one either.
  void note_unusable_state(const std::vector<DiskAction>& actions) {
    const auto disk = actions.empty() ? facts_.end() : std::ranges::find(facts_, actions.front().device, &DiskFacts::device);
    for (size_t i = 0; disk != facts_.end() && disk->gpt && i < disk->gpt->partitions.size(); ++i) {
      const Partition& partition = disk->gpt->partitions[i];
      if (partition.type == *machine::parse_guid(machine::kTypeState) && !disk->filesystems[i].empty()) out_.state.damaged = partition_path(disk->device, partition.number);
    }
  }

  void await_disks() {
    const MonoTime begin = hardware_.now();
    for (look(); !found() && hardware_.now() - begin < kAnyDiskLimit && (!booted_.empty() || hardware_.disks_may_come()); look()) hardware_.rest(kPause);
    if (booted_.empty()) return await_slow_controller();
    if (found()) return;
    speech_.say(std::format("waiting up to {} min for the disk that was booted from, with the partition {}", kBootDiskLimit / std::chrono::minutes(1), booted_));
    for (; !found() && hardware_.now() - begin < kBootDiskLimit; look()) hardware_.rest(kLatePause);
    if (found()) return;
    out_.boot_disk_missing = true;
    out_.esp.why = std::format("the disk that was booted from, with the partition {}, has not come", booted_);
    speech_.wrong(out_.esp.why);
  }

  void mount_esp() {
    if (out_.boot_disk_missing) return;
    const std::vector<DiskAction> none = plan_disks(facts_, {}, booted_from(booted_));
    for (const DiskFacts& disk : facts_) {
      const bool meant = disk.booted || std::ranges::any_of(none, [&](const DiskAction& action) { return action.device == disk.device; });
      if (meant) announce(disk);
      for (const Partition& partition : meant && disk.gpt ? disk.gpt->partitions : std::vector<Partition>()) {
        const bool loaded = !booted_.empty() && equals_ignoring_case(guid_text(partition.unique), booted_);
        const bool ours = booted_.empty() && partition.type == *machine::parse_guid(machine::kTypeEsp) && partition.label == machine::kLabelEsp;
        if (!loaded && !ours) continue;
        const std::string device = partition_path(disk.device, partition.number);
        Result<> mounted = hardware_.mount({device, kEspAt, "vfat", kEspFlags, "fmask=0177,dmask=0077,errors=remount-ro,tz=UTC"});
        if (mounted.ok()) out_.esp = {device, "not checked", ""};
        else out_.esp.why = mounted.error().message(), speech_.wrong("the ESP is not mounted: " + out_.esp.why);
        return;
      }
    }
    out_.esp.why = "the machine was not booted from one";
  }

  // Of any disk, a stick that somebody put in included; of several, none, as which is meant cannot be told.
  void mount_config() {
    struct Found {
      std::string device, type;
    };
    std::vector<Found> found, visible;
    for (const DiskFacts& disk : facts_) {
      for (size_t i = 0; disk.gpt && i < disk.gpt->partitions.size(); ++i) {
        const Partition& partition = disk.gpt->partitions[i];
        if (partition.type == *machine::parse_guid(machine::kTypeConfig)) found.push_back({partition_path(disk.device, partition.number), disk.filesystems[i]});
        if (disk.booted && partition.type == *machine::parse_guid(machine::kTypeVisible) && partition.label == machine::kLabelConfig)
          visible.push_back({partition_path(disk.device, partition.number), disk.filesystems[i]});
      }
    }
    if (found.empty()) found = std::move(visible);  // every generic medium has one
    out_.config.why = found.empty() ? "there is none" : found.size() > 1 ? "there are several: " + found[0].device + " and " + found[1].device : "";
    if (found.size() > 1) speech_.wrong("no configuration partition is mounted: " + out_.config.why);
    if (found.size() != 1) return;
    const auto& [device, type] = found[0];
    Result<> mounted = type == "vfat" || type == "ext4" ? hardware_.mount({device, kConfigAt, type, kEspFlags | MS_RDONLY, type == "ext4" ? "noload" : ""})
                                                        : Result<>(Code::kInvalid, std::format("{} holds {}, expected vfat or ext4", device, type.empty() ? "nothing" : type));
    if (mounted.ok()) out_.config = {device, "read-only", ""};
    else out_.config.why = mounted.error().message(), speech_.wrong("the configuration partition is not mounted: " + out_.config.why);
  }

  void perform(const std::vector<DiskAction>& actions) {
    for (const DiskAction& action : actions) {
      if (action.step == DiskStep::kRefuse) {
        const std::string what = (action.device.empty() ? "" : action.device + ": ") + action.why;
        speech_.wrong(std::format("no partition {}is laid out: {}", action.label.empty() ? "" : action.label + " ", what));
        for (Place* place : {&out_.state, &out_.data}) {
          if (place->why.empty() && (action.label.empty() || place == place_of(action))) place->why = what;
        }
        continue;
      }
      if (action.device == stopped_ && action.step != DiskStep::kUse) continue;
      Result<> done = perform_one(action);
      if (done.ok()) continue;
      speech_.wrong(done.error().message());
      if (Place* place = place_of(action)) place->why = done.error().message();
      if (action.step == DiskStep::kWipe || action.step == DiskStep::kCreate) stopped_ = action.device;
    }
  }

  Place* place_of(const DiskAction& action) {
    if (action.label == machine::kLabelState) return &out_.state;
    return action.label == machine::kLabelData ? &out_.data : nullptr;
  }

  Result<> perform_one(const DiskAction& action) {
    switch (action.step) {
      case DiskStep::kFixBackup: return change(action, {}).wrap("let the table of " + action.device + " reach the disk's end");
      case DiskStep::kWipe: return wipe(action).wrap("empty " + action.device);
      case DiskStep::kCreate: return create(action).wrap(std::format("make {} on {}", action.label, action.device));
      case DiskStep::kGrow: return grow(action).wrap(std::format("grow partition {} of {}", action.number, action.device));
      case DiskStep::kFormat: {
        STEPPE_TRY_VOID(format(action).wrap(std::format("format {} on {}", action.label, action.device)));
        return use(action, "created");
      }
      case DiskStep::kUse: return use(action, "");
      case DiskStep::kRefuse: break;
    }
    return {};
  }

  Result<> change(const DiskAction& action, const machine::GptChange& change) {
    STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(action.device, Access::kWrite));
    STEPPE_TRY(machine::Gpt gpt, change_gpt(*disk, change));
    tables_.insert_or_assign(action.device, std::move(gpt));
    return {};
  }

  Result<> wipe(const DiskAction& action) {
    // Whoever uses one of them still needs it: found out before anything is gone.
    for (const DiskFacts& disk : facts_) {
      for (uint32_t number : disk.device == action.device ? known_[action.device] : std::vector<uint32_t>())
        STEPPE_TRY_VOID(hardware_.forget_partition(action.device, number));
    }
    STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(action.device, Access::kWrite));
    STEPPE_TRY_VOID(new_gpt(*disk, random_guid(hardware_.rng())));
    STEPPE_TRY_VOID(erase_signatures(*disk));
    speech_.say(action.device + " has a new, empty partition table");
    return {};
  }

  Result<> create(const DiskAction& action) {
    STEPPE_TRY(const Guid type, machine::parse_guid(action.type));
    STEPPE_TRY_VOID(change(action, {.add = {{.number = action.number,
                                             .type = type,
                                             .unique = random_guid(hardware_.rng()),
                                             .first = action.first,
                                             .last = action.last,
                                             .attributes = machine::kUnfinished,
                                             .label = action.label}}}));
    const uint64_t block = block_of(action.device);
    STEPPE_TRY_VOID(hardware_.add_partition(action.device, action.number, Bytes{action.first * block}, Bytes{(action.last - action.first + 1) * block}));
    speech_.say(std::format("{}: {} of {} MiB is new", partition_path(action.device, action.number), action.label, (action.last - action.first + 1) * block >> 20));
    return {};
  }

  Result<> grow(const DiskAction& action) {
    STEPPE_TRY_VOID(change(action, {.grow = {{action.number, action.last}}}));
    const uint64_t block = block_of(action.device);
    STEPPE_TRY_VOID(hardware_.grow_partition(action.device, action.number, Bytes{action.first * block}, Bytes{(action.last - action.first + 1) * block}));
    speech_.say(std::format("{} has {} MiB now", partition_path(action.device, action.number), (action.last - action.first + 1) * block >> 20));
    return {};
  }

  Result<> make_xfs(const DiskAction& action, const Partition& partition) {
    STEPPE_TRY(const std::string device, device_to_format(partition_path(action.device, action.number), volumes_));
    const Bytes size{(partition.last - partition.first + 1) * block_of(action.device)};
    const auto arguments = xfs_format_arguments(device, action.label, lower(guid_text(partition.unique)), size);
    STEPPE_TRY(const ProgramEnd end, hardware_.run(kXfsFormatter, arguments, kFormatLimit));
    return check_formatted("mkfs.xfs", end);
  }

  Result<> format(const DiskAction& action) {
    STEPPE_TRY(const Partition partition, partition_now(action));
    const auto disk = std::ranges::find(facts_, action.device, &DiskFacts::device);
    const bool is_data = action.label == machine::kLabelData && disk != facts_.end();
    STEPPE_TRY(const bool xfs, is_data ? chooses_xfs(data_filesystem_, disk->bytes, xfs_) : Result<bool>(false));

    if (xfs) STEPPE_TRY_VOID(make_xfs(action, partition));
    else STEPPE_TRY_VOID(make_ext4(hardware_, action.device, block_of(action.device), partition, action.label, volumes_));
    if ((partition.attributes & machine::kUnfinished) == 0) return {};
    return change(action, {.finish = {action.number}});
  }

  // Checks and mounts. `done`: what was done to it already; "" when it was there.
  Result<> use(const DiskAction& action, std::string done) {
    Place& place = *place_of(action);
    const bool state = &place == &out_.state;
    const std::string device = partition_path(action.device, action.number);
    std::string source = volumes_ != nullptr ? opened_path(device) : device;
    if (done.empty()) {
      STEPPE_TRY(source, open_existing(action).wrap(std::format("{} on {} is not used", action.label, device)));
    }

    const char* at = state ? kStateAt : kDataAt;
    const std::string content = content_on(action, source).value_or("");
    const bool xfs = !state && content == kXfs;
    const kernel::MountRequest request{source, at, xfs ? "xfs" : "ext4", state ? kStateFlags : kDataFlags, ""};
    if (done.empty()) {
      place.damaged = device;  // until it is mounted
      STEPPE_TRY(done, check_or_repair(action, request, content).wrap(std::format("{} on {} is damaged and is not used", action.label, device)));
    }
    STEPPE_TRY_VOID(hardware_.mount(request));
    if (after_repair_ && !out_.repairs.empty() && out_.repairs.back().shown.device == device) after_repair_(out_.repairs.back().shown);
    if (xfs) done += ", XFS";
    out_.data_is_xfs = out_.data_is_xfs || xfs;
    if (source != device) done += ", encrypted";
    place = {device, done, ""};
    speech_.say(std::format("{} is on {} ({})", at, device, done));
    if (Result<> grown = reach_end(action, source, at, xfs ? xfs_size : ext4_size); !grown.ok()) speech_.wrong(grown.error().message());
    return {};
  }

  Result<std::string> check_or_repair(const DiskAction& action, kernel::MountRequest request, const std::string& content) {
    const bool state = action.label == machine::kLabelState;
    STEPPE_TRY(const Partition partition, partition_now(action));
    if ((partition.attributes & machine::kRepair) == 0) {
      // XFS replays its log when it is mounted, and has no check for each start.
      return request.type == kXfs ? std::string("not checked") : check(request.source, state ? kCheckStateLimit : kCheckDataLimit);
    }

    const std::string device = partition_path(action.device, action.number);
    speech_.say(std::format("{}: making the full repair that was asked for", device));
    request.type = content;  // The wrong tool would destroy it.
    FullRepair& made = out_.repairs.emplace_back(repair_file_system(hardware_, request, kCheckDataLimit));
    made.shown.name = state ? "state" : "data";
    made.shown.device = device;
    if (Result<> unmarked = change(action, {.repaired = {action.number}}); !unmarked.ok()) speech_.wrong(unmarked.error().message());

    if (made.shown.verdict == repair::Verdict::kFailed) return Error(Code::kCorrupt, made.shown.lines.back());
    return std::string(made.shown.verdict == repair::Verdict::kClean ? "checked" : "repaired");
  }

  // What the action's partition holds, or `device` if that is the encrypted volume on it.
  Result<std::string> content_on(const DiskAction& action, const std::string& device) {
    if (size_on(action, device, xfs_size).ok()) return std::string(kXfs);
    if (size_on(action, device, ext4_size).ok()) return std::string("ext4");

    STEPPE_TRY(const Partition partition, partition_now(action));
    const bool opened = device.starts_with(kMapperDirectory);
    STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(opened ? device : action.device, Access::kRead));
    PartitionReader plain(*disk, partition);
    return own_content_of(opened ? static_cast<machine::BlockReader&>(*disk) : plain);
  }

  // "checked" or "repaired".
  Result<std::string> check(const std::string& device, Duration limit) {
    Result<ProgramEnd> end = hardware_.run(kChecker, {"-p", device}, limit);
    if (!end.ok() && end.error().code() == Code::kNotFound) return std::string("not checked");
    if (!end.ok()) return std::move(end).error();
    if (end->signal != 0) return Error(Code::kIo, std::format("e2fsck was ended by signal {}", end->signal));
    // 1: mistakes, corrected; 2: and a reboot would be needed if it were mounted, which it is not (e2fsck(8)).
    if (end->code > 3) return Error(Code::kCorrupt, std::format("e2fsck ended with {}: {}", end->code, last_line(end->text)));
    if (end->code == 0) return std::string("checked");
    speech_.say(std::format("{}: mistakes were found and repaired: {}", device, last_line(end->text)));
    return std::string("repaired");
  }

  using Measure = Result<Bytes> (*)(machine::BlockReader&);

  // Measures the action's partition, or `device` if that is the encrypted volume on it.
  Result<Bytes> size_on(const DiskAction& action, const std::string& device, Measure measure) {
    STEPPE_TRY(const Partition partition, partition_now(action));
    const bool opened = device.starts_with(kMapperDirectory);
    STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(opened ? device : action.device, Access::kRead));
    PartitionReader plain(*disk, partition);
    return measure(opened ? static_cast<machine::BlockReader&>(*disk) : plain);
  }

  // A file system that is smaller than its partition: one that has just grown, or at a start that was cut off then.
  Result<> reach_end(const DiskAction& action, const std::string& device, const char* at, Measure file_system_size) {
    const Measure whole = [](machine::BlockReader& part) -> Result<Bytes> { return Bytes{part.blocks() * part.block_bytes()}; };
    STEPPE_TRY(const Bytes has, size_on(action, device, file_system_size));
    STEPPE_TRY(const Bytes partition, size_on(action, device, whole));
    const uint64_t room = partition.count;
    if (room < has.count + kWorthGrowing) return {};
    STEPPE_TRY_VOID(hardware_.grow(at, Bytes{room}));
    speech_.say(std::format("{} grew from {} to {} MiB", device, has.count >> 20, room >> 20));
    return {};
  }

  Result<Partition> partition_now(const DiskAction& action) {
    if (!tables_.contains(action.device)) {
      STEPPE_TRY(std::unique_ptr<BlockWriter> disk, hardware_.open(action.device, Access::kRead));
      STEPPE_TRY(machine::Gpt gpt, read_gpt(*disk));
      tables_.insert_or_assign(action.device, std::move(gpt));
    }
    for (const Partition& partition : tables_.at(action.device).partitions) {
      if (partition.number == action.number) return partition;
    }
    return Error(Code::kNotFound, std::format("{} has no partition {}", action.device, action.number));
  }

  uint64_t block_of(const std::string& device) const {
    auto found = std::ranges::find(facts_, device, &DiskFacts::device);
    return found == facts_.end() ? 512 : found->block_bytes;
  }

  Hardware& hardware_;
  const Speech& speech_;
  const Unlocking& unlocking_;
  const AfterRepair& after_repair_;
  const XfsSupport xfs_;
  const MonoTime began_;
  std::string data_filesystem_;
  EncryptedVolumes* volumes_ = nullptr;  // of an encrypted machine, once it has its key
  std::string booted_;
  std::vector<DiskFacts> facts_;
  std::string stopped_;  // a disk that was not emptied, or lacks a partition: what else is new there builds on it, what is there does not
  std::map<std::string, std::vector<uint32_t>> known_;  // the kernel's partitions, by disk
  std::map<std::string, machine::Gpt> tables_;          // as they were written or read last
  Outcome out_;
};

std::string line_of(std::string_view name, const Place& place) {
  std::string why = place.why;
  std::ranges::replace_if(why, [](char c) { return c < ' ' || c > '~'; }, '?');
  return place.device.empty() ? std::format("{} - {}\n", name, why) : std::format("{} {} {}\n", name, place.device, place.done);
}

}  // namespace

Outcome set_up(Hardware& hardware, const std::function<machine::Disks()>& wanted, const std::function<void(const std::string&)>& take_state, const Speech& speech,
               const Unlocking& unlocking, XfsSupport xfs, const AfterRepair& after_repair) {
  return SetUp(hardware, speech, unlocking, xfs, after_repair).run(wanted, take_state);
}

Outcome leave_alone(std::string_view why, const Speech& speech) {
  speech.say(std::format("all disks are left alone, {} and {} are in memory: {}", kStateAt, kDataAt, why));
  const Place none{.device = "", .done = "", .why = std::string(why)};
  return {none, none, none, none};
}

std::string describe(const Outcome& outcome) {
  std::string text = "steppe-storage 1\n" + line_of("esp", outcome.esp) + line_of("config", outcome.config) + line_of("state", outcome.state) + line_of("data", outcome.data);
  if (!outcome.state.damaged.empty()) text += std::format("damaged state {}\n", outcome.state.damaged);
  if (!outcome.data.damaged.empty()) text += std::format("damaged data {}\n", outcome.data.damaged);
  return text;
}

Result<> make_ext4(Hardware& hardware, const std::string& disk, uint64_t block_bytes, const Partition& partition, std::string label, EncryptedVolumes* volumes) {
  // What spreads names in directories is nobody's to know.
  FormatRequest request{.device = partition_path(disk, partition.number), .label = std::move(label), .uuid = lower(guid_text(partition.unique)), .hash_seed = lower(guid_text(random_guid(hardware.rng()))),
                        .size = Bytes{(partition.last - partition.first + 1) * block_bytes}};
  STEPPE_TRY(request.device, device_to_format(request.device, volumes));
  STEPPE_TRY(const ProgramEnd end, hardware.run(kFormatter, format_arguments(request), kFormatLimit));
  return check_formatted("mke2fs", end);
}

std::vector<std::string> format_arguments(const FormatRequest& request) {
  // What lets it grow later: blocks kept for that, which 32 bits number, or no such blocks.
  const std::string_view grows = request.size < kMaxReserved ? "resize_inode" : "meta_bg";
  // Tables and journal are zeroed by the kernel later: a large disk takes no longer than a small one. Nothing is kept back for root, which
  // all of the machine is.
  return {"-F", "-q", "-t", "ext4", "-b", "4096", "-I", "256", "-i", "16384", "-m", "0", "-e", "remount-ro",
          "-O", std::format("none,has_journal,ext_attr,{},dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,huge_file,dir_nlink,extra_isize,metadata_csum", grows),
          "-E", std::format("hash_seed={},lazy_itable_init=1,lazy_journal_init=1,nodiscard,root_owner=0:0", request.hash_seed),
          "-U", request.uuid, "-L", request.label, request.device};
}

}  // namespace steppe::storage
