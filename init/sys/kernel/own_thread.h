#pragma once

#include <pthread.h>

#include <optional>
#include <type_traits>

#include "init/base/result.h"

namespace steppe::kernel {

// Runs `work` on a new thread and returns its Result. The namespaces and the root that it changes end with that thread.
// If the kernel refuses a thread, that is the error.
template <class Work>
std::invoke_result_t<Work&> on_own_thread(Work work) {
  std::optional<std::invoke_result_t<Work&>> result;
  auto call = [&] { result.emplace(work()); };
  using Call = decltype(call);
  const auto run = [](void* argument) -> void* {
    (*static_cast<Call*>(argument))();
    return nullptr;
  };

  pthread_t thread{};
  const int error = ::pthread_create(&thread, nullptr, run, &call);
  if (error != 0) return Error::from_errno(error, "start a thread");
  ::pthread_join(thread, nullptr);
  return *std::move(result);
}

}  // namespace steppe::kernel
