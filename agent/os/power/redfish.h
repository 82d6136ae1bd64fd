#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/lib/document/document.h"
#include "agent/lib/http_message/message.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::power {

// Switches one ComputerSystem of a management controller (DMTF's DSP0266, and the schema ComputerSystem). Errors give
// their cause: kDenied for the password, kUnavailable for a controller that does not answer. Loop thread only.
class Redfish {
 public:
  // Sends a request with the credentials. Any status is a success.
  using Exchange = std::function<io::Task<Result<http::Response>>(http::Request)>;

  // kOneRequest: whoever asks goes down with the system, and could not send a second one.
  enum class Steps : uint8_t { kAny, kOneRequest };

  Redfish(io::Loop& loop, Exchange exchange) : loop_(loop), exchange_(std::move(exchange)) {}

  // Returns the path of the system with this id or path. With "", it is that of the controller's only system.
  io::Task<Result<std::string>> find_system(std::string wanted);
  // Both take that path, and return what was done, for the owner.
  io::Task<Result<std::string>> power_on(std::string path);
  io::Task<Result<std::string>> power_cycle(std::string path, Steps steps);

 private:
  struct System {
    std::string path, state, reset_path, reset_info_path;
    std::vector<std::string> reset_types;  // empty: the controller does not list them here

    bool is_on() const { return state == "On" || state == "PoweringOn"; }
  };

  io::Task<Result<http::Response>> follow_redirects(http::Request request);
  io::Task<Result<http::Response>> call(http::Request request);
  io::Task<Result<document::Document>> get(std::string path);
  io::Task<Result<document::Document>> list_systems();
  io::Task<Result<System>> read_system(std::string path);
  io::Task<bool> offers_power_cycle(const System& system);
  io::Task<Result<>> reset(const System& system, std::string type);
  io::Task<Result<>> await_off(std::string path);
  io::Task<Result<>> switch_on(const System& system);

  io::Loop& loop_;
  Exchange exchange_;
};

}  // namespace steppe::power
