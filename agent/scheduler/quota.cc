#include "agent/scheduler/quota.h"

#include <algorithm>
#include <format>
#include <limits>

#include "agent/model/fit.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {

QuotaAmount QuotaAmount::of(const state::Usage& usage) {
  return {usage.cpu, usage.cores, usage.memory, std::max(usage.memory, usage.memory_max)};
}

QuotaAmount QuotaAmount::of(const schema::AllocatedResources& resources) {
  const model::FlatResources flat = model::alloc_resources(resources);
  QuotaAmount out{flat.cpu_shares, std::ssize(flat.cores), flat.memory_mb,
                  std::max(flat.memory_mb, flat.memory_max_mb)};
  for (const auto& [name, task] : resources.tasks()) {
    if (task.memory().memory_max_mb() < 0) out.memory_max_mb = std::numeric_limits<int32_t>::max();
  }
  return out;
}

void QuotaAmount::add(const QuotaAmount& other, int64_t times) {
  cpu += other.cpu * times;
  cores += other.cores * times;
  memory_mb += other.memory_mb * times;
  memory_max_mb += other.memory_max_mb * times;
}

std::vector<std::string> Quota::exhausted_by(const QuotaAmount& more) const {
  std::vector<std::string> out;
  const auto check = [&](std::string_view dimension, int64_t QuotaAmount::* part) {
    const int64_t needed = used.*part + more.*part;
    if (limit.*part == 0 || more.*part == 0 || needed <= limit.*part) return;
    out.push_back(std::format("{} exhausted ({} needed > {} limit)", dimension, needed, limit.*part));
  };
  check("cpu", &QuotaAmount::cpu);
  check("cores", &QuotaAmount::cores);
  check("memory", &QuotaAmount::memory_mb);
  check("memory_max", &QuotaAmount::memory_max_mb);
  return out;
}

}  // namespace steppe::scheduler
