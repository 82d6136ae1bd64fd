#include "agent/volumes/restic/keys.h"

#include <format>

#include "agent/lib/document/document.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::restic {

bool is_wrong_password(const Error& error) { return error.message().contains("wrong password"); }

// The password goes through a pipe, so that it is in no file and no argument.
Result<Run> run_to_add_key(const Secret& password) {
  STEPPE_TRY(kernel::Pipe pipe, kernel::make_pipe());
  STEPPE_TRY_VOID(kernel::write_all(pipe.write, "the new password", as_bytes(password.reveal())));

  Run run{.arguments = {"key", "add", "--quiet", "--new-password-file=/proc/self/fd/0"}};
  run.input = std::move(pipe.read);
  return run;
}

Result<std::string> parse_current_key(std::string_view json) {
  constexpr size_t kShortIdDigits = 8;
  STEPPE_TRY(const auto list, document::Document::parse(std::format(R"({{"list":{}}})", json)).wrap("restic's keys"));
  for (const document::Document* one : list.all("list")) {
    if (one->first("current") == "true" && one->first("id").size() >= kShortIdDigits)
      return std::string(one->first("id"));
  }
  return {Code::kCorrupt, "restic has not said which key it uses"};
}

}  // namespace steppe::restic
