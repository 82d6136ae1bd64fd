// `var lock`: a command that runs only while this process holds a variable's lock.
#include <csignal>
#include <format>

#include "agent/cli/core/advice.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/tenancy/commands.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/io/scope.h"
#include "init/sys/kernel/descendants.h"

namespace steppe::cli {

namespace {

constexpr Duration kLockLook = std::chrono::milliseconds(100);
constexpr Duration kLockRetry = std::chrono::seconds(1);

volatile std::sig_atomic_t signal_for_lock_holder = 0;

struct LockTerms {
  std::string path;  // of the API
  std::string id;    // ours: a try whose answer was lost is repeated as the same holder
  Duration ttl{}, delay{}, backoff{};
  int64_t max_retry = 0;
};

Result<LockTerms> lock_terms(Context& context, const Flags& flags) {
  LockTerms terms{.path = "/v1/var", .id = Uuid::random(context.rng()).text()};
  for (const std::string_view part : split(flags.words()[0], '/')) {
    if (!part.empty()) terms.path += "/" + http::percent_encode(part);
  }
  STEPPE_TRY(terms.ttl, parse_duration(flags.text("ttl", "15s")).wrap("Invalid TTL"));
  STEPPE_TRY(terms.delay, parse_duration(flags.text("delay", "15s")).wrap("Invalid Lock Delay"));
  STEPPE_TRY(terms.backoff, parse_duration(flags.text("backoff", "1s")).wrap("Invalid backoff"));
  STEPPE_TRY(terms.max_retry, flags.count("max-retry", 5));
  if (terms.ttl <= Duration::zero()) return Error(Code::kInvalid, "TTL must be between 10 seconds and 24 hours");
  return terms;
}

io::Task<Result<http::Response>> ask_lock(Context& context, const LockTerms& terms, const char* operation) {
  http::Query query;
  query.add(operation, "");
  return context.exchange("PUT", terms.path, std::move(query),
                          std::format(R"({{"Lock":{{"ID":"{}","TTL":"{}","LockDelay":"{}"}}}})", terms.id,
                                      format_duration(terms.ttl), format_duration(terms.delay)));
}

// When it was asked for; nothing when somebody else holds it and we are not to wait.
io::Task<Result<std::optional<MonoTime>>> acquire_lock(Context& context, const LockTerms& terms, bool wait) {
  for (int64_t failures = 0;;) {
    const MonoTime asked = context.loop().now();
    const Result<http::Response> answer = co_await ask_lock(context, terms, "lock-acquire");
    const int status = answer.ok() ? answer->status : 500;
    if (status == 200) co_return std::optional(asked);
    if (status == 409 && !wait) co_return std::optional<MonoTime>();
    failures = status == 409 ? 0 : failures + 1;
    if (status != 409 && (status < 500 || failures > terms.max_retry))
      co_return answer.ok() ? refusal(*answer) : answer.error();
    (void)co_await io::sleep_for(context.loop(), std::max(terms.backoff, kLockLook), {});
  }
}

// Moves `until` on as long as the servers agree. It runs beside the command's watcher: a request may hang.
io::Task<void> keep_lock(Context& context, const LockTerms& terms, MonoTime* until, std::stop_token stop) {
  Duration pause = terms.ttl / 3;
  while (true) {
    const Result<> slept = co_await io::sleep_for(context.loop(), pause, stop);
    if (!slept.ok()) co_return;
    const MonoTime asked = context.loop().now();
    const Result<http::Response> answer = co_await ask_lock(context, terms, "lock-renew");
    const int status = answer.ok() ? answer->status : 500;
    if (status == 200) *until = asked + terms.ttl;
    else if (status < 500 && status != 429) *until = asked;
    pause = status == 200 ? terms.ttl / 3 : kLockRetry;
  }
}

io::SpawnOptions command_under_lock(const Context& context, const Flags& flags) {
  const std::vector<std::string> words(flags.words().begin() + 1, flags.words().end());
  io::SpawnOptions options{.program = "/bin/sh", .descriptors = {{0, 0}, {1, 1}, {2, 2}}};
  if (flags.given("shell") && !flags.on("shell")) {
    options.arguments = {"-c", "exec \"$@\"", "sh"};
    options.arguments.insert(options.arguments.end(), words.begin(), words.end());
  } else {
    const auto shell = context.environment().find("SHELL");
    if (shell != context.environment().end() && shell->second.starts_with('/')) options.program = shell->second;
    options.arguments = {"-c", join(words, " ")};
  }
  for (const auto& [name, value] : context.environment())
    options.environment.push_back(std::format("{}={}", name, value));
  return options;
}

// What a stopped command leaves behind would work on beside the lock's next holder.
io::Task<void> end_descendants(Context& context, const kernel::Descendants& descendants, const MonoTime* until) {
  for (int number = SIGTERM; descendants.signal(context.loop().now() >= *until ? SIGKILL : number) != 0; number = 0) {
    (void)co_await io::sleep_for(context.loop(), kLockLook, {});
    descendants.reap(0);
    if (signal_for_lock_holder != 0) (void)descendants.signal(SIGKILL);  // a second signal: no more patience
  }
}

// The command is killed when the lock's TTL is over: its delay has to pass before anybody else gets it.
io::Task<Result<>> watch_locked(Context& context, io::Child& child, const kernel::Descendants& descendants,
                                const MonoTime* until) {
  bool lost = false, interrupted = false;
  while (true) {
    descendants.reap(child.pid());
    const Result<io::ExitStatus> ended = co_await child.wait(io::Deadline::in(context.loop(), kLockLook));
    if (!ended.ok() && ended.error().code() != Code::kTimeout) co_return ended.error();
    if (ended.ok() && (lost || interrupted)) co_await end_descendants(context, descendants, until);
    if (ended.ok() && lost) co_return Error(Code::kUnavailable, "the lock was lost, and the command killed");
    if (ended.ok() && ended->ok()) co_return Result<>();
    if (ended.ok()) {
      co_return Error(Code::kInvalid, ended->signal != 0 ? std::format("signal {}", ended->signal)
                                                         : std::format("exit status {}", ended->code));
    }
    if (const int number = signal_for_lock_holder; number != 0) {
      signal_for_lock_holder = 0;
      interrupted = true;
      (void)child.signal(number);
    }
    lost = lost || context.loop().now() >= *until;
    if (lost) (void)child.signal(SIGKILL);
  }
}

}  // namespace

io::Task<int> var_lock(Context& context, const Flags& flags) {
  if (flags.words().size() < 2)
    co_return misused(context, std::format("Not enough arguments (expected >2, got {})", flags.words().size()));
  if (flags.words()[0].starts_with('@') || flags.words()[1].starts_with('@'))
    co_return usage(context, "A lock is named by its path: write the items by `var put` before.");
  const Result<LockTerms> terms = lock_terms(context, flags);
  if (!terms.ok()) co_return usage(context, terms.error().message());
  co_await warn_of_missing_space(context, context.options().space);
  if (flags.on("verbose")) context.ui().warn("Attempting to acquire lock");
  const Result<std::optional<MonoTime>> taken = co_await acquire_lock(context, *terms, !flags.on("early-return"));
  if (!taken.ok()) co_return fail(context, "acquiring the lock", taken.error());
  if (!*taken) co_return 0;
  for (const int number : {SIGINT, SIGTERM}) (void)std::signal(number, [](int got) { signal_for_lock_holder = got; });
  MonoTime until = **taken + terms->ttl;
  io::Scope scope(context.loop());
  scope.spawn(keep_lock(context, *terms, &until, scope.token()));
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  const kernel::Descendants descendants;
  const Result<std::unique_ptr<io::Child>> child = processes->spawn(command_under_lock(context, flags));
  Result<> done = child.ok() ? Result<>() : Result<>(child.error());
  if (done.ok()) done = co_await watch_locked(context, **child, descendants, &until);
  for (const int number : {SIGINT, SIGTERM}) (void)std::signal(number, SIG_DFL);
  scope.request_stop();
  co_await scope.join();
  if (flags.on("verbose")) context.ui().warn("Releasing the lock");
  const Result<http::Response> released = co_await ask_lock(context, *terms, "lock-release");
  if (!done.ok()) co_return usage(context, "Lock error: " + done.error().message());
  if (!released.ok()) co_return fail(context, "releasing the lock", released.error());
  co_return released->status == 200 ? 0 : fail(context, "releasing the lock", refusal(*released));
}

}  // namespace steppe::cli
