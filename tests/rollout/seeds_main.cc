// steppe-sim-rollout seeds FIRST LAST STEP | trace SEED | mutants | mutant N | timed MACHINES [AT-ONCE]: what tests/sim/run asks.
#include <cstdio>
#include <string>
#include <vector>

#include "init/base/text.h"
#include "tests/rollout/seed_run.h"
#include "tests/rollout/timed_run.h"

namespace {

using steppe::rollout_sim::Bug;
using steppe::rollout_sim::run_seed;
using steppe::rollout_sim::SeedResult;

constexpr uint64_t kSeedsForABug = 2000;

bool tell(uint64_t seed, const SeedResult& result) {
  if (!result.violation.empty()) std::printf("FAILED %lu: %s\n", seed, result.violation.c_str());
  else
    std::printf("ok %lu %s, %ld done, %ld pauses, %ld leaders\n", seed, result.status.c_str(), result.done,
                result.pauses, result.leaders);
  return result.violation.empty();
}

int find_bug(uint64_t bug) {
  for (uint64_t seed = 1; seed <= kSeedsForABug; ++seed) {
    const SeedResult result = run_seed({.seed = seed, .bug = static_cast<Bug>(bug)});
    if (result.violation.empty()) continue;
    std::printf("ok mutant %lu: found by seed %lu: %s\n", bug, seed, result.violation.c_str());
    return 0;
  }
  std::printf("FAILED mutant %lu: not found by %lu seeds\n", bug, kSeedsForABug);
  return 1;
}

int tell_time(const std::vector<uint64_t>& numbers) {
  const auto result =
      steppe::rollout_sim::run_timed({numbers[0], numbers.size() > 1 ? std::to_string(numbers[1]) : ""});
  const auto minutes = [](steppe::Duration time) { return std::chrono::duration<double>(time).count() / 60; };
  std::printf("%ld machines in %.1f minutes, at most %ld at once; the plan said %.1f\n", result.reached,
              minutes(result.took), result.most_at_once, minutes(result.expected));
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string verb = argc > 1 ? argv[1] : "";
  std::vector<uint64_t> numbers;
  for (int i = 2; i < argc; ++i) numbers.push_back(steppe::parse_uint(argv[i]).value_or(0));
  if (verb == "mutants") return std::printf("%d\n", static_cast<int>(Bug::kCount) - 1) < 0 ? 1 : 0;
  if (verb == "mutant" && numbers.size() == 1) return find_bug(numbers[0]);
  if (verb == "timed" && !numbers.empty() && numbers[0] >= 10) return tell_time(numbers);
  if (verb == "trace" && numbers.size() == 1)
    return tell(numbers[0], run_seed({.seed = numbers[0], .trace = true})) ? 0 : 1;
  if (verb != "seeds" || numbers.size() != 3 || numbers[2] == 0) {
    std::fputs("expected: seeds FIRST LAST STEP, trace SEED, mutants, mutant N, or timed MACHINES [AT-ONCE]\n", stderr);
    return 2;
  }
  bool good = true;
  for (uint64_t seed = numbers[0]; seed <= numbers[1]; seed += numbers[2]) {
    std::printf("begin %lu\n", seed);
    (void)std::fflush(stdout);
    good = tell(seed, run_seed({.seed = seed})) && good;
  }
  return good ? 0 : 1;
}
