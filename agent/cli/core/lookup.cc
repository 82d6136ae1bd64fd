#include <unistd.h>

#include <algorithm>
#include <format>
#include <ranges>
#include <span>
#include <tuple>

#include "agent/cli/core/advice.h"
#include "agent/cli/core/command.h"
#include "agent/model/node_names/named_node.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/terminal.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::cli {

namespace {

// Whether some UUID begins like this.
bool may_begin_an_id(std::string_view prefix) {
  size_t digits = 0, hyphens = 0;
  for (const char c : prefix) {
    if (c == '-') ++hyphens;
    else if ((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')) ++digits;
    else return false;
  }
  return digits <= 32 && hyphens <= 4;
}

// Prefix lookups of UUIDs need an even number of digits.
std::string even_prefix(std::string prefix) {
  const auto digits = static_cast<size_t>(std::ranges::count_if(prefix, [](char c) { return c != '-'; }));
  if (digits % 2 == 0) return prefix;
  while (prefix.back() == '-') prefix.pop_back();
  prefix.pop_back();
  return prefix;
}

Error nothing(std::string_view kind, std::string_view prefix) {
  return {Code::kNotFound, std::format("No {} with prefix or id \"{}\" found", kind, prefix)};
}

// Names of what was found, when it is more than one.
Error several(std::string_view kind, const std::vector<Row>& rows) {
  return {Code::kInvalid, std::format("Prefix matched multiple {}\n\n{}", kind, table(rows))};
}

}  // namespace

io::Task<Result<std::string>> find_alloc(Context& context, std::string prefix) {
  if (prefix.size() < 2) co_return Error(Code::kInvalid, "Alloc ID must contain at least two characters.");
  prefix = lower(prefix);
  if (!may_begin_an_id(prefix)) co_return nothing("allocation(s)", prefix);
  http::Query query;
  query.add("prefix", even_prefix(prefix));
  query.add("namespace", context.options().space.empty() ? "*" : context.options().space);
  schema::AllocListReply reply;
  STEPPE_CO_TRY_VOID((co_await context.get_into("/v1/allocations", std::move(query), &reply, "Allocations")).wrap("Error querying allocation"));
  std::vector<Row> rows{{"ID", "Node ID", "Task Group", "Version", "Desired", "Status"}};
  std::string id;
  for (const schema::AllocListStub& stub : reply.allocations()) {
    if (!stub.id().starts_with(prefix)) continue;
    id = stub.id();
    rows.push_back({short_id(stub.id(), false), short_id(stub.node_id(), false), stub.task_group(), std::to_string(stub.job_version()), stub.desired_status(), stub.client_status()});
  }
  if (rows.size() == 1) co_return nothing("allocation(s)", prefix);
  if (rows.size() > 2) co_return several("allocations", rows);
  co_return id;
}

namespace {

auto rank_of_alloc(const schema::AllocListStub& stub) { return std::tuple(stub.client_status() == "running", stub.client_status() != "pending", stub.create_index()); }

// The job's allocations name their nodes, so this needs no right to read nodes.
io::Task<Result<std::string>> alloc_on_node(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const JobName name, co_await find_job(context, flags.words()[0]));
  schema::JobAllocationsReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into(std::format("/v1/job/{}/allocations", http::percent_encode(name.id)), in_space(name.space),
                                               &reply, "Allocations"));

  const std::string node = flags.text("node"), group = flags.text("group"), task = flags.text("task");
  const auto rank = [&](const schema::AllocListStub& stub) { return std::tuple(stub.task_states().contains(task), rank_of_alloc(stub)); };
  const schema::AllocListStub* best = nullptr;
  for (const schema::AllocListStub& stub : reply.allocations()) {
    if (!model::is_on_named_node(stub, node) || (!group.empty() && stub.task_group() != group)) continue;
    if (best == nullptr || rank(stub) > rank(*best)) best = &stub;
  }
  if (best != nullptr) co_return best->id();
  co_return Error(Code::kNotFound, std::format("The job \"{}\" has no allocation{} on the node \"{}\"", name.id,
                                               group.empty() ? "" : " of the group " + printable(group), printable(node)));
}

}  // namespace

