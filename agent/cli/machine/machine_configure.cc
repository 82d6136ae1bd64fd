#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <format>
#include <span>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/terminal.h"
#include "agent/cli/machine/commands.h"
#include "agent/config/load.h"
#include "agent/tls/tls_stream.h"
#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/io/resolve.h"
#include "init/machine/machine_config.h"
#include "init/machine/sources.h"

namespace steppe::cli {
namespace {

constexpr uint64_t kMaintenancePort = 4646;

// "10.0.2.15", "[fd00::7]:4646" or "https://rig-7:4646/", as the console shows it or as somebody types it.
Result<http::Target> read_target(std::string_view address) {
  if (address.starts_with("https://")) address.remove_prefix(8);
  address = address.substr(0, address.find('/'));
  const Result<io::HostAddress> place = io::HostAddress::parse(address, kMaintenancePort);
  if (!place.ok()) {
    return Error(Code::kInvalid,
                 std::format("\"{}\" is no address: expected one as the machine's console shows it", address));
  }
  http::Target out{.addresses = {}, .host = place->text()};
  STEPPE_TRY(out.addresses, io::resolve(place->host, place->port));
  return out;
}

// What the machine would refuse is not sent.
Result<std::string> read_document(const std::string& path) {
  STEPPE_TRY(std::string text, read_source_file(path, Bytes{machine::kMaxConfigBytes}));
  STEPPE_TRY(const machine::MachineConfig config, machine::validate_machine_config(path, text, config::check_text));
  if (machine::opens_api(config)) return text;
  return Error(Code::kInvalid, std::format("{} has no agent block, and without one {}", path, machine::kUnreached));
}

io::Task<Result<std::string>> ask_line(Context& context, std::string question) {
  static constexpr size_t kLongestAnswer = 64;
  context.ui().text(question);
  std::string answer;
  while (!answer.ends_with('\n') && answer.size() < kLongestAnswer) {
    std::byte one{};
    STEPPE_CO_TRY(const size_t count, co_await read_input(context.loop(), STDIN_FILENO, std::span(&one, 1), {}));
    if (count == 0) break;
    answer.push_back(static_cast<char>(one));
  }
  if (trim(answer).empty()) co_return Error(Code::kUnavailable, "nobody answers on standard input");
  co_return std::string(trim(answer));
}

// The machine's key as it shows it to whoever connects.
io::Task<Result<std::string>> look_at_pin(Context& context, std::vector<io::Address> addresses) {
  const io::Deadline deadline = io::Deadline::in(context.loop(), std::chrono::seconds(20));
  Error last(Code::kNotFound, "it has no address");
  for (const io::Address& address : addresses) {
    Result<std::unique_ptr<io::Stream>> plain = co_await context.network().connect(address, deadline);
    if (!plain.ok()) {
      last = std::move(plain).error();
      continue;
    }
    std::string pin;
    const auto take = [&pin](const std::string& shown) {
      pin = shown;
      return Result<>();
    };
    STEPPE_CO_TRY_VOID(co_await tls::start_pinned_tls(*std::move(plain), take, deadline));
    co_return pin;
  }
  co_return last;
}

struct Told {
  std::string pin, code, document;
};

io::Task<Result<http::Response>> tell(Context& context, http::Target target, Told told) {
  const auto take = [pin = told.pin](const std::string& shown) {
    return shown == pin ? Result<>()
                        : Result<>(Code::kDenied,
                                   std::format("this is another machine, or somebody between: its key is {}, not {}",
                                               shown, pin));
  };
  target.secure = [take](std::unique_ptr<io::Stream> stream, io::Deadline deadline) {
    return tls::start_pinned_tls(std::move(stream), take, std::move(deadline));
  };
  http::Client client(context.loop(), context.network(), context.rng(), std::move(target));
  http::Request request;
  request.method = "PUT";
  request.path = "/v1/machine/config";
  request.body = std::move(told.document);
  request.headers.emplace_back("Authorization", "Bearer " + told.code);
  const io::Deadline deadline = io::Deadline::in(context.loop(), std::chrono::minutes(1));
  co_return co_await client.call(std::move(request), deadline);
}

// The key is compared by whoever reads the console: a code that went to a stranger would be his.
io::Task<Result<Told>> ask_for_rest(Context& context, const Flags& flags, const http::Target& target) {
  Told told{.pin = flags.text("pin"), .code = flags.text("code"), .document = {}};
  if (told.pin.empty()) {
    STEPPE_CO_TRY(told.pin, co_await look_at_pin(context, target.addresses));
    Result<bool> same = co_await confirm(
        context, std::format("The machine's key is {}: does its console show the same one?", told.pin));
    if (!same.ok())
      co_return Error(Code::kUnavailable,
                      std::format("{}: write -pin and -code, as the console shows them", same.error().message()));
    if (!*same) co_return Error(Code::kDenied, "this is another machine, or somebody between: nothing was sent");
  }
  if (told.code.empty()) {
    STEPPE_CO_TRY(told.code, co_await ask_line(context, "Code on its console: "));
  }
  co_return told;
}

}  // namespace

io::Task<int> machine_configure(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return usage(context, "This command takes two arguments: <address> <path>");
  Result<std::string> document = read_document(flags.words()[1]);
  if (!document.ok()) co_return fail(context, "reading configuration", document.error());
  Result<http::Target> target = read_target(flags.words()[0]);
  if (!target.ok()) co_return fail(context, "finding the machine", target.error());
  Result<Told> told = co_await ask_for_rest(context, flags, *target);
  if (!told.ok()) co_return fail(context, "configuring the machine", told.error());
  told->document = *std::move(document);
  Result<http::Response> answer = co_await tell(context, *target, *std::move(told));
  if (answer.ok() && answer->status != 200) answer = Error(Code::kDenied, printable(trim(answer->body)));
  if (!answer.ok()) co_return fail(context, "configuring the machine", answer.error());
  context.ui().line("The machine has its configuration and goes on with it.");
  if (answer->body.contains("\"Kept\":false"))
    context.ui().warn("It has no state partition yet, or no room there: it keeps the configuration until it restarts.");
  context.ui().line(std::format("Once it is up: export STEPPE_ADDR=http://{}", target->host));
  co_return 0;
}

}  // namespace steppe::cli
