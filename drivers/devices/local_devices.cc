#include "drivers/devices/local_devices.h"

#include <algorithm>
#include <format>

#include "drivers/devices/card_watch.h"
#include "drivers/devices/device_grant.h"
#include "drivers/devices/peripherals.h"
#include "drivers/devices/reboot_budget.h"
#include "drivers/devices/sysfs.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

constexpr Duration kBusLookWithoutCards = std::chrono::minutes(1);
constexpr size_t kMostClusterProfiles = 256;

class LocalDevices final : public drivers::DeviceHost {
 public:
  LocalDevices(io::Loop& loop, const log::Logger& logger, drivers::DeviceOptions options, NodeFacts node)
      : context_{.loop = loop,
                 .logger = logger.with({{"part", "devices"}}),
                 .options = std::move(options),
                 .state_dir = std::move(node.state_dir),
                 .node_name = std::move(node.name)},
        peripherals_(context_),
        huge_pages_(std::move(node.huge_pages)) {
    context_.boot_id = attribute_at(context_.options.host_root + "/proc/sys/kernel/random/boot_id");
    read_record();
    if (!context_.options.cluster_profiles) store_cluster_profiles({});
    merge_profiles();
    for (const std::string& problem : huge_pages_.problems) context_.tell({.message = problem});
    // A node without devices is settled from the start, and registers without waiting.
    update_cards(find_cards(context_.options.host_root));
    for (const auto& [address, id] : context_.record.below("card/")) {
      if (cards_.contains(address)) continue;
      context_.tell({id, std::format("GPU {} is missing: it was there when the agent ran last", address)});
      context_.record.set("card/" + address, "");
    }
  }

  io::Task<void> run(std::stop_token stop) override {
    io::Scope watches(context_.loop);
    watches.spawn(peripherals_.run(watches.token()));
    while (true) {
      for (CardWatch* card : std::exchange(unwatched_, {})) watches.spawn(card->run(watches.token()));
      const Duration pause = cards_.empty() ? kBusLookWithoutCards : context_.options.interval;
      if (!(co_await io::sleep_for(context_.loop, pause, stop)).ok()) break;
      auto find = [this] { return find_cards(context_.options.host_root); };
      update_cards(co_await io::run_blocking(context_.loop, find));
      co_await reboot_if_due(stop);
    }
    watches.request_stop();
    co_await watches.join();
  }

  std::vector<drivers::Device> devices() const override {
    std::vector<drivers::Device> out;
    for (Offer& offer : offers()) out.push_back(std::move(offer.device));
    return out;
  }

  bool settled() const override {
    return (peripherals_.looked() || context_.options.peripherals.empty()) &&
           std::ranges::all_of(cards_, [](const auto& entry) { return entry.second->looked(); });
  }

  io::Event& changed() override { return context_.changed; }
  std::vector<drivers::DeviceNews> take_news() override { return std::exchange(context_.news, {}); }
  std::map<std::string, std::string> attributes() const override { return huge_pages_.attributes; }
  bool wants_cluster_profiles() const override { return context_.options.cluster_profiles; }

  // A line with a mistake leaves the profile of that name as it was.
  void set_cluster_profiles(std::map<std::string, std::string> lines) override {
    std::map<std::string, std::string> taken;
    for (const auto& [name, line] : lines) {
      Result<drivers::GpuProfile> profile = drivers::GpuProfile::from_line(name, line);
      if (taken.size() >= kMostClusterProfiles)
        profile = Error(Code::kExhausted, std::format("a node takes at most {}", kMostClusterProfiles));
      const auto before = offered_.find(name);
      if (!profile.ok() && (before == offered_.end() || before->second != line))
        context_.tell({.message = "A GPU profile of the cluster is refused: " +
                                  to_utf8(profile.error().message().substr(0, 400))});
      // The comma keeps a profile without settings in the record, which holds no empty values.
      taken[name] = profile.ok() ? line + "," : context_.record.get("profile/" + name);
    }
    offered_ = std::move(lines);
    store_cluster_profiles(taken);
    merge_profiles();
  }

  std::map<std::string, std::string> variables(const std::vector<std::string>& ids,
                                               drivers::Isolation isolation) const override {
    return device_variables(offers(), ids, isolation);
  }

  Result<> grant(const drivers::DeviceRequest& request, drivers::TaskConfig& task) const override {
    return grant_devices(context_.options, offers(), request, task);
  }

