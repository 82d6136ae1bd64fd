#pragma once

#include <pthread.h>

#include <memory>

#include "init/base/result.h"
#include "init/io/loop.h"

namespace steppe::io {

// Starts a thread that the caller joins or detaches. A refusal, as at the limit of processes, is an error here, while
// with std::thread it ends the program.
inline Result<pthread_t> start_thread(Work work) {
  const auto run = [](void* argument) -> void* {
    const std::unique_ptr<Work> owned(static_cast<Work*>(argument));
    (*owned)();
    return nullptr;
  };

  pthread_t thread{};
  auto* handed = new Work(std::move(work));
  const int error = ::pthread_create(&thread, nullptr, run, handed);
  if (error == 0) return thread;

  delete handed;
  return Error::from_errno(error, "start a thread");
}

}  // namespace steppe::io
