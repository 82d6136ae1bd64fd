#include "agent/cli/job/job_ports.h"

#include <optional>

#include "agent/model/ports/port_labels.h"
#include "init/hcl/parser.h"

namespace steppe::cli {
namespace {

// A `dynamic` block has no name in the text, so it may be any group or task.
bool may_hold_port(const hcl::Block& block, const model::UndeclaredPort& port) {
  if (block.labels.size() != 1) return true;
  if (block.type == "group") return block.labels[0].text == port.group;
  return block.type != "task" || block.labels[0].text == port.task;
}

std::optional<hcl::Range> place_of_port(const hcl::Source& file, const hcl::Body& body,
                                        const model::UndeclaredPort& port) {
  for (const hcl::Block& block : body.blocks) {
    if (!may_hold_port(block, port)) continue;

    const hcl::Attribute* ports = block.type == "config" ? block.body.find("ports") : nullptr;
    if (ports == nullptr) {
      if (const auto inner = place_of_port(file, block.body, port)) return inner;
      continue;
    }

    const hcl::Range list = ports->expr->range;
    const size_t at = file.slice(list).find('"' + port.entry + '"');
    if (at == std::string_view::npos) return list;
    const auto start = static_cast<uint32_t>(list.start + at);
    return hcl::Range{start, static_cast<uint32_t>(start + port.entry.size() + 2)};
  }
  return std::nullopt;
}

}  // namespace

Result<> check_listed_ports(const schema::Job& job, const hcl::Source& file) {
  std::vector<model::UndeclaredPort> ports = model::undeclared_ports(job);
  std::erase_if(ports, [](const model::UndeclaredPort& port) { return !port.stops_task; });
  if (ports.empty()) return {};

  hcl::Diagnostics diagnostics;
  const hcl::Body body = hcl::parse_body(file, diagnostics);
  for (const model::UndeclaredPort& port : ports) {
    if (const auto place = place_of_port(file, body, port))
      diagnostics.error(file, *place, "Unknown port", port.message);
    else diagnostics.error(file.name, "Unknown port", port.message);
  }
  return diagnostics.to_error();
}

}  // namespace steppe::cli
