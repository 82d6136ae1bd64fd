#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/endpoint/method.h"

namespace steppe::endpoint {

// The list of a reply before its messages are made: the rows that this caller may see, in their order. A caller in the
// same process that has shown some of them before need not make those again. Any thread. It holds a snapshot.
struct Listing {
  // Neighbouring rows. Their ids say where a run ends, so a row that comes or goes leaves the other runs as they were.
  struct Run {
    size_t begin = 0, end = 0;
    uint64_t place = 0;  // a hash of form and ids: the same for later versions of these rows
    std::string name;  // form, ids and versions: runs of one name have the same messages, whoever asks
  };
  std::vector<Run> runs;  // none: the reply has the list
  std::function<std::unique_ptr<Message>(size_t row)> make;
};

}  // namespace steppe::endpoint
