#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/compose/binds.h"
#include "agent/compose/project.h"

// Translates a Compose project into an ordinary job (decision 0370): a group for each service, and all groups together on
// one node. Pure, but for the files that it is given.
namespace steppe::compose {

// What the deployed job does with the Traefik labels of its tasks.
struct DeployedLabels {
  std::set<std::string> routed_tasks;
  std::map<std::string, std::vector<std::string>> unserved;  // by task, for those that have no route
};

// Where the deployed job runs. It holds wherever neither a flag nor the file says otherwise.
struct DeployedPlacement {
  int64_t instances = 1;
  std::string node_pool;
  bool every_node = false;
};

struct TranslateOptions {
  // These override the file's `x-steppe`.
  int64_t instances = 0;
  std::string node_pool;
  std::optional<bool> every_node = {};

  // A task is replaced when one of these changes.
  std::map<std::string, std::string> image_digests;  // of built images, by their names in the cluster
  std::map<std::string, std::map<std::string, std::string>> item_names;  // by path, as plan_variable() gives them

  // A change of it makes a version that replaces only the services that run once.
  std::string description;

  StorageOptions storage = {};
  DeployedLabels deployed_labels = {};
  DeployedPlacement deployed_placement = {};
  std::set<std::string> deployed_tasks = {};  // those that run, for LoadOptions
  bool is_pasted = false;  // An agent translates it for a caller, and so limits the work.
};

// An image that the user's Docker or podman builds.
struct Build {
  std::string service;
  std::string name;  // "shop-web:latest", here and in the cluster
  std::vector<std::string> arguments;  // of `docker build`
  std::string dockerfile;  // for its standard input
  // Either of these needs choose_platform() before the build.
  bool is_for_pool = false;  // It is to be built for the architecture of the project's nodes.
  bool is_template = false;  // `dockerfile` has balena's %%NAME%% marks.
};

// `platform` is of the form "linux/arm64".
Result<> choose_platform(std::string_view platform, Build& build);

// Something that a node must allow. The job has a constraint on the attribute.
struct Need {
  std::string attribute, text;
};

struct Translation {
  std::string job_text;
  std::map<std::string, std::map<std::string, std::string>> variables;  // by path; the job reads them
  std::vector<Build> builds;
  std::vector<std::string> uploads;  // paths that count from the project's folder
  std::set<std::string> volumes;  // the named ones that are not external
  std::set<std::string> external_volumes;
  std::vector<Bind> binds;
  bool has_host_paths = false;  // whose meaning StorageOptions::host_paths decides
  std::vector<Need> needs;
  std::vector<std::string> notes;
  std::map<std::string, std::string> details;  // as Report has them
};

// kInvalid has a line for each thing that is refused, with its place and what to write instead.
Result<Translation> translate(const Project& project, const TranslateOptions& options, Files& files);

// Returns the name of a service's task.
std::string task_name(std::string_view service);

}  // namespace steppe::compose
