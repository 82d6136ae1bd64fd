#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/sys/device/interfaces.h"

// The template language of go-sockaddr (pkg.go.dev/github.com/hashicorp/go-sockaddr/template): Go's text/template with
// functions over a machine's addresses. Decision 0070 lists the differences. Pure.
namespace steppe::sockaddr {

struct Rendered {
  std::string text;
  bool found_nothing = false;  // a function was to give an address or an attribute, and had none to give
};

// `machine` as device::enumerate_with_routes() gives it. kInvalid: the template is wrong on any machine.
Result<Rendered> render(std::string_view text, const std::vector<device::Interface>& machine);

// Checks a template without its machine. Wherever a function finds nothing it gives an example instead, so the result has
// the form that it would have on a machine that fits.
Result<std::string> render_example(std::string_view text);

}  // namespace steppe::sockaddr
