#include "agent/cli/compose/commands.h"

#include "agent/cli/compose/project_storage.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

constexpr Spec kComposeDryRun{"dry-run", kSwitch, "print the plan, and change nothing"};
constexpr Spec kComposeTimeout{"timeout", kText, "kill a service this many seconds after its stop signal; also -t"};
constexpr Spec kComposeIndex{"index", kText, "the replica, counted from 1"};
constexpr Spec kComposeNode{"node", kText, "only on the node of this name or id"};
constexpr Spec kComposeNoDeps{"no-deps", kSwitch, "leave out the services that it depends on"};
constexpr Spec kComposeNoBuild{"no-build", kSwitch, "run the images that were pushed last"};
constexpr Spec kComposeOrphans{"remove-orphans", kSwitch, "also remove the containers of `compose run`"};
constexpr Spec kComposeQuiet{"quiet", kSwitch, "the same as -q"};
constexpr Spec kComposeQuietPull{"quiet-pull", kSwitch, "kept for Docker's users"};

// In `logs`, -f follows.
std::vector<Spec> project_flags_but_f() {
  return {{"file", kList, "a Compose file (default: compose.yaml and its override); later ones override"},
          {"p", kText, "the project's name, which is its job's (default: the file's, or the folder's)"},
          {"project-name", kText, "the same as -p"},
          {"project-directory", kText, "where relative paths count from (default: the first file's folder)"},
          {"env-file", kList, "a file with variables (default: .env); may be repeated"},
          {"profile", kList, "also run the services of this profile; may be repeated"}};
}

std::vector<Spec> project_flags(std::vector<Spec> more = {}) {
  return with(std::move(more), with({{"f", kList, "the same as -file"}}, project_flags_but_f()));
}

void add_deploying_commands(std::vector<Command>& all) {
  const std::vector<Spec> placing = project_flags({{"instances", kText, "how many copies of a project without volumes"},
                                                   {"node-pool", kText, "the pool whose nodes may run it"},
                                                   {"every-node", kSwitch, "run it on each node of the pool"}});
  const std::vector<Spec> up =
      with({kComposeNoDeps,
            {"force-recreate", kSwitch, "replace the services although they have not changed"},
            {"no-recreate", kSwitch, "only start the services that do not run"},
            kComposeNoBuild,
            {"build", kSwitch, "kept for Docker's users: images are always built"},
            {"d", kSwitch, "return when the services have started"},
            {"wait", kSwitch, "wait until they are healthy, also with -d"},
            {"pull", kText, "always follows all tags; missing and never follow none"},
            {"scale", kList, "SERVICE=NUMBER, in place of the file's replicas; may be repeated"},
            kConsent,
            {"y", kSwitch, "the same as -yes"},
            kComposeDryRun,
            kComposeOrphans,
            kComposeQuietPull,
            kUploadOutside,
            kDetach,
            kVerbose},
           with(storage_flags(), placing));
  const std::vector<Spec> down =
      project_flags({{"v", kSwitch, "also delete its volumes"},
                     {"binds", kSwitch, "as -v, and also delete the files of bound paths"},
                     {"volumes", kSwitch, "the same as -v"},
                     kConsent,
                     {"remove-orphans", kSwitch, "kept for Docker's users: all services are removed"},
                     kComposeDryRun,
                     kComposeTimeout});
  const std::vector<Spec> convert =
      with({{"variables", kSwitch, "print the job's variables instead, with their secrets"}}, placing);
  const std::vector<Spec> pull =
      project_flags({{"include-deps", kSwitch, "also those of the services that they depend on"},
                     {"ignore-buildable", kSwitch, "kept for Docker's users: built images are never pulled"},
                     {"q", kSwitch, "do not name the tags that have moved"},
                     kComposeQuiet});

  add_rows(all, {{"compose convert", "", "print the project as a job file", convert, compose_convert},
                 {"compose down", "", "stop the project, and delete its variables", down, compose_down},
                 {"compose pull", "[service...]", "look the tags up, for the next `up`", pull, compose_pull},
                 {"compose up", "[service...]", "build, run or update the project, and wait until it is healthy", up,
                  compose_up}});
}

