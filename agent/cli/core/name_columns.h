#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/cli/core/show.h"

// Names beside the ids of Nomad's tables. They come last, so that no column changes its number.
namespace steppe::cli {

// A program that is called `nomad` prints Nomad's columns alone.
inline bool shows_names(const Context& context) { return context.program() != "nomad"; }

// For tables that end with a state, which scripts match at the end of the line: only on a terminal.
bool shows_names_after_state(const Context& context);

// Appends "Node Name" to the heading in `rows`, and to each further row the name of its object's NodeID.
// The rows stay as they are if the token may not list nodes. The request replaces Context::next_token().
io::Task<void> add_node_names(Context& context, const gotemplate::List& objects, std::vector<Row>& rows);

// show_allocs() with the nodes' names. `job` may be null.
std::string show_named_allocs(const Context& context,
                              const google::protobuf::RepeatedPtrField<schema::AllocListStub>& stubs, bool verbose,
                              const schema::Job* job);

}  // namespace steppe::cli
