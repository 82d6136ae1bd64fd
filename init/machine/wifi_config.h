#pragma once

#include "init/machine/body_reader.h"
#include "init/machine/network/settings.h"

namespace steppe::machine {

// The `wifi` blocks and `wifi_country` of the `network` block. No error holds a passphrase.
void read_wifi(BodyReader& network, network::WifiSettings& into);

}  // namespace steppe::machine
