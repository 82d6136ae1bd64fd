#pragma once

namespace steppe::executor {

// PID 1 of a container with `init = true`: runs the command, passes signals on to it, reaps orphans, and returns its exit
// code, or 128 plus the signal that ended it.
int run_container_init(char** command, char** environment);

// `PROGRAM --pause` keeps a container alive until it is killed, for commands that enter it.
[[noreturn]] void pause_container();

}  // namespace steppe::executor
