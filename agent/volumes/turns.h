#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "init/io/wait.h"

namespace steppe::volumes {

// Lets one coroutine at a time work on what a key names. Loop thread only. Outlives its waiters and holders.
class Turns {
 public:
  explicit Turns(io::Loop& loop) : freed_(loop) {}

  struct GiveBack {
    std::string key;
    void operator()(Turns* turns) const {
      turns->taken_.erase(key);
      turns->freed_.pulse();
    }
  };
  using Turn = std::unique_ptr<Turns, GiveBack>;

  io::Task<Result<Turn>> take(std::string key, io::Deadline deadline) {
    while (!taken_.insert(key).second) STEPPE_CO_TRY_VOID(co_await freed_.wait(deadline));
    co_return Turn(this, GiveBack{std::move(key)});
  }

 private:
  std::set<std::string> taken_;
  io::Event freed_;
};

}  // namespace steppe::volumes
