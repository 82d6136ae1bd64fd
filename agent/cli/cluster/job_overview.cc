#include "agent/cli/cluster/job_overview.h"

#include <format>

#include "agent/schema/overview.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::string with_remarks(const std::string& text, std::vector<std::string> remarks) {
  std::erase(remarks, "");
  return remarks.empty() ? text : std::format("{} ({})", text, join(remarks, "; "));
}

std::vector<Row> overview_rows(const schema::JobOverviewReply& job, int64_t now_ns, const Flags& flags) {
  std::vector<Row> rows{{"State", with_remarks(job.state(), {job.detail()})}};

  for (const schema::OverviewAddress& one : job.addresses())
    rows.push_back(
        {"Address", with_remarks(one.address(), {one.kind() == "floating" ? "floating" : one.label(), one.problem()})});
  if (job.more_addresses() > 0) rows.push_back({"Address", std::format("and {} more", job.more_addresses())});
  if (job.addresses().empty()) rows.push_back({"Address", "none"});

  for (const schema::OverviewVersion& one : job.versions()) {
    rows.push_back({"Version", std::format("{}, {}, {}", one.version(), one.origin(),
                                           age(one.submit_time(), now_ns, flags.on("verbose")))});
    if (!flags.on("verbose")) break;
  }

  for (const schema::OverviewData& one : job.data()) {
    rows.push_back({"Data", job.data_size() > 1 ? one.name() + ": " + one.place() : one.place()});
    rows.push_back({"At Risk", one.at_risk()});
    rows.push_back({"Backup", one.backup()});
  }
  if (job.more_data() > 0) rows.push_back({"Data", std::format("and {} more, at no greater risk", job.more_data())});
  if (job.data().empty()) rows.push_back({"Data", "none"});

  std::vector<std::string> secrets;
  for (const schema::OverviewSecret& one : job.secrets())
    secrets.push_back(with_remarks(one.path(), {one.missing() ? "missing" : ""}));
  if (!secrets.empty()) rows.push_back({"Secrets", join(secrets, ", ")});
  return rows;
}

}  // namespace

io::Task<void> print_overview(Context& context, const Flags& flags) {
  if (flags.on("json") || flags.words().size() != 1 || context.program() == "nomad") co_return;
  const Result<JobName> name = co_await find_job(context, flags.words()[0]);
  if (!name.ok()) co_return;

  schema::JobOverviewReply job;
  const std::string path = std::format("/v1/job/{}/overview", http::percent_encode(name->id));
  const Result<> got = co_await context.get_into(path, in_space(name->space), &job);
  // Nomad takes the path for the job "NAME/overview", which may exist.
  if (got.ok() && !job.state().empty())
    context.ui().line(key_values(overview_rows(job, context.now_ns(), flags)) + "\n");
}

}  // namespace steppe::cli
