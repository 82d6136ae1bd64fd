#include "agent/cli/core/name_columns.h"

#include <unistd.h>

#include "agent/cli/core/terminal.h"
#include "init/base/assert.h"

namespace steppe::cli {

bool shows_names_after_state(const Context& context) { return shows_names(context) && is_terminal(STDOUT_FILENO); }

io::Task<void> add_node_names(Context& context, const gotemplate::List& objects, std::vector<Row>& rows) {
  STEPPE_ASSERT(rows.size() == objects.size() + 1);
  const Result<gotemplate::Value> nodes = co_await get_data(context, "/v1/nodes", {}, "");
  if (!nodes.ok() || nodes->list() == nullptr) co_return;

  std::map<std::string, std::string> names;
  for (const gotemplate::Value& node : *nodes->list()) names[text_in(node, "ID")] = text_in(node, "Name");

  rows[0].emplace_back("Node Name");
  for (size_t i = 0; i < objects.size(); ++i) rows[i + 1].push_back(names[text_in(objects[i], "NodeID")]);
}

}  // namespace steppe::cli