 private:
  void read_record() {
    const std::string path = std::format("{}/{}", context_.state_dir, DeviceRecord::kFileName);
    if (!exists(path)) return;
    const Result<std::string> text = kernel::read_host_file(path, Bytes::mib(4));
    Result<DeviceRecord> record = text.ok() ? DeviceRecord::parse(*text) : Result<DeviceRecord>(text.error());
    if (record.ok()) context_.saved = context_.record = *std::move(record);
    else context_.logger.warn("every GPU profile starts a new trial", {{"file", path}, {"error", record.error()}});
  }

  void store_cluster_profiles(const std::map<std::string, std::string>& lines) {
    for (const auto& [name, line] : context_.record.below("profile/")) context_.record.set("profile/" + name, "");
    for (const auto& [name, line] : lines) context_.record.set("profile/" + name, line);
  }

  void merge_profiles() {
    context_.profiles = context_.options.profiles;
    for (const auto& [name, line] : context_.record.below("profile/")) {
      Result<drivers::GpuProfile> profile = drivers::GpuProfile::from_line(name, line);
      if (profile.ok()) context_.profiles.push_back(*std::move(profile));
    }
  }

  // A card that has left the bus stays in the list, as unhealthy.
  void update_cards(const std::vector<PciCard>& found) {
    for (const PciCard& card : found) {
      if (cards_.contains(card.address)) continue;
      unwatched_.push_back((cards_[card.address] = std::make_unique<CardWatch>(context_, card)).get());
    }
    for (auto& [address, watch] : cards_) {
      const auto card = std::ranges::find(found, address, &PciCard::address);
      watch->seen_on_bus(card == found.end() ? nullptr : &*card);
    }
  }

  std::vector<Offer> offers() const {
    std::vector<Offer> out;
    for (const auto& [address, card] : cards_) {
      if (card->ignored()) continue;
      const bool nvidia = card->device().vendor == "nvidia";
      out.push_back({card->device(), card->nodes(), nvidia ? &card->nvidia_files() : nullptr, card->facts().rocm_id});
    }
    for (const auto& [id, known] : peripherals_.known()) out.push_back({known.device, {known.node}});
    return out;
  }

  io::Task<void> reboot_if_due(std::stop_token stop) {
    if (!context_.options.reboot) co_return;
    const drivers::RebootPolicy& policy = *context_.options.reboot;
    const auto broken =
        std::ranges::find_if(cards_, [&](const auto& entry) { return entry.second->broken_for() >= policy.after; });
    if (broken == cards_.end()) out_of_reboots_ = false;
    if (broken == cards_.end() || (last_reboot_ && context_.loop.now() - *last_reboot_ < policy.after)) co_return;
    const std::string why = std::format("GPU {} has been faulty for {}", broken->first, format_duration(policy.after));
    const std::optional<std::string> reboots =
        spend_reboot(policy, context_.record.get("reboots"), context_.loop.wall());
    if (!reboots) {
      if (!std::exchange(out_of_reboots_, true))
        context_.tell({.message = std::format("{}. Not rebooting: the limit is {} in {}", why, policy.limit,
                                              format_duration(policy.per))});
      co_return;
    }
    last_reboot_ = context_.loop.now();
    context_.record.set("reboots", *reboots);
    // A reboot that is not on record could repeat without end.
    Result<> done = co_await context_.save();
    if (done.ok()) {
      context_.tell({.message = why + ". Rebooting the machine"});
      (void)co_await io::sleep_for(context_.loop, std::chrono::seconds(1), stop);  // for the event to reach the servers
      done = co_await context_.run_program(policy.command, stop);
    }
    if (!done.ok() && !stop.stop_requested())
      context_.tell({.message = "The reboot has failed: " + done.error().message()});
  }

  WatchContext context_;
  PeripheralWatch peripherals_;
  HugePages huge_pages_;
  std::map<std::string, std::unique_ptr<CardWatch>> cards_;  // by address
  std::vector<CardWatch*> unwatched_;
  std::map<std::string, std::string> offered_;  // the cluster's profiles as they came
  std::optional<MonoTime> last_reboot_;
  bool out_of_reboots_ = false;
};

}  // namespace

std::unique_ptr<drivers::DeviceHost> open_local_devices(io::Loop& loop, const log::Logger& logger,
                                                        drivers::DeviceOptions options, NodeFacts node) {
  return std::make_unique<LocalDevices>(loop, logger, std::move(options), std::move(node));
}

}  // namespace steppe::devices
