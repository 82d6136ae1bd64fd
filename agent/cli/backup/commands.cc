#include "agent/cli/backup/commands.h"

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/volumes/restic/repository.h"
#include "init/base/saved_text.h"

namespace steppe::cli {
namespace {

constexpr Spec kBackupSecret{"secret", kText, "the file with the secret that setup printed; - is standard input"};
constexpr Spec kBackupId{"backup", kText, "the backup's id (default: the latest)"};
constexpr Spec kBackupDetach{"detach", kSwitch, "return at once"};

std::vector<Spec> with_target_flags(std::vector<Spec> more) {
  return with(std::move(more), {{"s3-endpoint", kText, "URL of the S3 server (default: Amazon's)"},
                                {"s3-region", kText, "the bucket's region (default us-east-1)"},
                                {"s3-ca-file", kText, "certificate authority of the S3 server"},
                                kBackupSecret});
}

}  // namespace

void add_backup_commands(std::vector<Command>& all) {
  const std::vector<Spec> setup = with_target_flags({
      {"interval", kText, "time between backups (default 6h)"},
      {"prune-interval", kText, "time between checks and prunings of a repository (default 24h)"},
      {"verify-interval", kText, "time between trial restores of a repository, or 0 for none (default 24h)"},
      {"verify-size", kText, "the most that one trial restores (default 1GiB)"},
      {"keep-last", kText, "keep this many of the latest backups (default 8)"},
      {"keep-daily", kText, "and the last one of this many days (default 7)"},
      {"keep-weekly", kText, "of this many weeks (default 4)"},
      {"keep-monthly", kText, "and of this many months (default 6)"},
      {"edge", kSwitch, "back up the volumes of edge nodes; -edge=false leaves them out"},
      {"new-secret", kSwitch, "change the secret, and keep the backups"},
      {"no-sample", kSwitch, "do not have each node save and restore a sample"},
      kConsent,
      kBackupDetach,
  });
  const std::vector<Spec> restore{
      {"all", kSwitch, "restore each instance whose data no node has, in all namespaces"},
      kBackupId,
      {"instance", kText, "only this group, GROUP[INDEX], or the volume of this node"},
      {"node", kText, "restore onto this node (default: the home if it is up)"},
      {"overwrite", kSwitch, "replace the data that the job has now"},
      {"partial", kSwitch, "accept a backup that lacks a volume"},
      {"beside", kSwitch, "restore into new named volumes, and leave the job as it is"},
      {"from", kText, "take the backups of this other job"},
      {"from-namespace", kText, "take the backups of the job in this namespace"},
      {"cancel", kSwitch, "end the job's running restore, or dismiss one that has failed"},
      kBackupDetach,
  };
  const std::vector<Spec> rebuild = with_target_flags({
      kBackupId,
      {"old-cluster-is-gone", kSwitch, "take the old cluster's place: its members come here"},
      {"replace-member", kSwitch, "take the name of a lost client, which locks that client out"},
      {"drill", kSwitch, "only try the backup: attract no member, and run no task"},
      {"config-dir", kText, "the agent's configuration, /etc/steppe.d by default"},
      {"data-dir", kText, "the agent's state; by default as configured, or /var/lib/steppe"},
      {"advertise", kText, "the address by which the others reach this host"},
      {"name", kText, "the agent's name, the host's by default"},
  });

  add_rows(
      all,
      {{"backup", "", "back up the cluster's state and all data with restic"},
       {"backup disable", "", "stop making backups; the saved ones stay", {}, backup_disable},
       {"backup list", "[job]", "list the backups of a job or volume, or of the cluster's state", {kJson}, backup_list},
       {"backup password", "<repository>", "print a repository's password, offline", {kBackupSecret}, backup_password},
       {"backup pause", "", "neither write to the target nor prune it", {}, backup_pause},
       {"backup prune", "<job>", "remove the expired backups that stay because a volume shrank", {}, backup_prune},
       {"backup rebuild", "<target>", "make this blank host the first server of a backup's cluster", rebuild,
        backup_rebuild},
       {"backup restore", "<job>", "bring a job's data, or a volume, back from a backup", restore, backup_restore},
       {"backup resume",
        "",
        "write backups again, after a pause or a restore of the cluster",
        {kConsent},
        backup_resume},
       {"backup run", "[job]", "back up a job or volume, or everything, now", {kBackupDetach}, backup_run},
       {"backup setup", "[target]", "back up to a directory or s3://BUCKET/PREFIX, or change the given settings", setup,
        backup_setup},
       {"backup status", "[job]", "show the latest backups, and what has failed", {kJson}, backup_show_status},
       {"backup verify", "[job]", "restore the latest backups into scratch space, and check them", {}, backup_verify}});
}

BackupScope BackupScope::of_job(const std::string& space, const std::string& job) {
  return {"/v1/job/" + http::percent_encode(job) + "/backups", in_space(space)};
}

BackupScope BackupScope::of_words(const Flags& flags) {
  return flags.words().empty() ? BackupScope() : of_job("", flags.words()[0]);
}

io::Task<Result<schema::BackupStatusReply>> await_backups(Context& context, BackupScope scope,
                                                          std::function<bool(const schema::BackupStatusReply&)> done) {
  constexpr Duration kPatience = std::chrono::minutes(2);
  for (MonoTime answered = context.loop().now();;) {
    schema::BackupStatusReply status;
    const Result<> got = co_await context.get_into(scope.path, scope.query, &status);
    if (got.ok() && done(status)) co_return status;
    if (got.ok()) answered = context.loop().now();

    const bool is_refused = !got.ok() && (got.error().code() == Code::kDenied || got.error().code() == Code::kInvalid);
    if (is_refused || context.loop().now() - answered > kPatience) co_return got.error();
    co_await context.await_news(std::chrono::milliseconds(500));
  }
}

Result<Secret> read_backup_secret(const Flags& flags) {
  STEPPE_TRY(const std::string text, read_secret_file("-secret", flags.text("secret"), Bytes::kib(4), Input::kText));
  return restic::parse_secret(bare_token(text)).wrap("-secret");
}

Result<schema::BackupSetupRequest> backup_target_of(Environment environment, const Flags& flags,
                                                    const schema::BackupSettings& before) {
  if (flags.words().size() > 1 || (flags.words().empty() && before.target().empty()))
    return {Code::kInvalid, "This command takes one argument: a directory or s3://BUCKET/PREFIX"};

  schema::BackupSetupRequest request;
  schema::BackupSettings& settings = *request.mutable_settings();
  settings.set_target(flags.words().empty() ? before.target() : flags.words()[0]);
  const std::string trimmed = settings.target().substr(0, settings.target().find_last_not_of('/') + 1);
  const bool is_same_target = !trimmed.empty() && trimmed == before.target();
  if (is_same_target) settings = before;

  if (flags.given("s3-endpoint")) settings.set_endpoint(flags.text("s3-endpoint"));
  if (flags.given("s3-region")) settings.set_region(flags.text("s3-region"));
  if (flags.given("s3-ca-file")) settings.clear_ca_certificate();
  if (!flags.text("s3-ca-file").empty()) {
    STEPPE_TRY(*settings.mutable_ca_certificate(), read_unchecked_text(flags.text("s3-ca-file"), Bytes::kib(40)));
  }

  schema::BackupKeys& keys = *request.mutable_keys();
  if (flags.given("secret")) {
    STEPPE_TRY(const Secret secret, read_backup_secret(flags));
    keys.set_secret(secret.reveal());
  }
  if (!settings.target().starts_with("s3://")) return request;

  keys.set_access_key_id(environment["AWS_ACCESS_KEY_ID"]);
  keys.set_secret_access_key(environment["AWS_SECRET_ACCESS_KEY"]);
  if (!keys.access_key_id().empty()) keys.set_session_token(environment["AWS_SESSION_TOKEN"]);
  const bool keeps_key = is_same_target && settings.endpoint() == before.endpoint();
  if (keeps_key && keys.access_key_id().empty() && keys.secret_access_key().empty()) return request;
  if (keys.access_key_id().empty() || keys.secret_access_key().empty())
    return {Code::kInvalid, "S3 needs an access key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"};
  return request;
}

}  // namespace steppe::cli
