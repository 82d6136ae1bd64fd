#pragma once

// Rows of methods.h: images and rollouts.
// clang-format off
#define STEPPE_ROLLOUT_METHODS(X)
// clang-format on
