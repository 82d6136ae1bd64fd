#include "init/machine/console/rescue.h"

#include <format>

#include "init/base/text.h"

namespace steppe::console {
namespace {

// An abandoned question must not wait for the next person.
constexpr Duration kTimeToAnswer = std::chrono::minutes(3);

constexpr const char* kRescueIsOff =
    "rescue commands are off on this machine: add console { rescue = true } to its configuration";
constexpr const char* kResetConsequences =
    "A reset erases this machine's applied configuration, its membership and all volumes on its data partition. "
    "On a cluster's only server, it erases the cluster.";
constexpr const char* kRepairConsequences =
    "The machine reboots and makes a full repair of its state and data partitions. Files that are damaged may be lost.";

}  // namespace

io::Task<Result<std::string>> Rescue::ask_person(std::string question, Input input) {
  const io::Deadline deadline = io::Deadline::in(clock_, kTimeToAnswer, stop_);
  Result<std::string> line = co_await terminal_.read_line(std::move(question), input, deadline);
  if (!line.ok()) co_return Error(Code::kTimeout, "there was no answer, so nothing was changed");
  if (needs_setting_ && !machine_.allows_rescue()) co_return Error(Code::kDenied, kRescueIsOff);
  co_return line;
}

io::Task<Result<>> Rescue::authorise() {
  if (!machine_.allows_rescue()) co_return Error(Code::kDenied, kRescueIsOff);
  if (!machine_.is_encrypted()) co_return Result<>();

  STEPPE_CO_TRY(
      std::string key,
      co_await ask_person("Type the 48 digits of the disk's recovery key. They are not shown.", Input::kSecret));
  co_return co_await machine_.check_recovery_key(Secret(std::move(key)));
}

io::Task<Result<>> Rescue::confirm(std::string consequences) {
  const std::string name = machine_.name();
  const std::string question = std::format("{}\nTo go on, type this machine's name, {}.", consequences, name);

  STEPPE_CO_TRY(const std::string answer, co_await ask_person(question, Input::kAnswer));
  if (trim(answer) != name) co_return Error(Code::kCancelled, "that is not the name, so nothing was changed");
  co_return Result<>();
}

io::Task<Result<std::string>> Rescue::token() {
  STEPPE_CO_TRY_VOID(co_await authorise());
  STEPPE_CO_TRY(const std::string secret, co_await machine_.ask("token"));
  co_return std::format(
      "New administrator's token: {}\nSign in to the web UI with it. Earlier tokens stay valid until you delete them.",
      secret);
}

io::Task<Result<std::string>> Rescue::recover() {
  STEPPE_CO_TRY_VOID(co_await authorise());
  STEPPE_CO_TRY(std::string plan, co_await machine_.ask("recovery-plan"));
  STEPPE_CO_TRY_VOID(co_await confirm(std::move(plan)));
  co_return co_await machine_.ask("recover");
}

io::Task<Result<std::string>> Rescue::repair() {
  needs_setting_ = !machine_.has_damaged_partition();
  if (needs_setting_) STEPPE_CO_TRY_VOID(co_await authorise());
  STEPPE_CO_TRY_VOID(co_await confirm(kRepairConsequences));
  STEPPE_CO_TRY_VOID(co_await machine_.repair());
  co_return "The machine reboots, repairs its partitions, and shows here what was lost.";
}

io::Task<Result<std::string>> Rescue::reset() {
  STEPPE_CO_TRY_VOID(co_await authorise());
  STEPPE_CO_TRY_VOID(co_await confirm(kResetConsequences));
  STEPPE_CO_TRY_VOID(co_await machine_.reset());
  co_return "The machine reboots, and erases its state and data.";
}

}  // namespace steppe::console
