// Preloaded, it shifts one program's wall clock by the seconds that the symbolic link SHIFT_LINK names.
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SHIFT_LINK
#define SHIFT_LINK "/run/clock-shift"
#endif

int shifted_clock_gettime(clockid_t clock, struct timespec* now) __asm__("clock_gettime");

int shifted_clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  char shift[32] = {0};
  if (result == 0 && clock == CLOCK_REALTIME && readlink(SHIFT_LINK, shift, sizeof shift - 1) > 0)
    now->tv_sec += strtol(shift, NULL, 10);
  return result;
}
