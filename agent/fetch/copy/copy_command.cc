#include "agent/fetch/copy/copy_command.h"

#include <unistd.h>

#include <cstdio>

#include "agent/fetch/copy/packer.h"
#include "agent/fetch/copy/unpack.h"
#include "drivers/api/task_entry.h"

namespace steppe::copy {
namespace {

void complain(const std::string& text) { std::fprintf(stderr, "In the task: %s\n", text.c_str()); }

Result<> pack_to_output(const std::string& path) {
  STEPPE_TRY(Place source, find_source(path));
  Packer packer(std::move(source), complain);

  const kernel::Fd output(STDOUT_FILENO);
  for (;;) {
    STEPPE_TRY(const std::string piece, packer.next());
    if (piece.empty()) return {};
    STEPPE_TRY_VOID(kernel::write_all(output, "the archive", as_bytes(piece)));
  }
}

Result<> copy_in_task(const std::vector<std::string>& words) {
  if (words.size() != 5) return {Code::kInvalid, "only the agent runs this command"};
  STEPPE_TRY_VOID(drivers::enter_task(words[4]));
  if (words[1] == "out") return pack_to_output(words[2]);

  STEPPE_TRY(const Place destination, find_destination(words[2], words[3]));
  return unpack(STDIN_FILENO, destination);
}

}  // namespace

void run_copy_command(const std::vector<std::string>& words) {
  const Result<> copied = copy_in_task(words);
  if (!copied.ok()) complain(copied.error().message());

  // No exit handler may look for its files in the task's root.
  ::_exit(copied.ok() ? 0 : 1);
}

}  // namespace steppe::copy
