// Writes the delta between two files, and the file that applying it gives.
#include <cstdio>
#include <filesystem>

#include "init/upgrade/delta/delta.h"

int main(int argc, char** argv) {
  using namespace steppe;
  if (argc != 5) {
    std::fputs("usage: bench-delta BASE TARGET DELTA REBUILT\n", stderr);
    return 2;
  }

  std::error_code ignored;  // make() reports a missing file.
  const Bytes size{std::filesystem::file_size(argv[2], ignored)};
  Result<> done = delta::make({.base = argv[1], .target = argv[2], .delta = argv[3]}, Bytes{2 * size.count});
  if (done.ok()) done = delta::apply({.base = argv[1], .target = argv[4], .delta = argv[3]}, size);

  if (!done.ok()) std::fprintf(stderr, "bench-delta: %s\n", done.error().message().c_str());
  return done.ok() ? 0 : 1;
}
