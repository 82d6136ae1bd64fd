#include "agent/maintenance/setup.h"

#include <algorithm>
#include <format>

#include "agent/cluster/enrollment/server_api.h"
#include "agent/config/setup/setup_document.h"
#include "agent/maintenance/code_desk.h"
#include "agent/maintenance/network_doubts.h"
#include "agent/schema/codec.h"
#include "agent/tls/certificate.h"
#include "init/base/ids.h"
#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/machine/restore_order.h"

namespace steppe::maintenance {
namespace {

constexpr const char* kInstalling = "installing";
constexpr const char* kInstalled = "installed";
constexpr const char* kDefaultRegion = "global";

bool is_numeric_address(const std::string& address) {
  return tls::is_ip_address(io::HostAddress::parse(address, 1).value_or(io::HostAddress()).host);
}

}  // namespace

Setup::Setup(Parts parts) : parts_(std::move(parts)), asked_(parts_.loop) {
  result_.set_state("waiting");
  if (!parts_.places.empty())
    snapshot_.emplace(parts_.loop, parts_.server_files, parts_.places.back().directory, parts_.memory_path);
}

schema::SetupResult Setup::status() const {
  schema::SetupResult shown = result_;
  if (shown.state() == kInstalling) shown.set_message(parts_.installer.step());
  return shown;
}

bool Setup::begun() const { return result_.state() == kInstalling || result_.state() == kInstalled; }

bool Setup::handles(const http::Request& request) const {
  return request.path.starts_with("/v1/setup") || (begun() && request.method != "GET");
}

io::Task<http::Response> Setup::answer(const http::Request& request, http::ResponseWriter& body) {
  const std::string route = std::format("{} {}", request.method, request.path);
  if (route == "GET /v1/setup") co_return http::Response::json(schema::write_json(status()));
  if (route == "PUT /v1/setup/reboot" && result_.state() != kInstalling) co_return co_await pass_on("reboot");
  if (begun()) co_return http::Response::text(409, "this machine is being set up from its page\n");

  if (route == "GET /v1/setup/hardware") co_return co_await pass_on("hardware");
  if (route == "GET /v1/setup/network") co_return http::Response::json(typed_network());
  if (route == "PUT /v1/setup") co_return begin(request);
  if (request.method == "PUT" && request.path == kSnapshotRoute && snapshot_) co_return co_await take_snapshot(body);
  co_return http::Response::text(404, "this machine has not been set up yet: PUT /v1/setup\n");
}

io::Task<http::Response> Setup::pass_on(std::string request) {
  Result<std::string> answer = co_await parts_.installer.ask(std::move(request), stop_);
  if (!answer.ok()) co_return http::Response::text(500, answer.error().message() + "\n");
  co_return http::Response::json(*std::move(answer));
}

io::Task<http::Response> Setup::take_snapshot(http::ResponseWriter& body) {
  const Result<> received = co_await snapshot_->receive(body);
  if (received.ok()) co_return http::Response::json("{}");
  co_return http::Response::text(received.error().code() == Code::kExhausted ? 413 : 400,
                                 received.error().message() + "\n");
}

std::string Setup::typed_network() const {
  return parts_.status == nullptr ? "{}" : parts_.status->read("network", Bytes::kib(4)).value_or("{}");
}

// A machine that was reached over a typed VLAN or bond would be out of reach without it.
void Setup::keep_typed_uplink() {
  schema::SetupRequest typed;
  if (!schema::read_json(typed_network(), &typed).ok() || (typed.vlan().empty() && typed.bond().empty())) return;
  if (!request_.address().empty() || !request_.vlan().empty() || !request_.bond().empty()) return;

  typed.MergeFrom(request_);
  request_ = std::move(typed);
}

http::Response Setup::begin(const http::Request& request) {
  browser_ = request.body.contains("\"NetworkConfirmed\"") ? counted_address(request.remote) : "";
  request_.Clear();
  if (const Result<> read = schema::read_json(request.body, &request_); !read.ok())
    return http::Response::text(400, read.error().message() + "\n");
  if (browser_.empty()) keep_typed_uplink();  // The page has shown it, and its owner has decided.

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
  const bool moves = !request_.address().empty() || !request_.wifi_name().empty() || !request_.vlan().empty() ||
                     !request_.bond().empty();
  if (!moves && std::ranges::all_of(token.addresses, is_numeric_address)) co_return region;

  result_.set_message("The token could not be tried yet. If it fails, the console says why. ");
  co_return kDefaultRegion;
}

// Returns the cluster's region.
io::Task<Result<std::string>> Setup::check_cluster(Secret first_token) {
  if (request_.snapshot_key().empty()) co_return co_await region_to_join();

  enrollment::ServerApi servers(parts_.loop, parts_.network, parts_.rng, stop_);
  result_.set_message("The cluster is restored when the machine restarts. ");
  co_return co_await snapshot_->check(request_, std::move(first_token), servers);
}

Result<> Setup::question_network() {
  // A script may prepare a machine for another network, so only settings that work nowhere stop it.
  std::vector<device::Interface> cards;
  if (!browser_.empty()) cards = device::enumerate_interfaces().value_or(cards);

  const std::vector<std::string> doubts = network_doubts(request_, cards, browser_);
  if (doubts.empty() || request_.network_confirmed()) return {};

  result_.set_question(true);
  return {Code::kInvalid,
          "with these settings the machine may be out of reach after its restart.\n" + join(doubts, "\n")};
}

// The document comes last, because without the snapshot it would create an empty cluster.
Result<> Setup::leave_files(const kernel::Beneath& place, const std::string& document, const Secret& first_token) {
  if (request_.snapshot_key().empty()) {
    STEPPE_TRY_VOID(place.remove_tree(machine::kRestoreKey));
  } else {
    STEPPE_TRY_VOID(snapshot_->leave_order(place, request_.snapshot_key(), first_token));
  }
  return place.write(machine::kAppliedName, as_bytes(document), 0600, kernel::Beneath::Sync::kYes);
}

io::Task<Result<>> Setup::install() {
  const std::string words = std::format("install {}{}{}", request_.disk(), request_.erase() ? " -wipe" : "",
                                        request_.encrypt() ? " -encrypt" : "");
  const Result<std::string> line = co_await parts_.installer.ask(words, stop_);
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
  STEPPE_CO_TRY_VOID(config::setup_document(request_, kDefaultRegion, first_token));
  STEPPE_CO_TRY_VOID(question_network());
  STEPPE_CO_TRY(const std::string region, co_await check_cluster(first_token));
  STEPPE_CO_TRY(const std::string document, config::setup_document(request_, region, first_token));

  if (!request_.disk().empty()) {
    // The installer copies the applied document, and prefers one in memory.
    const kernel::Beneath& memory = parts_.places.back().directory;
    Result<> installed = leave_files(memory, document, first_token);
    if (installed.ok()) installed = co_await install();
    (void)memory.remove_tree(machine::kAppliedName);
    (void)memory.remove_tree(machine::kRestoreKey);
    if (!installed.ok()) co_return installed;
  } else if (const machine::AppliedPlace& state = parts_.places.front(); state.stays) {
    STEPPE_CO_TRY_VOID(leave_files(state.directory, document, first_token));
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
