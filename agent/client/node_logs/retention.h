#pragma once

#include "agent/logs/kept_logs.h"
#include "agent/logs/settings/settings.h"
#include "init/base/log.h"
#include "init/io/wait.h"

namespace steppe::client {

// Keeps the logs of removed allocations within their size and age. They give way when the disk fills. Loop thread only.
class LogRetention {
 public:
  LogRetention(io::Loop& loop, log::Logger logger, const logs::Settings& settings, std::string alloc_dir)
      : loop_(loop), logger_(std::move(logger)), settings_(settings), alloc_dir_(std::move(alloc_dir)) {}

  io::Task<void> run(std::stop_token stop);
  // `tasks` are those of one allocation.
  io::Task<void> keep(std::vector<logs::Source> tasks);

  const logs::KeptRecords& records() const { return records_; }

 private:
  io::Task<void> trim();

  io::Loop& loop_;
  log::Logger logger_;
  const logs::Settings& settings_;
  const std::string alloc_dir_;

  logs::KeptRecords records_;
  io::Permits turn_{loop_, 1};
  io::Event kept_{loop_};  // pulsed
};

}  // namespace steppe::client
