#include "drivers/devices/card_watch.h"

#include <algorithm>
#include <cmath>
#include <format>

#include "drivers/devices/sysfs.h"
#include "init/base/text.h"

namespace steppe::devices {
namespace {

constexpr Duration kTimeToUndo = std::chrono::seconds(2), kTimeToWake = std::chrono::milliseconds(300);
constexpr int kDescribeTries = 3;

Error unusable(std::string why) { return {Code::kUnsupported, std::move(why)}; }

}  // namespace

CardWatch::CardWatch(WatchContext& context, PciCard card)
    : context_(context),
      card_(std::move(card)),
      link_(context.loop, card_.address),
      health_(context.options.max_celsius, context.options.recover_after),
      device_{.vendor = card_.vendor,
              .type = "gpu",
              .name = std::format("{:04x}:{:04x}", card_.vendor_id, card_.device_id),
              .id = card_.address,
              .address = card_.address,
              .numa_node = card_.numa_node,
              .shares = context.options.gpu_shares,
              .fault = "it has not answered yet"} {
  // Tasks hold the card by its id, which it cannot tell while it hangs.
  take_facts({.id = context_.record.get("card/" + card_.address)});
}

bool CardWatch::ignored() const {
  const std::vector<std::string>& ids = context_.options.ignored_gpu_ids;
  return std::ranges::contains(ids, device_.id) || std::ranges::contains(ids, device_.address) ||
         (card_.vendor == "nvidia" && !context_.options.nvidia);
}

void CardWatch::seen_on_bus(const PciCard* card) {
  on_bus_ = card != nullptr;
  if (card == nullptr) return;
  crashed_ = crashed_ || (card->crash_dump && !card_.crash_dump);
  rebound_ = rebound_ || card->driver != card_.driver || card->drm != card_.drm || card->hwmon != card_.hwmon;
  card_ = *card;
}

io::Task<Result<Replies>> CardWatch::ask(Commands commands, std::stop_token stop) {
  const Duration limit = context_.options.hang_timeout;
  Result<Replies> replies =
      co_await link_.run(std::move(commands), io::Deadline::in(context_.loop, limit, std::move(stop)));
  if (replies.ok() || replies.error().code() != Code::kTimeout) co_return replies;
  co_return Error(Code::kTimeout, std::format("its driver has not answered for {}", format_duration(limit)));
}

io::Task<Result<>> CardWatch::choose_dialect(std::stop_token stop) {
  const std::string& root = context_.options.host_root;
  if (card_.driver.empty()) co_return unusable("no kernel driver is bound to it");
  if (card_.vendor != "nvidia" || card_.driver != "nvidia") {
    if (card_.vendor == "nvidia" || card_.drm.empty())
      co_return unusable(std::format("its kernel driver is {}, which tasks cannot use", card_.driver));
    dialect_ = sysfs_dialect(card_);
    co_return Result<>();
  }
  if (!has_nvidia_uvm(root) && root.empty() && exists("/sbin/modprobe")) {
    const std::vector<std::string> modprobe = {"/sbin/modprobe", "nvidia-uvm"};
    (void)co_await context_.run_program(modprobe, std::move(stop));
  }
  if (!has_nvidia_uvm(root)) co_return unusable("the kernel module nvidia-uvm is not loaded");
  auto find = [&] {
    (void)make_nvidia_nodes(root, -1);
    return find_nvidia_files(context_.options);
  };
  nvidia_ = co_await io::run_blocking(context_.loop, find);
  if (nvidia_.nvml.empty()) co_return unusable("libnvidia-ml.so.1 is not installed, or not in nvidia_library_dirs");
  dialect_ = nvidia_dialect(nvidia_.nvml);
  co_return Result<>();
}

void CardWatch::take_facts(CardFacts facts) {
  facts_ = std::move(facts);
  if (!facts_.id.empty()) device_.id = facts_.id;
  if (!facts_.name.empty()) device_.name = facts_.name;
  device_.attributes = facts_.attributes;
  device_.attributes["pci_vendor_id"] = {std::format("{:04x}", card_.vendor_id)};
  device_.attributes["pci_device_id"] = {std::format("{:04x}", card_.device_id)};
  if (!card_.driver.empty()) device_.attributes["kernel_driver"] = {card_.driver};
}

io::Task<Result<CardFacts>> CardWatch::describe(CardDialect& dialect, std::stop_token stop) {
  for (int tries = 1;; ++tries) {
    STEPPE_CO_TRY_VOID(co_await ask(CardSleep::wake(card_, context_.options.host_root), stop));
    STEPPE_CO_TRY(const Replies replies, co_await ask(dialect.describe(), stop));
    STEPPE_CO_TRY(CardFacts facts, dialect.described(replies));
    if (facts.unread == 0 || tries == kDescribeTries) co_return facts;

    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, kTimeToWake, stop));
  }
}

