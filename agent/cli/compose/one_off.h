#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/project.h"
#include "agent/schema/job.pb.h"

// The container of `compose run` is translated as a further service, and runs as a child of the project's job (decision
// 0592). It only waits, and gets its command by a session. A reboot or a failover therefore never runs that command a
// second time.
namespace steppe::cli {

// A detached container runs this script once it appears.
inline constexpr std::string_view kOneOffScript = "/local/compose-run";

struct OneOff {
  using Words = std::vector<std::string>;

  std::string service;
  std::string name;
  std::optional<Words> entrypoint = {}, command = {};  // absent: the image's
  Words variables = {}, mounts = {}, ports = {};  // as a Compose file writes them
  std::string user = {}, folder = {};
  bool has_service_ports = false, has_aliases = false, is_detached = false;

  // Adds its service to the project, and takes the entrypoint and the command that it lacks from there. Pure.
  Result<> add_to(compose::Project& project);
  void finish(schema::TaskGroup& group) const;
  Words arguments(const Words& image_entrypoint, const Words& image_command) const;
};

// Release 0.3.0 kept a one-off container as a group of the job. Takes that out.
io::Task<Result<>> remove_one_off(Context& context, std::string project, std::string group);

}  // namespace steppe::cli
