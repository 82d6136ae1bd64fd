#pragma once

#include <stop_token>
#include <string>

#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/machine/network/network_plan.h"

namespace steppe::network {

// The card of another machine that has this IPv4 address, asked for over 0.6 s; empty: nobody says so. Neither this machine's
// own cards count, nor one that answers for the gateway, too: routers and clouds answer for others.
io::Task<Result<std::string>> other_holder(io::Loop& loop, Observed observed, kernel::LinkAddress address,
                                           std::stop_token stop);

// Whether a default gateway of IPv4 answers ARP. Takes 0.6 s for each.
io::Task<bool> gateway_answers(io::Loop& loop, std::stop_token stop);

}  // namespace steppe::network