void add_container_commands_of_project(std::vector<Command>& all) {
  const std::vector<Spec> session =
      project_flags({{"d", kSwitch, "leave the command running, and return"},
                     {"detach", kSwitch, "the same as -d"},
                     {"e", kList, "NAME=VALUE, or the NAME of a variable of this shell; may be repeated"},
                     {"env", kList, "the same as -e"},
                     {"i", kSwitch, "pass standard input on (default true)"},
                     {"interactive", kSwitch, "the same as -i"},
                     {"t", kSwitch, "give the command a terminal if this has one (default true)"},
                     {"tty", kSwitch, "the same as -t"},
                     {"T", kSwitch, "give it no terminal"},
                     {"no-tty", kSwitch, "the same as -T"},
                     {"no-TTY", kSwitch, "the same as -T"},
                     {"u", kText, "run as this user"},
                     {"user", kText, "the same as -u"},
                     {"w", kText, "run in this folder"},
                     {"workdir", kText, "the same as -w"}});
  std::vector<Spec> run = with({{"rm", kSwitch, "kept for Docker's users: the container is removed anyway"},
                                {"entrypoint", kText, "in place of the service's"},
                                {"name", kText, "the container's name"},
                                {"v", kList, "a further mount, as in the file; may be repeated"},
                                {"volume", kList, "the same as -v"},
                                {"publish", kList, "a port to publish, as in the file; also -p after `run`"},
                                {"P", kSwitch, "publish the service's ports"},
                                {"service-ports", kSwitch, "the same as -P"},
                                {"use-aliases", kSwitch, "answer to the service's names"},
                                {"build", kSwitch, "build the image although the project has one"},
                                kComposeNoBuild,
                                kComposeNoDeps,
                                kComposeOrphans,
                                kComposeQuietPull,
                                kUploadOutside},
                               with(storage_flags(), session));
  std::erase_if(run, [](const Spec& spec) { return spec.name == "p"; });
  const std::vector<Spec> copy = project_flags({kComposeIndex,
                                                kComposeNode,
                                                {"user", kText, "read or write in the container as this user"},
                                                {"all", kSwitch, "kept for Docker's users: files go to all replicas"}});
  const std::vector<Spec> stop = project_flags({kComposeTimeout});
  const std::vector<Spec> start = project_flags({{"wait", kSwitch, "wait until they are healthy"}});
  const std::vector<Spec> restart =
      with({{"no-deps", kSwitch, "kept for Docker's users: no other service restarts"}}, stop);

  add_rows(all, {{"compose cp", "<source> <destination>", "copy files to or from <service>:<path>", copy, compose_copy},
                 {"compose exec", "<service> <command> [args...]", "run a command inside a service",
                  with({kComposeIndex, kComposeNode}, session), compose_exec},
                 {"compose restart", "[service...]", "restart services where they are", restart, compose_restart},
                 {"compose run", "<service> [command] [args...]", "run a command in a new container of a service", run,
                  compose_run},
                 {"compose start", "[service...]", "start services that have stopped", start, compose_start},
                 {"compose stop", "[service...]", "stop services until `start` or `up`", stop, compose_stop}});
}

void add_reading_commands(std::vector<Command>& all) {
  const std::vector<Spec> logs = with({{"f", kSwitch, "keep printing new lines"},
                                       {"follow", kSwitch, "the same as -f"},
                                       {"since", kText, "from a duration ago, such as 15m, or from an RFC 3339 time"},
                                       {"tail", kText, "how many lines of each container (default all)"},
                                       {"n", kText, "the same as -tail"},
                                       kComposeNode},
                                      project_flags_but_f());
  const std::vector<Spec> listing{{"a", kSwitch, "also those that do not run"},
                                  {"all", kSwitch, "the same as -a"},
                                  {"format", kText, "table or json"},
                                  kJson};
  const std::vector<Spec> ps = with({{"services", kSwitch, "print only the names of those that run"},
                                     {"q", kSwitch, "print only their allocations' ids"},
                                     kComposeQuiet},
                                    project_flags(listing));
  const std::vector<Spec> ls = with({{"filter", kText, "name=TEXT: those whose names contain it"},
                                     {"q", kSwitch, "print only their names"},
                                     kComposeQuiet},
                                    project_flags(listing));
  const std::vector<Spec> config = project_flags({{"format", kText, "yaml or json"},
                                                  {"services", kSwitch, "print only the services' names"},
                                                  {"volumes", kSwitch, "print only the volumes' names"},
                                                  {"networks", kSwitch, "print only the declared networks' names"},
                                                  {"images", kSwitch, "print only the images' names"},
                                                  {"o", kText, "write to this file"},
                                                  {"output", kText, "the same as -o"},
                                                  {"q", kSwitch, "only check the project"},
                                                  kComposeQuiet});

  add_rows(all, {{"compose config", "[service...]", "print the project as one resolved Compose file", config,
                  compose_config},
                 {"compose logs", "[service...]", "print the output of its services", logs, compose_logs},
                 {"compose ls", "", "list the projects", ls, compose_list},
                 {"compose ps", "[service...]", "list its services", ps, compose_ps}});
}

}  // namespace

void add_compose_commands(std::vector<Command>& all) {
  all.push_back({"compose", "", "run a Compose project as a job"});
  add_deploying_commands(all);
  add_container_commands_of_project(all);
  add_reading_commands(all);
}

}  // namespace steppe::cli
