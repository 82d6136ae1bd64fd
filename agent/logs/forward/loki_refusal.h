#pragma once

#include "agent/logs/forward/encoding.h"

namespace steppe::logs {

// Says what a receiver has refused for good.
struct Refusal {
  uint64_t lines = 0;
  std::string reason = {};  // It quotes nothing of the answer, which may hold a task's lines.
};

uint64_t line_count(const std::vector<LineGroup>& groups);

// Reads Loki's answer to the push of `groups`. Loki keeps a push's valid lines, so all of them count as refused only if
// the answer does not tell which were. The phrases are those of Loki's pkg/validation and pkg/ingester. Pure.
Refusal read_loki_refusal(int status, std::string_view body, const std::vector<LineGroup>& groups);

}  // namespace steppe::logs