io::Task<Result<std::string>> alloc_of(Context& context, const Flags& flags) {
  const std::string& word = flags.words()[0];
  if (flags.given("node")) co_return co_await alloc_on_node(context, flags);
  if (flags.on("job")) {
    STEPPE_CO_TRY(JobName name, co_await find_job(context, word));
    co_return co_await alloc_of_job(context, std::move(name), flags.text("group"));
  }

  Result<std::string> id = co_await find_alloc(context, word);
  if (id.ok() || id.error().code() != Code::kNotFound) co_return id;
  const Result<JobName> job = co_await find_job(context, word);
  if (!job.ok() || job->id != word) co_return id;
  co_return Error(Code::kNotFound, std::format("{}\n\"{}\" is a job: put -job before its name", id.error().message(), word));
}

namespace {

// Returns a running allocation, or else the newest; "" if the job has none.
io::Task<Result<std::string>> own_alloc_of_job(Context& context, JobName name, std::string group) {
  schema::JobAllocationsReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into(std::format("/v1/job/{}/allocations", http::percent_encode(name.id)), in_space(name.space), &reply, "Allocations"));

  const schema::AllocListStub* best = nullptr;
  for (const schema::AllocListStub& stub : reply.allocations()) {
    if ((group.empty() || stub.task_group() == group) && (best == nullptr || rank_of_alloc(stub) > rank_of_alloc(*best))) best = &stub;
  }
  co_return best == nullptr ? "" : best->id();
}

// Returns the newest runs of a periodic or parameterized job, the newest first.
io::Task<std::vector<std::string>> latest_runs(Context& context, JobName parent) {
  constexpr size_t kMostRuns = 10;
  http::Query query = in_space(parent.space);
  query.add("prefix", parent.id + "/");
  schema::JobListReply reply;
  (void)co_await context.get_into("/v1/jobs", std::move(query), &reply, "Jobs");

  std::map<uint64_t, std::string, std::greater<>> runs;
  for (const schema::JobListStub& stub : reply.jobs()) {
    if (stub.parent_id() == parent.id) runs[stub.create_index()] = stub.id();
  }
  std::vector<std::string> ids;
  std::ranges::copy(runs | std::views::values | std::views::take(kMostRuns), std::back_inserter(ids));
  co_return ids;
}

}  // namespace

io::Task<Result<std::string>> alloc_of_job(Context& context, JobName name, std::string group) {
  STEPPE_CO_TRY(std::string id, co_await own_alloc_of_job(context, name, group));
  if (!id.empty()) co_return id;

  const std::vector<std::string> runs = co_await latest_runs(context, name);
  for (const std::string& run : runs) {
    const JobName child{run, name.space};
    STEPPE_CO_TRY(id, co_await own_alloc_of_job(context, child, group));
    if (id.empty()) continue;

    context.ui().warn(std::format("Using the latest run, {}", run));
    co_return id;
  }
  co_return Error(Code::kNotFound, std::format("No allocations for job \"{}\" found", name.id));
}

namespace {

// Lists only the nodes whose ids begin with `word` where that decides, since the list of a large cluster is long.
io::Task<Result<schema::NodeListReply>> nodes_to_choose_from(Context& context, std::string word) {
  schema::NodeListReply reply;
  const std::string prefix = lower(word);
  if (prefix.size() >= model::kShortNodeId && may_begin_an_id(prefix)) {
    http::Query query;
    query.add("prefix", even_prefix(prefix));
    STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/nodes", std::move(query), &reply, "Nodes"));

    const auto matches = [&](const schema::NodeListStub& stub) { return stub.id().starts_with(prefix); };
    if (std::ranges::any_of(reply.nodes(), matches)) co_return reply;
    reply.Clear();
  }

  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/nodes", {}, &reply, "Nodes"));
  co_return reply;
}

}  // namespace

