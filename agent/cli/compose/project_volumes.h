#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/cli/core/command.h"
#include "agent/schema/homes.pb.h"

// The part of `compose down -v` that is about volumes.
namespace steppe::cli {

using NodeNames = std::map<std::string, std::string>;  // by id

struct ProjectVolumes {
  std::string project;
  std::string space;
  std::set<std::string> own, external;  // as the file has them
  std::set<std::string> kept;  // of binds
  std::set<std::string> services;  // the tasks whose images' volumes belong to it
  NodeNames nodes;
  bool may_have_unlisted = false;  // volumes that only their node knows of

  bool is_of_image(const std::string& volume) const;
  void add_home(const schema::Home& home);
};

// Fails if the token may not delete them. Deletes nothing.
io::Task<Result<>> check_right_to_delete(Context& context, const ProjectVolumes& volumes);
io::Task<Result<>> delete_volumes(Context& context, const ProjectVolumes& volumes);

// Says "Removed WHAT", unless it was gone.
io::Task<Result<>> delete_unless_missing(Context& context, std::string path, http::Query query, std::string what);

}  // namespace steppe::cli
