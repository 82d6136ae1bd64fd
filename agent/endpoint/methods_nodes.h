#pragma once

// Rows of methods.h: a node's identity, and what it hands on when it leaves.
// clang-format off
#define STEPPE_NODES_METHODS(X)
// clang-format on
