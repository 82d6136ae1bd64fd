#include "agent/config/address_template.h"

#include <format>

#include "agent/lib/sockaddr/sockaddr.h"
#include "init/base/text.h"

namespace steppe::config {
namespace {

Result<std::string> render_on(std::string_view text, const std::vector<device::Interface>& machine) {
  STEPPE_TRY(const sockaddr::Rendered out, sockaddr::render(text, machine));
  // What stands around a template that found nothing, such as a port, is no address. An alternative to it may be one.
  const std::string_view left = trim(out.text);
  const bool no_host = left.empty() || left.starts_with("[]") || (left.starts_with(':') && !left.starts_with("::"));
  if (out.found_nothing && no_host) return Error(Code::kNotFound, "no interface of this machine has such an address");
  return out.text;
}

}  // namespace

Result<std::string> fill_address(std::string_view text, const std::vector<device::Interface>* machine) {
  if (!text.contains("{{")) return std::string(text);
  Result<std::string> filled = machine == nullptr ? sockaddr::render_example(text) : render_on(text, *machine);
  if (filled.ok()) return std::string(trim(*filled));
  if (filled.error().code() == Code::kNotFound) return std::move(filled).wrap(text);
  return Error(Code::kInvalid, std::format(R"({}: {}. Write the address itself, or a template of go-sockaddr such as )"
                                           R"({{{{ GetPrivateIP }}}} or {{{{ GetInterfaceIP "eth0" }}}})",
                                           text, filled.error().message()));
}

}  // namespace steppe::config
