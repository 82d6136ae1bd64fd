#pragma once

#include <memory>
#include <optional>

#include "drivers/devices/card_dialect.h"
#include "drivers/devices/card_health.h"
#include "drivers/devices/card_sleep.h"
#include "drivers/devices/nvidia_files.h"
#include "drivers/devices/tuning_trial.h"
#include "drivers/devices/watch_context.h"

namespace steppe::devices {

// Watches and tunes one card through a process of its own, so that a card that hangs delays no other.
class CardWatch {
 public:
  CardWatch(WatchContext& context, PciCard card);

  io::Task<void> run(std::stop_token stop);
  // What the bus shows at the card's address now. Null: nothing.
  void seen_on_bus(const PciCard* card);

  bool looked() const { return looked_; }
  bool ignored() const;
  const drivers::Device& device() const { return device_; }
  const CardFacts& facts() const { return facts_; }
  const std::vector<std::string>& nodes() const { return nodes_; }  // as tasks see them, below /dev
  const NvidiaFiles& nvidia_files() const { return nvidia_; }
  Duration broken_for() const { return health_.broken_for(context_.loop.now()); }

 private:
  // kUnsupported: the node's software cannot use the card. Any other error is a fault of the card.
  io::Task<Result<CardSample>> look(std::stop_token stop);
  // Returns nothing for a card that is left to sleep.
  io::Task<Result<std::optional<Replies>>> sample_if_awake(std::stop_token stop);
  // Wakes the card for that.
  io::Task<Result<CardFacts>> describe(CardDialect& dialect, std::stop_token stop);
  io::Task<void> complete_facts(std::stop_token stop);
  io::Task<Result<>> attach(std::stop_token stop);
  io::Task<Result<>> choose_dialect(std::stop_token stop);
  io::Task<Result<Replies>> ask(Commands commands, std::stop_token stop);
  io::Task<void> tune(std::stop_token stop);
  // kInvalid: the card has refused a setting.
  io::Task<Result<>> apply(GpuSettings settings, std::stop_token stop);
  void take_facts(CardFacts facts);
  void publish(const std::string& fault);

  WatchContext& context_;
  PciCard card_;
  bool on_bus_ = true, looked_ = false, named_ = false;
  bool rebound_ = false;  // its driver or its nodes have changed since attach()
  bool crashed_ = false;  // since the last look
  CardLink link_;
  std::unique_ptr<CardDialect> dialect_;  // null until attach() has succeeded
  NvidiaFiles nvidia_;
  CardFacts facts_;
  std::vector<std::string> nodes_;
  CardHealth health_;
  CardSleep sleep_;
  CardSleep::State sleep_state_ = CardSleep::State::kAwake;  // at the last look
  std::optional<TuningTrial> trial_;
  GpuSettings applied_;
  std::optional<Replies> expected_;  // of read_back(applied_); absent: the settings have to be applied
  std::string tuning_error_;
  drivers::Device device_;
};

}  // namespace steppe::devices
