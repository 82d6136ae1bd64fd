#include "agent/os/power/redfish.h"

#include <algorithm>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::power {
namespace {

constexpr std::string_view kSystemsPath = "/redfish/v1/Systems";
constexpr Duration kOffWithin = std::chrono::seconds(45), kLookAtState = std::chrono::seconds(1);
constexpr Duration kStayOff = std::chrono::seconds(5);  // for the power supply to drain
constexpr Duration kOnWithin = std::chrono::seconds(90);
constexpr Duration kRepeatRefused = std::chrono::seconds(3), kRepeatAccepted = std::chrono::seconds(20);
constexpr int kMostControllerRedirects = 3;

// The paths come from the controller, and go into a request line.
bool is_redfish_path(std::string_view path) {
  return path.starts_with("/redfish/") && path.size() <= 512 &&
         std::ranges::all_of(path, [](char c) { return c > ' ' && c <= '~'; });
}

std::string_view last_part(std::string_view path) {
  if (path.ends_with('/')) path.remove_suffix(1);
  return path.substr(path.rfind('/') + 1);
}

std::string_view without_host(std::string_view location) {
  const size_t scheme_end = location.find("://");
  if (location.starts_with('/') || scheme_end == std::string_view::npos) return location;
  return location.substr(std::min(location.find('/', scheme_end + 3), location.size()));
}

bool is_final_refusal(const Error& error) { return error.code() == Code::kDenied || error.code() == Code::kCancelled; }

std::string said_in(const std::string& body) {
  const document::Document answer = or_default(document::Document::parse(body));
  std::string text = answer.first("error/@Message.ExtendedInfo/Message");
  if (text.empty()) text = answer.first("error/@Message.ExtendedInfo/MessageId");
  if (text.empty()) text = answer.first("error/message");
  return text.empty() ? "" : ": " + to_utf8(text.substr(0, 300));
}

}  // namespace

// Only the path of a redirect counts. A controller may use another name for itself, and no other host gets the password.
io::Task<Result<http::Response>> Redfish::follow_redirects(http::Request request) {
  for (int followed = 0;; ++followed) {
    if (!is_redfish_path(request.path)) co_return Error(Code::kInvalid, "it names a path that is not below /redfish/");
    STEPPE_CO_TRY(http::Response response, co_await exchange_(request));
    const std::string* location = http::find_header(response.headers, "Location");
    if (response.status / 100 != 3 || location == nullptr) co_return response;
    // "See Other" says that the action was taken.
    if (response.status == 303 && request.method == "POST") co_return http::Response{.status = 204};

    request.path = without_host(*location);
    if (followed == kMostControllerRedirects || !is_redfish_path(request.path)) {
      co_return Error(Code::kInvalid, std::format("it redirects to {}, which is not a part of its own Redfish service",
                                                  to_utf8(location->substr(0, 200))));
    }
  }
}

io::Task<Result<http::Response>> Redfish::call(http::Request request) {
  const std::string what = std::format("{} {}", request.method, request.path);
  STEPPE_CO_TRY(http::Response response, co_await follow_redirects(std::move(request)));
  if (response.status / 100 == 2) co_return response;
  if (response.status == 401) co_return Error(Code::kDenied, "it refuses the user name or the password");
  if (response.status == 403) co_return Error(Code::kDenied, "it does not allow this user " + what);
  co_return Error(response.status >= 500 ? Code::kUnavailable : Code::kInvalid,
                  std::format("it answers {} with {}{}", what, response.status, said_in(response.body)));
}

io::Task<Result<document::Document>> Redfish::get(std::string path) {
  http::Request request{.method = "GET", .path = path};
  STEPPE_CO_TRY(const http::Response response, co_await call(std::move(request)));
  Result<document::Document> answer = document::Document::parse(response.body);
  if (!answer.ok()) co_return Error(Code::kInvalid, std::format("its answer to GET {} is not Redfish's JSON", path));
  co_return answer;
}

io::Task<Result<document::Document>> Redfish::list_systems() {
  Result<document::Document> systems = co_await get(std::string(kSystemsPath));
  if (systems.ok() || systems.error().code() != Code::kInvalid) co_return systems;

  const Result<document::Document> root = co_await get("/redfish/v1/");
  const std::string named = root.ok() ? root->first("Systems/@odata.id") : "";
  if (named.empty()) co_return systems;
  co_return co_await get(named);
}

io::Task<Result<Redfish::System>> Redfish::read_system(std::string path) {
  STEPPE_CO_TRY(const document::Document answer, co_await get(path));
  System system{.path = path,
                .state = answer.first("PowerState"),
                .reset_path = answer.first("Actions/#ComputerSystem.Reset/target"),
                .reset_info_path = answer.first("Actions/#ComputerSystem.Reset/@Redfish.ActionInfo"),
                .reset_types = {}};
  if (system.reset_path.empty()) co_return Error(Code::kInvalid, path + " has no action that switches its power");

  for (const document::Document* type : answer.all("Actions/#ComputerSystem.Reset/ResetType@Redfish.AllowableValues"))
    system.reset_types.push_back(type->text);
  co_return system;
}