// A dialect keeps what it has read, so a new one asks, and takes over if it has learnt more.
io::Task<void> CardWatch::complete_facts(std::stop_token stop) {
  std::unique_ptr<CardDialect> dialect = sysfs_dialect(card_);
  const Result<Replies> replies = co_await ask(dialect->describe(), std::move(stop));
  if (!replies.ok()) co_return;
  Result<CardFacts> facts = dialect->described(*replies);
  if (!facts.ok() || facts->unread >= facts_.unread) co_return;

  dialect_ = std::move(dialect);
  take_facts(*std::move(facts));
  context_.changed.pulse();
}

io::Task<Result<>> CardWatch::attach(std::stop_token stop) {
  const std::string& root = context_.options.host_root;
  co_await link_.close(io::Deadline::in(context_.loop, kTimeToUndo));
  dialect_.reset();
  expected_.reset();
  rebound_ = false;
  if (!std::exchange(named_, true)) {
    auto name = [&root, card = card_] { return model_name(root, card); };
    device_.name = co_await io::run_blocking(context_.loop, std::move(name));
  }
  STEPPE_CO_TRY_VOID(co_await choose_dialect(stop));
  std::unique_ptr<CardDialect> dialect = std::move(dialect_);
  STEPPE_CO_TRY_VOID(link_.start());
  STEPPE_CO_TRY(CardFacts facts, co_await describe(*dialect, stop));
  const std::string former_id = std::exchange(device_.id, card_.address);
  take_facts(std::move(facts));
  context_.record.set("card/" + card_.address, device_.id);
  std::vector<std::string> nodes;
  if (card_.vendor == "nvidia") nodes = make_nvidia_nodes(root, facts_.nvidia_minor);
  if (card_.driver == "amdgpu" && exists(root + "/dev/kfd")) nodes.emplace_back("/dev/kfd");
  for (const std::string& name : card_.drm) nodes.push_back("/dev/dri/" + name);
  nodes_ = std::move(nodes);
  if (!trial_ || former_id != device_.id)
    applied_ = trial_.emplace(context_.record, device_.id, context_.boot_id).left_behind();
  dialect_ = std::move(dialect);
  context_.changed.pulse();
  co_return Result<>();
}

io::Task<Result<std::optional<Replies>>> CardWatch::sample_if_awake(std::stop_token stop) {
  if (card_.driver != "nvidia") {
    STEPPE_CO_TRY(const Replies power, co_await ask(CardSleep::ask(card_), stop));
    sleep_state_ = sleep_.state(power, context_.loop.now());
    if (sleep_state_ != CardSleep::State::kAwake) co_return std::optional<Replies>();
  }

  STEPPE_CO_TRY(Replies replies, co_await ask(dialect_->sample(), stop));
  if (facts_.unread > 0) co_await complete_facts(stop);
  co_return std::optional(std::move(replies));
}

io::Task<Result<CardSample>> CardWatch::look(std::stop_token stop) {
  if (!on_bus_) {
    rebound_ = true;
    co_return Error(Code::kNotFound, "it has fallen off the bus");
  }
  Result<std::optional<Replies>> replies = Error(Code::kUnavailable, "not attached");
  if (dialect_ && link_.running() && !rebound_) replies = co_await sample_if_awake(stop);
  // A process that somebody has killed says nothing about the card.
  if (!replies.ok() && replies.error().code() == Code::kUnavailable) {
    STEPPE_CO_TRY_VOID(co_await attach(stop));
    replies = co_await sample_if_awake(stop);
  }
  if (!replies.ok()) co_return std::move(replies).error();

  CardSample sample{.reading = {.busy_percent = 0}};
  if (sleep_state_ == CardSleep::State::kResting) sample.reading = device_.reading;
  if (const std::optional<Replies>& read = *replies) {
    sample = dialect_->sampled(*read);
    const bool is_cool = sample.reading.celsius.value_or(0) < static_cast<double>(context_.options.max_celsius - 10);
    sleep_.was_read(is_cool && sample.fault.empty() && sample.reading.busy_percent.value_or(0) == 0,
                    context_.loop.now());
  }
  if (std::exchange(crashed_, false)) sample.fault = "it has hung, and its driver has reset it";
  // NVML's handle does not survive a reset of the card.
  rebound_ = rebound_ || !sample.fault.empty();
  co_return sample;
}