io::Task<Result<std::string>> find_node(Context& context, std::string prefix) {
  STEPPE_CO_TRY(const schema::NodeListReply reply, co_await nodes_to_choose_from(context, prefix));
  std::vector<model::NamedNode> nodes;
  for (const schema::NodeListStub& stub : reply.nodes())
    nodes.push_back({stub.id(), stub.name(), stub.status() == "down", stub.create_index()});

  const model::NodeWord word{prefix};
  const std::vector<std::string> ids = co_await nodes_meant(context, nodes, word);
  if (ids.size() == 1) co_return ids.front();
  if (ids.empty() && prefix.size() < word.min_id_prefix)
    co_return Error(Code::kInvalid, "Node ID must contain at least two characters.");
  if (ids.empty()) co_return nothing("node(s)", prefix);

  std::vector<Row> rows{{"ID", "DC", "Name", "Status"}};
  for (const schema::NodeListStub& stub : reply.nodes()) {
    if (std::ranges::binary_search(ids, stub.id()))
      rows.push_back({short_id(stub.id(), false), stub.datacenter(), stub.name(), stub.status()});
  }
  co_return several("nodes", rows);
}

io::Task<Result<std::string>> find_eval(Context& context, std::string prefix) {
  if (prefix.size() < 2) co_return Error(Code::kInvalid, "Identifier must contain at least two characters.");
  prefix = lower(prefix);
  if (!may_begin_an_id(prefix)) co_return nothing("evaluation(s)", prefix);
  http::Query query;
  query.add("prefix", even_prefix(prefix));
  query.add("namespace", context.options().space.empty() ? "*" : context.options().space);
  schema::EvalListReply reply;
  STEPPE_CO_TRY_VOID((co_await context.get_into("/v1/evaluations", std::move(query), &reply, "Evaluations")).wrap("Error querying evaluation"));
  std::vector<Row> rows{{"ID", "Priority", "Triggered By", "Status", "Placement Failures"}};
  std::string id;
  for (const schema::Evaluation& eval : reply.evaluations()) {
    if (!eval.id().starts_with(prefix)) continue;
    id = eval.id();
    rows.push_back({short_id(eval.id(), false), std::to_string(eval.priority()), eval.triggered_by(), eval.status(), eval.failed_tg_allocs().empty() ? "false" : "true"});
  }
  if (rows.size() == 1) co_return nothing("evaluation(s)", prefix);
  if (rows.size() > 2) co_return several("evaluations", rows);
  co_return id;
}

io::Task<Result<std::string>> find_deployment(Context& context, std::string prefix) {
  if (prefix.size() < 2) co_return Error(Code::kInvalid, "Deployment ID must contain at least two characters.");
  prefix = lower(prefix);
  const Error none(Code::kNotFound, std::format("Error retrieving deployment: Deployment ID \"{}\" matched no deployments", prefix));
  if (!may_begin_an_id(prefix)) co_return none;
  http::Query query;
  query.add("prefix", even_prefix(prefix));
  query.add("namespace", context.options().space.empty() ? "*" : context.options().space);
  schema::DeploymentListReply reply;
  STEPPE_CO_TRY_VOID((co_await context.get_into("/v1/deployments", std::move(query), &reply, "Deployments")).wrap("Error retrieving deployment"));
  std::vector<Row> rows{{"ID", "Job ID", "Job Version", "Status", "Description"}};
  std::string id;
  for (const schema::Deployment& deployment : reply.deployments()) {
    if (!deployment.id().starts_with(prefix)) continue;
    id = deployment.id();
    rows.push_back({short_id(deployment.id(), false), deployment.job_id(), std::to_string(deployment.job_version()), deployment.status(), deployment.status_description()});
  }
  if (rows.size() == 1) co_return none;
  if (rows.size() > 2) co_return several("deployments", rows);
  co_return id;
}

