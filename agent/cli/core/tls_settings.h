#pragma once

#include "agent/cli/core/context.h"
#include "agent/cli/core/flags.h"
#include "agent/tls/tls_stream.h"
#include "init/base/result.h"

namespace steppe::cli {

// Of a file with certificates or a key.
inline constexpr Bytes kLargestPem = Bytes::mib(1);

// (blocks) Whom a command trusts and what it shows, as flags and the environment name the files.
Result<tls::ClientTls> tls_settings(const Flags& flags, const Environment& environment);

}  // namespace steppe::cli
