// Clusters from seeds, one after the other: tests/sim/run starts one of these for each processor.
#include <cstdio>
#include <cstring>
#include <string_view>

#include "init/base/text.h"
#include "tests/cluster/data_mutants.h"
#include "tests/cluster/data_seed.h"
#include "tests/cluster/fleet_mutants.h"
#include "tests/cluster/fleet_seed.h"
#include "tests/cluster/seed_run.h"
#include "tests/cluster/service_mutants.h"
#include "tests/cluster/steady.h"

namespace steppe::cluster {
namespace {

// How many seeds a planted bug may survive.
constexpr uint64_t kMostForMutant = 400;  // when the command line says nothing else

uint64_t number(const char* text) { return parse_uint(text).value_or(0); }

// A seed is two clusters: one whose users change jobs, and one whose services must stay as they are.
SeedReport run_both(const World::Options& options) {
  if (is_data_mutant(options.mutant)) return run_data_seed(options);
  if (is_fleet_mutant(options.mutant)) return run_fleet_seed(options);
  if (is_service_mutant(options.mutant)) return run_steady_seed(options);

  SeedReport changing = run_seed(options);
  if (!changing.violation.empty() || options.mutant != Mutant::kNone) return changing;

  const SeedReport steady = run_steady_seed(options);
  return steady.violation.empty() ? changing : steady;
}

using Run = std::function<SeedReport(const World::Options&)>;

// "FAILED SEED: why", and what led to it; or "ok SEED".
int run_seeds(const Run& run, uint64_t from, uint64_t to, uint64_t step) {
  int failed = 0;
  for (uint64_t seed = from; seed <= to; seed += step) {
    std::printf("begin %lu\n", seed);
    std::fflush(stdout);
    const SeedReport report = run({.seed = seed});
    if (report.violation.empty()) {
      std::printf("ok %lu: %lu answers, %lu uncertain, %lu faults, %lu tasks, %lu s, trace %016lx\n", seed,
                  report.answered, report.uncertain, report.faults, report.tasks, report.seconds, report.trace);
    } else {
      ++failed;
      std::printf("FAILED %lu: %s\n%s", seed, report.violation.c_str(), report.story.c_str());
    }
    std::fflush(stdout);
  }
  return failed == 0 ? 0 : 1;
}

int find_mutant(uint64_t number, uint64_t most) {
  const auto mutant = static_cast<Mutant>(number);
  const std::string_view name = mutant_name(mutant);
  for (uint64_t seed = 1; seed <= most; ++seed) {
    const SeedReport report = run_both({.seed = seed, .mutant = mutant});
    if (report.violation.empty()) continue;
    const std::string why = report.violation.substr(0, report.violation.find('\n'));
    std::printf("ok mutant %lu \"%.*s\": found by seed %lu: %s\n", number, static_cast<int>(name.size()), name.data(),
                seed, why.c_str());
    return 0;
  }
  std::printf("FAILED mutant %lu \"%.*s\": survives %lu seeds\n", number, static_cast<int>(name.size()), name.data(),
              most);
  return 1;
}

int main_of(int count, char** words) {
  std::string_view what = count > 1 ? words[1] : "";
  Run run = run_both;
  if (what.starts_with("data-")) {
    what.remove_prefix(5);
    run = run_data_seed;
  } else if (what.starts_with("fleet-")) {
    what.remove_prefix(6);
    const bool has_size = count > 3 && std::string_view(words[count - 2]) == "--devices";
    const size_t devices = has_size ? number(words[count - 1]) : 100;
    if (has_size) count -= 2;
    if (devices < 10 || devices > 250) what = "";
    run = [devices](const World::Options& options) { return run_fleet_seed(options, devices); };
  }

  if (what == "seeds" && count == 5) return run_seeds(run, number(words[2]), number(words[3]), number(words[4]));
  if (what == "mutant" && count >= 3)
    return find_mutant(number(words[2]), count > 3 ? number(words[3]) : kMostForMutant);
  if (what == "mutants") {
    std::printf("%u\n", static_cast<unsigned>(Mutant::kCount) - 1);
    return 0;
  }
  if (what == "trace" && count >= 3) {
    const auto mutant = static_cast<Mutant>(count > 3 ? number(words[3]) : 0);
    const SeedReport report = run({.seed = number(words[2]), .mutant = mutant, .trace = true});
    std::printf("trace %016lx\n%s%s", report.trace, report.violation.c_str(), report.violation.empty() ? "" : "\n");
    return report.violation.empty() ? 0 : 1;
  }
  std::fputs(
      "steppe-sim [KIND-]seeds FROM TO STEP | [KIND-]trace SEED [MUTANT] | mutants | mutant NUMBER [SEEDS]\n"
      "KIND is data or fleet. The latter may end with --devices N, from 10 to 250\n",
      stderr);
  return 2;
}

}  // namespace
}  // namespace steppe::cluster

int main(int count, char** words) { return steppe::cluster::main_of(count, words); }
