#include "init/io/thread_start.h"

#include <gtest/gtest.h>

#include "init/io/epoll_loop.h"

namespace steppe::io {
namespace {

// Returns the size before.
size_t set_default_stack(size_t bytes) {
  pthread_attr_t attributes;
  size_t before = 0;
  pthread_getattr_default_np(&attributes);
  pthread_attr_getstacksize(&attributes, &before);
  pthread_attr_setstacksize(&attributes, bytes);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
  return before;
}

TEST(ThreadStart, WorkWaitsWhileThreadsAreRefused) {
  const std::unique_ptr<EpollLoop> loop = EpollLoop::create(1).value();
  int finished = 0;
  const auto done = [&] {
    if (++finished == 2) loop->stop();
  };

  loop->post([&] {
    const size_t usual = set_default_stack(size_t{1} << 60);
    EXPECT_FALSE(start_thread([] {}).ok());
    loop->run_on_pool([] {}, done);
    loop->run_on_spare_thread([] {}, done);
    set_default_stack(usual);
  });
  loop->run();
  EXPECT_EQ(finished, 2);
}

}  // namespace
}  // namespace steppe::io
