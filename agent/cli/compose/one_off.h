#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/project.h"
#include "agent/schema/job.pb.h"

// The container of `compose run` is a group of the project's job, so it has the project's node, networks and volumes
// (decision 0465). It only waits, and gets its command by a session. A revert, a reboot or a failover therefore never
// runs that command a second time.
namespace steppe::cli {

// A detached container runs this script once it appears.
inline constexpr std::string_view kOneOffScript = "/local/compose-run";

struct OneOff {
  using Words = std::vector<std::string>;

  std::string service;
  std::string name;  // the service's own, if that is not deployed
  std::optional<Words> entrypoint = {}, command = {};  // absent: the image's
  Words variables = {}, mounts = {}, ports = {};  // as a Compose file writes them
  std::string user = {}, folder = {};
  bool has_service_ports = false, has_aliases = false, is_detached = false;

  // Adds its service to the project, and takes the entrypoint and the command that it lacks from there. Pure.
  Result<> add_to(compose::Project& project);
  void finish(schema::TaskGroup& group) const;
  Words arguments(const Words& image_entrypoint, const Words& image_command) const;
};

// Takes the group out of the job, and deletes its variable. May be repeated.
io::Task<Result<>> remove_one_off(Context& context, std::string project, std::string group);

}  // namespace steppe::cli