io::Task<Result<>> CardWatch::apply(GpuSettings settings, std::stop_token stop) {
  // From here on the card may have any of the old and the new settings.
  GpuSettings dropped = applied_;
  applied_.insert(settings.begin(), settings.end());
  const Commands wake = CardSleep::wake(card_, context_.options.host_root);
  Commands restoring = wake;
  for (const auto& [setting, value] : dropped) {
    if (!settings.contains(setting) && facts_.ranges.contains(setting))
      std::ranges::move(dialect_->restore(setting), std::back_inserter(restoring));
  }
  restoring.emplace_back("undo");
  if (settings.contains(GpuSetting::kFan)) {
    for (const std::string& command : wake) restoring.push_back("undo\t" + command);
    for (const std::string& command : dialect_->restore(GpuSetting::kFan)) restoring.push_back("undo\t" + command);
  }
  STEPPE_CO_TRY_VOID(co_await ask(std::move(restoring), stop));
  for (const auto& [setting, value] : settings) {
    STEPPE_CO_TRY(const Replies replies, co_await ask(dialect_->set(setting, value), stop));
    const auto refused = std::ranges::find_if(replies, [](const Reply& reply) { return reply.code != 0; });
    if (refused == replies.end()) continue;

    // A card that was lost since the last look refuses everything, which says nothing about the profile.
    STEPPE_CO_TRY(const Replies state, co_await ask(dialect_->sample(), stop));
    if (std::string fault = dialect_->sampled(state).fault; !fault.empty())
      co_return Error(Code::kIo, std::move(fault));
    co_return Error(Code::kInvalid,
                    std::format("{} = {}: {}", drivers::name_of(setting), value, dialect_->error_text(refused->code)));
  }
  STEPPE_CO_TRY(const Replies sample, co_await ask(dialect_->sample(), stop));
  const CardSample after = dialect_->sampled(sample);
  if (!after.fault.empty()) co_return Error(Code::kIo, after.fault);
  const std::optional<double> limit = after.reading.limit_watts;
  const auto asked = settings.find(GpuSetting::kPowerLimit);
  if (asked != settings.end() && limit && std::llround(*limit) != asked->second)
    co_return Error(Code::kInvalid,
                    std::format("the GPU has made {:.0f} W of power_limit_watts = {}", *limit, asked->second));
  STEPPE_CO_TRY(expected_, co_await ask(dialect_->read_back(settings), stop));
  applied_ = std::move(settings);
  co_return Result<>();
}

io::Task<void> CardWatch::tune(std::stop_token stop) {
  if (!trial_) co_return;
  const CardNames names{device_.id, device_.address, device_.name, context_.node_name};
  const drivers::GpuProfile* wanted = choose_profile(context_.profiles, names);
  // A limit that could not be read is no reason to refuse the profile, or to forget that it was good.
  if (wanted != nullptr && facts_.unread > 0 && !check_settings(wanted->settings, facts_.ranges).ok()) {
    tuning_error_ = std::format("profile \"{}\" waits until the GPU's limits can be read", wanted->name);
    co_return;
  }

  GpuSettings settings = trial_->step({wanted, facts_.ranges, health_.fault(), context_.loop.now()});
  if (health_.hot()) settings.erase(GpuSetting::kFan);
  const Result<> saved = co_await context_.save();
  tuning_error_ = saved.ok() ? "" : "no profile is applied while the node cannot record it: " + saved.error().message();
  if (!saved.ok()) settings.clear();
  if (!dialect_ || !link_.running() || rebound_) co_return;
  if (expected_ && settings == applied_) {
    if (sleep_state_ != CardSleep::State::kAwake) co_return;
    const Result<Replies> found = co_await ask(dialect_->read_back(applied_), stop);
    if (!found.ok() || *found == *expected_) co_return;
    context_.logger.info("the GPU has lost its settings; applying them again", {{"gpu", device_.address}});
  }
  expected_.reset();
  const Result<> applied = co_await apply(std::move(settings), stop);
  if (applied.ok() || applied.error().code() == Code::kCancelled) co_return;
  // A card that faults while it is set fails the trial at the next step; a profile that was good stays good.
  if (applied.error().code() == Code::kInvalid) trial_->not_taken(applied.error().message());
  else if (applied.error().code() != Code::kUnavailable)
    health_.look(applied.error().message(), {}, context_.loop.now());
}

void CardWatch::publish(const std::string& fault) {
  const std::string card = std::format("GPU {} ({})", device_.address, device_.name);
  const bool first = !std::exchange(looked_, true);
  if (first || fault != device_.fault) {
    device_.fault = fault;
    device_.failed = !health_.fault().empty();
    context_.changed.pulse();
    if (!fault.empty()) context_.tell({device_.id, std::format("{} is unhealthy: {}", card, fault)});
    else if (!first) context_.tell({device_.id, card + " is healthy again"});
  }
  const std::string tuning = !tuning_error_.empty() || !trial_ ? tuning_error_ : trial_->status();
  if (tuning == device_.tuning) return;
  device_.tuning = tuning;
  context_.tell({device_.id, std::format("{}: {}", card, tuning.empty() ? "the GPU has its defaults" : tuning)});
}

io::Task<void> CardWatch::run(std::stop_token stop) {
  while (!stop.stop_requested() && !ignored()) {
    const Result<CardSample> sample = co_await look(stop);
    if (stop.stop_requested() || ignored()) break;
    device_.reading = sample.ok() ? sample->reading : drivers::GpuReading();
    const std::string fault = sample.ok() ? sample->fault : sample.error().message();
    // Missing software is no fault that has to wear off, and no reboot mends it.
    const bool software = !sample.ok() && sample.error().code() == Code::kUnsupported && health_.fault().empty();
    if (!software) health_.look(fault, device_.reading.celsius, context_.loop.now());
    // Before the first publish(), so that no task starts on a card without its limits.
    co_await tune(stop);
    publish(software ? fault : health_.fault());
    (void)co_await io::sleep_for(context_.loop, context_.options.interval, stop);
  }
  looked_ = true;
  context_.changed.pulse();
  co_await link_.close(io::Deadline::in(context_.loop, kTimeToUndo));
}

}  // namespace steppe::devices