io::Task<Result<JobName>> find_job(Context& context, std::string prefix, std::string filter) {
  http::Query query;
  if (!filter.empty()) query.add("filter", std::move(filter));
  query.add("prefix", prefix);
  if (context.options().space.empty()) query.add("namespace", "*");
  schema::JobListReply reply;
  Result<> listed = co_await context.get_into("/v1/jobs", std::move(query), &reply, "Jobs");
  // A token may be allowed to act on jobs and not to list them: then the word is the whole id.
  const bool unlisted = !listed.ok() && listed.error().message().contains("403 (Permission denied");
  if (unlisted && context.options().space != "*") co_return JobName{prefix, context.options().space};
  STEPPE_CO_TRY_VOID(std::move(listed).wrap(std::format("Error querying job prefix \"{}\"", prefix)));
  const auto name_of = [](const schema::JobListStub& stub) { return JobName{stub.id(), stub.namespace_()}; };
  if (std::ranges::count(reply.jobs(), prefix, &schema::JobListStub::id) == 1) co_return name_of(*std::ranges::find(reply.jobs(), prefix, &schema::JobListStub::id));
  if (reply.jobs().empty()) co_return Error(Code::kNotFound, std::format("No job(s) with prefix or ID \"{}\" found", prefix));
  if (reply.jobs_size() == 1) co_return name_of(reply.jobs(0));
  // Without a namespace all are looked through: shown are theirs where they are of several.
  const bool one_space = std::ranges::all_of(reply.jobs(), [&](const schema::JobListStub& stub) { return stub.namespace_() == reply.jobs(0).namespace_(); });
  co_return Error(Code::kInvalid, std::format("Prefix \"{}\" matched multiple jobs\n\n{}", prefix, show_jobs(reply.jobs(), !one_space || context.options().space == "*")));
}

io::Task<Result<std::optional<schema::Deployment>>> latest_deployment(Context& context, JobName name) {
  STEPPE_CO_TRY(const std::string body, co_await context.get(std::format("/v1/job/{}/deployment", http::percent_encode(name.id)), in_space(name.space)));
  std::optional<schema::Deployment> latest;
  if (body != "null") STEPPE_CO_TRY_VOID(cli::read_answer(body, &latest.emplace()));
  co_return latest;
}

http::Query in_space(const std::string& space) {
  http::Query query;
  if (!space.empty()) query.add("namespace", space);
  return query;
}

namespace {

// Texts of servers and of files: without what would drive the terminal, or leave blank lines on it.
std::string tidy(std::string_view text) {
  std::string out;
  for (const std::string_view line : split(trim(text), '\n')) {
    if (!out.empty()) out.push_back('\n');
    for (const std::string_view cell : split(line, '\t')) {
      if (cell.data() != line.data()) out.push_back('\t');
      out += printable(cell);
    }
  }
  return out;
}

}  // namespace

void tell_next_page(Context& context) {
  if (context.next_token().empty()) return;
  std::string line = context.program();
  for (size_t i = 0; i < context.line().size(); ++i) {
    const std::string& word = context.line()[i];
    const bool token = word.starts_with("-page-token") || word.starts_with("--page-token");
    if (!token) line += " " + word;
    else if (!word.contains('=')) ++i;
  }
  context.ui().line(std::format("\nResults have been paginated. To get the next page run:\n\n{} -page-token {}", line, context.next_token()));
}

int fail(Context& context, std::string_view doing, const Error& error) {
  context.ui().error(std::format("Error {}: {}", doing, tidy(error.message())));
  context.note_failure(error.message());
  advise(context, error.message());
  return 1;
}

int usage(Context& context, std::string_view what) {
  context.note_failure(what);
  context.ui().error(tidy(what));
  advise(context, what);
  return 1;
}

