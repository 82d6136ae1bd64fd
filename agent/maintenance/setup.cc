#include "agent/maintenance/setup.h"

#include <algorithm>
#include <format>

#include "agent/cluster/enrollment/server_api.h"
#include "agent/maintenance/setup_document.h"
#include "agent/schema/codec.h"
#include "agent/tls/certificate.h"
#include "init/base/ids.h"
#include "init/io/host_address.h"

namespace steppe::maintenance {
namespace {

constexpr const char* kInstalling = "installing";
constexpr const char* kInstalled = "installed";
constexpr const char* kDefaultRegion = "global";

bool is_numeric_address(const std::string& address) {
  return tls::is_ip_address(io::HostAddress::parse(address, 1).value_or(io::HostAddress()).host);
}

}  // namespace

Setup::Setup(Parts parts) : parts_(parts), asked_(parts.loop) { result_.set_state("waiting"); }

bool Setup::begun() const { return result_.state() == kInstalling || result_.state() == kInstalled; }

bool Setup::handles(const http::Request& request) const {
  return request.path.starts_with("/v1/setup") || (begun() && request.method != "GET");
}

io::Task<http::Response> Setup::answer(const http::Request& request) {
  const std::string route = std::format("{} {}", request.method, request.path);
  if (route == "GET /v1/setup") co_return http::Response::json(schema::write_json(result_));
  if (route == "PUT /v1/setup/reboot" && result_.state() == kInstalled) co_return co_await pass_on("reboot");
  if (begun()) co_return http::Response::text(409, "this machine is being set up from its page\n");

  if (route == "GET /v1/setup/hardware") co_return co_await pass_on("hardware");
  if (route == "PUT /v1/setup") co_return begin(request.body);
  co_return http::Response::text(404, "this machine has not been set up yet: PUT /v1/setup\n");
}

io::Task<http::Response> Setup::pass_on(std::string request) {
  Result<std::string> answer = co_await parts_.installer.ask(std::move(request), stop_);
  if (!answer.ok()) co_return http::Response::text(500, answer.error().message() + "\n");
  co_return http::Response::json(*std::move(answer));
}

http::Response Setup::begin(const std::string& body) {
  request_.Clear();
  if (const Result<> read = schema::read_json(body, &request_); !read.ok())
    return http::Response::text(400, read.error().message() + "\n");

  result_.Clear();
  result_.set_state(kInstalling);
  asked_.set();
  return http::Response::json(schema::write_json(result_));
}

io::Task<Result<std::string>> Setup::region_to_join() {
  if (request_.join_token().empty()) co_return kDefaultRegion;

  STEPPE_CO_TRY(const auto token, machine::JoinToken::parse(request_.join_token()));
  enrollment::ServerApi servers(parts_.loop, parts_.network, parts_.rng, stop_);
  Result<std::string> region = co_await servers.check(token);
  if (region.ok() || region.error().code() == Code::kDenied) co_return region;

  // The servers may be in reach only with the new network settings, and this confined process cannot look up names.
  const bool moves = !request_.address().empty() || !request_.wifi_name().empty();
  if (!moves && std::ranges::all_of(token.addresses, is_numeric_address)) co_return region;

  result_.set_message("The token could not be tried yet. If it fails, the console says why. ");
  co_return kDefaultRegion;
}

// The installer copies the applied document, and prefers one in memory.
io::Task<Result<>> Setup::install(std::string document) {
  const kernel::Beneath& memory = parts_.places.back().directory;
  STEPPE_CO_TRY_VOID(memory.write(machine::kAppliedName, as_bytes(document), 0600));

  const std::string words = std::format("install {}{}{}", request_.disk(), request_.erase() ? " -wipe" : "",
                                        request_.encrypt() ? " -encrypt" : "");
  const Result<std::string> line = co_await parts_.installer.ask(words, stop_);
  (void)memory.remove_tree(machine::kAppliedName);
  if (!line.ok()) co_return line.error();

  schema::InstallerAnswer answer;
  STEPPE_CO_TRY_VOID(schema::read_json(*line, &answer));
  result_.set_recovery_key(answer.recovery_key());
  *result_.mutable_message() += answer.summary() + ". Remove the stick when the machine restarts.";
  co_return Result<>();
}

io::Task<Result<>> Setup::carry_out() {
  if (parts_.places.empty()) co_return Error(Code::kIo, "the machine has no place for a configuration");

  const Secret first_token(request_.join_token().empty() ? Uuid::random(parts_.rng).text() : "");
  STEPPE_CO_TRY(const std::string region, co_await region_to_join());
  STEPPE_CO_TRY(std::string document, setup_document(request_, region, first_token));

  if (!request_.disk().empty()) {
    STEPPE_CO_TRY_VOID(co_await install(std::move(document)));
  } else if (const machine::AppliedPlace& state = parts_.places.front(); state.stays) {
    STEPPE_CO_TRY_VOID(
        state.directory.write(machine::kAppliedName, as_bytes(document), 0600, kernel::Beneath::Sync::kYes));
    *result_.mutable_message() += "The machine runs from the medium that it started from.";
  } else {
    co_return Error(Code::kInvalid,
                    "the boot medium has no room for the machine's state: install on a disk, or use a larger one");
  }

  result_.set_token(first_token.reveal());
  co_return Result<>();
}

io::Task<void> Setup::run(std::stop_token stop) {
  stop_ = stop;
  while ((co_await asked_.wait({.stop = stop})).ok()) {
    asked_.reset();
    const Result<> done = co_await carry_out();
    result_.set_state(done.ok() ? kInstalled : "failed");
    if (!done.ok()) result_.set_message(done.error().message());
  }
}

}  // namespace steppe::maintenance
