// `backup password` and `backup rebuild` need the secret, and no cluster.
#include <format>

#include "agent/cli/backup/commands.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/secure/commands.h"
#include "agent/volumes/restic/program.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/scratch.h"
#include "agent/volumes/restic/version.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// restic would try a target that does not answer for a quarter of an hour.
constexpr Duration kListLimit = std::chrono::minutes(2);

// restic reads the target itself here, with its own S3 client.
Result<restic::Run> run_on_state(const Environment& environment, const Flags& flags,
                                 const schema::BackupSetupRequest& target, std::vector<std::string> arguments) {
  restic::Run run{.arguments = std::move(arguments)};
  STEPPE_TRY(run.password, restic::password_of(Secret(target.keys().secret()), restic::kClusterRepository));
  run.arguments.emplace_back("--no-lock");

  std::string place = target.settings().target();
  place.erase(place.find_last_not_of('/') + 1);
  if (target.settings().target().starts_with("s3://")) {
    const std::string region = flags.text("s3-region", "us-east-1");
    std::string endpoint = flags.text("s3-endpoint", std::format("https://s3.{}.amazonaws.com", region));
    endpoint.erase(endpoint.find_last_not_of('/') + 1);
    place = std::format("s3:{}{}", endpoint, place.substr(std::min(place.size(), std::string_view("s3:/").size())));
    run.arguments.insert(run.arguments.end(), {"--option=s3.bucket-lookup=path", "--option=s3.region=" + region});
  } else if (!place.starts_with('/')) {
    return {Code::kInvalid, "the target must be an absolute directory or s3://BUCKET/PREFIX"};
  }
  run.arguments.push_back(std::format("--repo={}/{}", place, restic::kClusterRepository));
  if (flags.given("s3-ca-file")) run.arguments.push_back("--cacert=" + flags.text("s3-ca-file"));

  for (const char* name : {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "HTTP_PROXY",
                           "http_proxy", "HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"}) {
    if (const auto found = environment.find(name); found != environment.end())
      run.environment.emplace_back(std::format("{}={}", name, found->second));
  }
  return run;
}

Step fetch_state(Context& context, const Flags& flags, const schema::BackupSetupRequest& target, std::string scratch) {
  STEPPE_CO_TRY_VOID(co_await restic::check_installed(context.loop(), {}));
  STEPPE_CO_TRY(restic::Run list, run_on_state(context.environment(), flags, target, {"snapshots", "--json"}));
  list.scratch = scratch;
  STEPPE_CO_TRY(const std::string json, co_await restic::run_program(context.loop(), std::move(list),
                                                                     io::Deadline::in(context.loop(), kListLimit)));
  STEPPE_CO_TRY(const std::vector<schema::Backup> backups, restic::parse_backups(json));
  STEPPE_CO_TRY(const schema::Backup backup, restic::choose_backup(backups, flags.text("backup")));
  context.ui().text(std::format("Rebuilding from backup {} of {} ({})\n", short_id(backup.id(), false),
                                date(backup.time()), age(backup.time(), context.now_ns(), false)));

  STEPPE_CO_TRY(restic::Run fetch, run_on_state(context.environment(), flags, target,
                                                {"restore", "--quiet", "--target", scratch + "/state", backup.id()}));
  fetch.scratch = scratch;
  STEPPE_CO_TRY_VOID(co_await restic::run_program(context.loop(), std::move(fetch), {}));
  co_return Result<>();
}

Step rebuild_from(Context& context, const Flags& flags, const schema::BackupSetupRequest& target, std::string scratch) {
  STEPPE_CO_TRY_VOID(co_await fetch_state(context, flags, target, scratch));

  std::vector<std::string> words{flags.on("drill") ? "-drill" : "-old-cluster-is-gone",
                                 std::format("-recovery-key={}/state/{}", scratch, restic::kRecoveryKeyFile),
                                 std::format("-content={}/state", scratch)};
  if (flags.on("replace-member")) words.emplace_back("-replace-member");
  for (const char* name : {"config-dir", "data-dir", "advertise", "name"}) {
    if (flags.given(name)) words.push_back(std::format("-{}={}", name, flags.text(name)));
  }
  words.push_back(std::format("{}/state/{}", scratch, restic::kStateFile));

  std::vector<Command> secure;
  add_secure_commands(secure);
  const auto restore = std::ranges::find(secure, "cluster restore", &Command::name);
  STEPPE_ASSERT(restore != secure.end());
  STEPPE_CO_TRY(const Flags of_restore, Flags::parse(restore->flags, words));
  co_return co_await cluster_restore(context, of_restore);
}

}  // namespace

io::Task<int> backup_password(Context& context, const Flags& flags) {
  std::string_view path = flags.words().size() == 1 ? std::string_view(flags.words()[0]) : "";
  if (path.ends_with('/')) path.remove_suffix(1);
  const size_t depth = split(path, '/').size();
  if (path != restic::kClusterRepository && (!path.starts_with("homes/") || depth < 3 || depth > 4)) {
    co_return misused(context,
                      "This command takes one argument: a repository's path below the target, such as "
                      "cluster or homes/default/db.main.0");
  }

  const Result<Secret> secret = read_backup_secret(flags);
  if (!secret.ok()) co_return misused(context, secret.error().message());
  const Result<Secret> password = restic::password_of(*secret, path);
  if (!password.ok()) co_return fail(context, "deriving the password", password.error());
  context.ui().line(password->reveal());
  co_return 0;
}

io::Task<int> backup_rebuild(Context& context, const Flags& flags) {
  const Result<schema::BackupSetupRequest> target = backup_target_of(context.environment(), flags, {});
  if (!target.ok()) co_return misused(context, target.error().message());
  if (!flags.given("secret")) co_return misused(context, "-secret must name the file with the secret of the backups");
  if (flags.on("drill") == flags.on("old-cluster-is-gone")) {
    co_return misused(context,
                      "Give either -old-cluster-is-gone, which takes over the old cluster's members, or "
                      "-drill, which leaves them alone");
  }

  const auto temporary = context.environment().find("TMPDIR");
  const bool is_given = temporary != context.environment().end() && !temporary->second.empty();
  const Result<std::string> scratch =
      co_await restic::make_scratch(context.loop(), context.rng(), is_given ? temporary->second : std::string("/tmp"));
  if (!scratch.ok()) co_return fail(context, "rebuilding the cluster", scratch.error());

  const Result<> rebuilt = co_await rebuild_from(context, flags, *target, *scratch);
  const Result<> removed = co_await restic::remove_scratch(context.loop(), *scratch);
  if (!removed.ok())
    context.ui().warn(std::format("Delete {}, which has the recovery key: {}", *scratch, removed.error().message()));
  if (!rebuilt.ok()) co_return fail(context, "rebuilding the cluster", rebuilt.error());

  context.ui().line("\nBackups are paused: this cluster only reads the target.");
  if (flags.on("drill")) co_return 0;
  context.ui().line(std::format(
      "When the other hosts have joined, `{0} backup restore -all` brings the data back,\n"
      "and `{0} backup resume` lets this cluster write backups. Jobs with data wait until they are restored.\n"
      "A reinstalled host gets its old name with a token of `{0} cluster token create -name NAME`.",
      context.program()));
  co_return 0;
}

}  // namespace steppe::cli