int misused(Context& context, std::string_view what) {
  usage(context, what);
  return usage(context, std::format("For additional help try '{} {} -help'", context.program(), context.command()));
}

DataUse data_use(const Context& context) { return context.output_template().empty() ? DataUse::kJson : DataUse::kTemplate; }

int print_value(Context& context, const gotemplate::Value& data) {
  const std::string& form = context.output_template();
  const Result<std::string> text = form.empty() ? Result<std::string>(data_json(data)) : render_data(form, data);
  if (!text.ok()) return fail(context, "formatting the data", text.error());
  if (form.empty()) context.ui().line(*text);
  else context.ui().document(*text + '\n');
  return 0;
}

int print_data(Context& context, std::string_view json, std::string_view type) {
  const Result<gotemplate::Value> data = read_api_data(json, type, data_use(context));
  return data.ok() ? print_value(context, *data) : fail(context, "reading the answer", data.error());
}

io::Task<Result<gotemplate::Value>> get_data(Context& context, std::string path, http::Query query, std::string_view type) {
  STEPPE_CO_TRY(const std::string answer, co_await context.get(std::move(path), std::move(query)));
  co_return read_api_data(answer, type, data_use(context)).wrap("answer of the agent");
}

io::Task<int> print_api(Context& context, std::string_view doing, std::string path, http::Query query, std::string_view type) {
  const Result<std::string> answer = co_await context.get(std::move(path), std::move(query));
  if (!answer.ok()) co_return fail(context, doing, answer.error());
  co_return print_data(context, *answer, type);
}

io::Task<int> print_list(Context& context, const Flags& flags, std::string_view doing, std::string path, std::string_view type,
                         std::vector<ApiColumn> columns, std::string_view none) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> answer = co_await get_data(context, std::move(path), {}, type);
  if (!answer.ok()) co_return fail(context, doing, answer.error());
  if (flags.on("json")) co_return print_value(context, *answer);
  std::vector<Row> rows;
  for (const gotemplate::Value& one : answer->list() == nullptr ? gotemplate::List() : *answer->list()) {
    Row& row = rows.emplace_back();
    for (const ApiColumn& column : columns) {
      const gotemplate::Value& value = field(one, column.field);
      row.push_back(value.text() == nullptr ? data_json(value) : *value.text());
    }
  }
  std::ranges::sort(rows);
  Row& head = *rows.emplace(rows.begin());
  for (const ApiColumn& column : columns) head.emplace_back(column.title);
  context.ui().line(rows.size() == 1 ? std::string(none) : table(rows));
  co_return 0;
}

int write_example(Context& context, const Flags& flags, const std::string& path, std::string_view text, std::string_view what) {
  const Result<> made = io::create_path(path, text);
  if (!made.ok() && made.error().code() == Code::kExists) return usage(context, std::format("File \"{}\" already exists", path));
  if (!made.ok()) return fail(context, "writing the example", made.error());
  if (!flags.on("quiet")) context.ui().line(std::format("Example {} specification written to {}", what, path));
  return 0;
}

io::Task<Result<bool>> confirm(Context& context, std::string question) {
  static constexpr size_t kLongestAnswer = 64;
  context.ui().text(printable(question) + " [y/N] ");
  std::string answer;
  while (!answer.ends_with('\n') && answer.size() < kLongestAnswer) {
    // One at a time: what follows the line may answer the next question.
    std::byte one{};
    STEPPE_CO_TRY(const size_t count, co_await read_input(context.loop(), STDIN_FILENO, std::span(&one, 1), {}));
    if (count == 0 && answer.empty()) co_return Error(Code::kUnavailable, "nobody answers on standard input");
    if (count == 0) break;
    answer.push_back(static_cast<char>(one));
  }
  if (lower(trim(answer)) == "yes") context.ui().line("For confirmation, a single 'y' is needed.");
  co_return trim(answer) == "y";
}

}  // namespace steppe::cli