// OpenBMC lists the types only in a resource of their own.
io::Task<bool> Redfish::offers_power_cycle(const System& system) {
  if (!system.reset_types.empty() || system.reset_info_path.empty())
    co_return std::ranges::contains(system.reset_types, "PowerCycle");

  const Result<document::Document> info = co_await get(system.reset_info_path);
  co_return info.ok() &&
      std::ranges::contains(info->all("Parameters/AllowableValues"), "PowerCycle", &document::Document::text);
}

io::Task<Result<>> Redfish::reset(const System& system, std::string type) {
  http::Request request{.method = "POST",
                        .path = system.reset_path,
                        .headers = {{"Content-Type", "application/json"}},
                        .body = std::format("{{\"ResetType\": \"{}\"}}", type)};
  STEPPE_CO_TRY_VOID(co_await call(std::move(request)));
  co_return Result<>();
}

// Some controllers do not answer for a moment while the power changes.
io::Task<Result<>> Redfish::await_off(std::string path) {
  const MonoTime deadline = loop_.now() + kOffWithin;
  while (loop_.now() < deadline) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kLookAtState, {}));
    const Result<System> system = co_await read_system(path);
    if (system.ok() && system->state == "Off") co_return co_await io::sleep_for(loop_, kStayOff, {});
    if (!system.ok() && system.error().code() == Code::kCancelled) co_return system.error();
  }
  co_return Error(Code::kTimeout, std::format("the machine was not off after {}", format_duration(kOffWithin)));
}

// iLO and iDRAC refuse changes for a while after an operation, so the request is repeated until the state shows it.
io::Task<Result<>> Redfish::switch_on(const System& system) {
  const MonoTime deadline = loop_.now() + kOnWithin;
  MonoTime next_request = loop_.now();
  Result<> accepted;
  while (loop_.now() < deadline) {
    if (loop_.now() >= next_request) {
      accepted = co_await reset(system, "On");
      if (!accepted.ok() && is_final_refusal(accepted.error())) co_return accepted;
      next_request = loop_.now() + (accepted.ok() ? kRepeatAccepted : kRepeatRefused);
    }

    const Result<System> seen = co_await read_system(system.path);
    if (seen.ok() && (seen->is_on() || (seen->state.empty() && accepted.ok()))) co_return Result<>();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, kLookAtState, {}));
  }

  if (!accepted.ok()) co_return accepted;
  co_return Error(Code::kTimeout, std::format("the machine was not on after {}", format_duration(kOnWithin)));
}

io::Task<Result<std::string>> Redfish::find_system(std::string wanted) {
  STEPPE_CO_TRY(const document::Document systems, co_await list_systems());
  std::vector<std::string> ids, matches;
  for (const document::Document* member : systems.all("Members/@odata.id")) {
    ids.push_back(to_utf8(last_part(member->text).substr(0, 80)));
    if (wanted.empty() || last_part(member->text) == last_part(wanted)) matches.push_back(member->text);
  }

  if (ids.empty()) co_return Error(Code::kInvalid, "it lists no system");
  if (matches.size() != 1)
    co_return Error(Code::kInvalid, "choose one of its systems with -system: " + join(ids, ", "));
  STEPPE_CO_TRY_VOID(co_await read_system(matches.front()));
  co_return matches.front();
}

io::Task<Result<std::string>> Redfish::power_on(std::string path) {
  STEPPE_CO_TRY(const System system, co_await read_system(path));
  if (system.is_on()) co_return std::string("says that it is on already");

  STEPPE_CO_TRY_VOID(co_await switch_on(system));
  co_return std::string("switches it on");
}

io::Task<Result<std::string>> Redfish::power_cycle(std::string path, Steps steps) {
  STEPPE_CO_TRY(const System system, co_await read_system(path));
  if (system.state == "Off") {
    STEPPE_CO_TRY_VOID(co_await switch_on(system));
    co_return std::string("found it off, and switches it on");
  }
  if (co_await offers_power_cycle(system)) {
    STEPPE_CO_TRY_VOID(co_await reset(system, "PowerCycle"));
    co_return std::string("switches it off and on");
  }
  if (steps == Steps::kOneRequest) {
    STEPPE_CO_TRY_VOID(co_await reset(system, "ForceRestart"));
    co_return std::string("resets it");
  }

  STEPPE_CO_TRY_VOID(co_await reset(system, "ForceOff"));
  Result<> done = co_await await_off(path);
  if (done.ok()) done = co_await switch_on(system);
  if (!done.ok()) co_return done.error().wrap("the machine may stay off until `steppe machine poweron`");
  co_return std::string("switches it off and on");
}

}  // namespace steppe::power
