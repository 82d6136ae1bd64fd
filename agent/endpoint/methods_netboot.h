#pragma once

// Rows of methods.h: machines that start over the network.
// clang-format off
#define STEPPE_NETBOOT_METHODS(X)
// clang-format on
