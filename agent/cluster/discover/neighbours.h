#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/discover/message.h"
#include "agent/cluster/discover/provider.h"
#include "init/base/clock.h"
#include "init/base/log.h"
#include "init/base/result.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::discover {

// (blocks, for the timeout at most) All that answer on the networks of this machine. kNotFound: nobody does.
Result<std::vector<io::Address>> find_neighbours(const Provider& provider, const Clock& clock);

// Answers who asks on these networks, until it is stopped. `offer` is asked each time; nullopt: nothing to say now.
io::Task<void> answer_neighbours(io::Loop& loop, log::Logger logger, std::string type,
                                 std::function<std::optional<Offer>()> offer, std::stop_token stop);

}  // namespace steppe::discover
