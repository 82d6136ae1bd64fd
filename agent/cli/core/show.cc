#include "agent/cli/core/show.h"

#include <algorithm>
#include <format>
#include <utility>
#include <vector>

#include "agent/cli/core/name_columns.h"
#include "agent/cli/core/ui.h"
#include "agent/model/cron.h"
#include "agent/model/schedule/pause.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::cli {

size_t lines_known(std::span<const std::string> before, std::span<const std::string> now) {
  while (before.size() > now.size() || !std::ranges::equal(before, now.first(before.size()))) before = before.subspan(1);
  return before.size();
}

std::string time_left(int64_t unix_ns, int64_t now_ns) {
  if (unix_ns <= now_ns) return {};
  const std::string passed = age(now_ns, unix_ns, false);  // "3m55s ago", seen from then
  return passed.substr(0, passed.rfind(' ')) + " from now";
}

std::string show_next_launch(const schema::Job& job, int64_t now_ns) {
  if (!job.has_periodic() || job.stop()) return {};
  const auto next = model::next_launch(job.periodic(), WallTime{now_ns});
  if (!next.ok() || !*next) return {};
  const int64_t seconds = (*next)->unix_ns / 1'000'000'000 - now_ns / 1'000'000'000;
  return std::format("{} ({} from now)", date((*next)->unix_ns), format_duration(std::chrono::seconds(seconds)));
}

std::string show_run_deadline(const schema::Job& job, std::string_view group, int64_t created_ns, int64_t now_ns, bool verbose) {
  const auto found = std::ranges::find(job.task_groups(), group, &schema::TaskGroup::name);
  if (found == job.task_groups().end() || found->max_run_duration() <= 0 || created_ns <= 0) return {};
  const int64_t end = created_ns + std::min(found->max_run_duration(), INT64_MAX - created_ns);
  return verbose || end <= now_ns ? age(end, now_ns, verbose) : time_left(end, now_ns);
}

std::string show_metric(const schema::AllocMetric& metric, bool scores, std::string_view indent) {
  std::vector<std::string> lines;
  const auto add = [&](std::string text) { lines.push_back(std::string(indent) + "* " + std::move(text)); };
  if (metric.nodes_evaluated() == 0) add("No nodes were eligible for evaluation");
  for (const auto& [dc, available] : sorted(metric.nodes_available())) {
    if (available == 0) add(std::format("No nodes are available in datacenter \"{}\"", dc));
  }
  for (const auto& [name, count] : sorted(metric.class_filtered())) add(std::format("Class \"{}\": {} nodes excluded by filter", name, count));
  for (const auto& [name, count] : sorted(metric.constraint_filtered())) add(std::format("Constraint \"{}\": {} nodes excluded by filter", name, count));
  if (metric.nodes_exhausted() > 0) add(std::format("Resources exhausted on {} nodes", metric.nodes_exhausted()));
  for (const auto& [name, count] : sorted(metric.class_exhausted())) add(std::format("Class \"{}\" exhausted on {} nodes", name, count));
  for (const auto& [name, count] : sorted(metric.dimension_exhausted())) add(std::format("Dimension \"{}\" exhausted on {} nodes", name, count));
  for (const std::string& quota : metric.quota_exhausted()) add(std::format("Quota limit hit \"{}\"", quota));
  std::string out = join(lines, "\n");
  if (!scores || metric.score_meta_data().empty()) return out;
  std::vector<Row> rows{{"Node"}};
  for (const auto& [name, value] : sorted(metric.score_meta_data(0).scores())) rows[0].push_back(name);
  rows[0].push_back("final score");
  for (const schema::NodeScoreMeta& meta : metric.score_meta_data()) {
    Row row{meta.node_id()};
    for (size_t i = 1; i + 1 < rows[0].size(); ++i) {
      const auto found = meta.scores().find(rows[0][i]);
      row.push_back(std::format("{:.3g}", found == meta.scores().end() ? 0 : found->second));
    }
    row.push_back(std::format("{:.3g}", meta.norm_score()));
    rows.push_back(std::move(row));
  }
  if (!out.empty()) out.append("\n");
  return out.append(table(rows));
}

std::string failed_group(std::string_view group, const schema::AllocMetric& metric) {
  const int64_t count = metric.coalesced_failures() + 1;
  return std::format("Task Group \"{}\" (failed to place {} allocation{}):", group, count, count == 1 ? "" : "s");
}

namespace {

std::vector<Row> alloc_rows(const google::protobuf::RepeatedPtrField<schema::AllocListStub>& stubs, int64_t now_ns,
                            bool verbose, bool whole_ids, const schema::Job* job) {
  std::vector<Row> rows;
  if (verbose) rows.push_back({"ID", "Eval ID", "Node ID", "Node Name", "Task Group", "Version", "Desired", "Status", "Created", "Modified"});
  else rows.push_back({"ID", "Node ID", "Task Group", "Version", "Desired", "Status", "Created", "Modified"});
  const auto deadline = [&](const schema::AllocListStub& stub) { return job == nullptr ? "" : show_run_deadline(*job, stub.task_group(), stub.create_time(), now_ns, verbose); };
  const bool deadlines = std::ranges::any_of(stubs, [&](const schema::AllocListStub& stub) { return !deadline(stub).empty(); });
  if (deadlines) rows[0].push_back("Max Run Deadline");
  for (const schema::AllocListStub& stub : stubs) {
    Row row{short_id(stub.id(), verbose || whole_ids)};
    if (verbose) row.push_back(stub.eval_id());
    row.push_back(short_id(stub.node_id(), verbose || whole_ids));
    if (verbose) row.push_back(stub.node_name());
    row.insert(row.end(), {stub.task_group(), std::to_string(stub.job_version()), stub.desired_status(), model::shown_status(stub),
                           age(stub.create_time(), now_ns, verbose), age(stub.modify_time(), now_ns, verbose)});
    if (deadlines) row.push_back(deadline(stub));
    rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace

std::string show_allocs(const google::protobuf::RepeatedPtrField<schema::AllocListStub>& stubs, int64_t now_ns,
                        bool verbose, bool whole_ids, const schema::Job* job) {
  return stubs.empty() ? "No allocations placed" : table(alloc_rows(stubs, now_ns, verbose, whole_ids, job));
}

std::string show_named_allocs(const Context& context,
                              const google::protobuf::RepeatedPtrField<schema::AllocListStub>& stubs, bool verbose,
                              const schema::Job* job) {
  // The verbose table has the names already.
  if (verbose || stubs.empty() || !shows_names(context))
    return show_allocs(stubs, context.now_ns(), verbose, false, job);

  std::vector<Row> rows = alloc_rows(stubs, context.now_ns(), false, false, job);
  auto row = rows.begin();
  row->emplace_back("Node Name");
  for (const schema::AllocListStub& stub : stubs) {
    ++row;
    row->push_back(stub.node_name());
  }
  return table(rows);
}

std::string show_jobs(const google::protobuf::RepeatedPtrField<schema::JobListStub>& stubs, bool with_namespace) {
  std::vector<Row> rows{{"ID", "Type", "Priority", "Status", "Submit Date"}};
  if (with_namespace) rows[0].insert(rows[0].begin() + 1, "Namespace");
  for (const schema::JobListStub& job : stubs) {
    std::string type = job.type();
    if (job.periodic()) type += "/periodic";
    if (job.parameterized_job()) type += "/parameterized";
    Row row{job.id(), type, std::to_string(job.priority()), job.stop() ? job.status() + " (stopped)" : job.status(), date(job.submit_time())};
    if (with_namespace) row.insert(row.begin() + 1, job.namespace_());
    rows.push_back(std::move(row));
  }
  return table(rows);
}

std::string show_nodes(const google::protobuf::RepeatedPtrField<schema::NodeListStub>& stubs, bool verbose) {
  std::vector<Row> rows{{"ID", "Node Pool", "DC", "Name", "Class", "Drain", "Eligibility", "Status"}};
  for (const schema::NodeListStub& node : stubs) {
    rows.push_back({short_id(node.id(), verbose), node.node_pool(), node.datacenter(), node.name(), node.node_class(), show_flag(node.drain()), node.scheduling_eligibility(), node.status()});
  }
  return table(rows);
}

std::string show_deployment(const schema::Deployment& deployment, bool verbose, bool with_job) {
  std::vector<Row> about{{"ID", short_id(deployment.id(), verbose)}};
  if (with_job) about.insert(about.end(), {{"Job ID", deployment.job_id()}, {"Job Version", std::to_string(deployment.job_version())}});
  about.insert(about.end(), {{"Status", deployment.status()}, {"Description", deployment.status_description()}});
  std::string out = key_values(about);
  if (deployment.task_groups().empty()) return out;
  const auto groups = sorted(deployment.task_groups());
  const bool canaries = std::ranges::any_of(groups, [](const auto& group) { return group.second.desired_canaries() > 0; });
  const bool reverts = std::ranges::any_of(groups, [](const auto& group) { return group.second.auto_revert(); });
  Row head{"Task Group"};
  if (reverts) head.push_back("Auto Revert");
  if (canaries) head.push_back("Promoted");
  head.push_back("Desired");
  if (canaries) head.push_back("Canaries");
  head.insert(head.end(), {"Placed", "Healthy", "Unhealthy"});
  const bool deadlines = std::ranges::any_of(groups, [](const auto& group) { return group.second.progress_deadline() != 0; });
  if (deadlines) head.push_back("Progress Deadline");
  std::vector<Row> rows{head};
  for (const auto& [name, state] : groups) {
    Row row{name};
    if (reverts) row.push_back(state.auto_revert() ? "true" : "false");
    if (canaries) row.push_back(state.desired_canaries() == 0 ? "N/A" : state.promoted() ? "true" : "false");
    row.push_back(std::to_string(state.desired_total()));
    if (canaries) row.push_back(std::to_string(state.desired_canaries()));
    row.insert(row.end(), {std::to_string(state.placed_allocs()), std::to_string(state.healthy_allocs()), std::to_string(state.unhealthy_allocs())});
    if (deadlines) row.push_back(state.require_progress_by() == 0 ? "N/A" : date(state.require_progress_by()));
    rows.push_back(std::move(row));
  }
  return out.append("\n\nDeployed\n").append(table(rows));
}

std::string show_summary(const schema::JobSummary& summary) {
  std::vector<Row> rows{{"Task Group", "Queued", "Starting", "Running", "Failed", "Complete", "Lost", "Unknown"}};
  for (const auto& [group, counts] : sorted(summary.summary())) {
    rows.push_back({group, std::to_string(counts.queued()), std::to_string(counts.starting()), std::to_string(counts.running()), std::to_string(counts.failed()),
                    std::to_string(counts.complete()), std::to_string(counts.lost()), std::to_string(counts.unknown())});
  }
  return table(rows);
}

namespace {

// Lays a diff out as Nomad's commands do. Names line up behind the longest mark of their level, values behind the longest
// name; what is inside stands two columns further right than its title.
class DiffWriter {
 public:
  DiffWriter(bool verbose, const Ui& ui) : verbose_(verbose), ui_(ui) {}

  std::string take() { return std::string(trim(out_)); }

  void job(const schema::JobDiff& diff) {
    title(diff.type(), 0, 0, std::format("Job: \"{}\"", diff.id()));
    out_ += "\n";
    Widths widths = measure(diff);
    for (const schema::TaskGroupDiff& group : diff.task_groups()) widths.mark = std::max(widths.mark, mark_width(group.type()));
    if (diff.type() == "Edited" || verbose_) inside(diff, 0, widths);
    for (const schema::TaskGroupDiff& one : diff.task_groups()) {
      group(one, widths.mark - mark_width(one.type()));
      out_ += "\n";
    }
  }

 private:
  struct Widths {
    size_t name = 0, mark = 0;
  };

  static size_t mark_width(std::string_view type) { return type == "Edited" ? 4 : type == "Added" || type == "Deleted" ? 2 : 0; }

  template <class Diff>
  static Widths measure(const Diff& diff) {
    Widths widths;
    for (const schema::FieldDiff& field : diff.fields()) widths = {std::max(widths.name, field.name().size()), std::max(widths.mark, mark_width(field.type()))};
    for (const schema::ObjectDiff& object : diff.objects()) widths.mark = std::max(widths.mark, mark_width(object.type()));
    return widths;
  }

  // `indent` before the mark, `gap` behind it.
  void title(std::string_view type, size_t indent, size_t gap, std::string_view text) {
    out_.append(indent, ' ');
    if (type == "Added") out_ += ui_.green("+") + " ";
    if (type == "Deleted") out_ += ui_.red("-") + " ";
    if (type == "Edited") out_ += ui_.yellow("+/-") + " ";
    out_.append(gap, ' ').append(text);
  }

  template <class Notes>
  static std::string notes_of(const Notes& notes) {
    return notes.empty() ? "" : std::format(" ({})", join({notes.begin(), notes.end()}, ", "));
  }

  void group(const schema::TaskGroupDiff& diff, size_t gap) {
    std::vector<std::string> updates;
    for (const auto& [kind, count] : sorted(diff.updates())) updates.push_back(std::format("{} {}", count, kind));
    title(diff.type(), 0, gap, std::format("Task Group: \"{}\"{}\n", diff.name(), notes_of(updates)));
    Widths widths = measure(diff);
    for (const schema::TaskDiff& task : diff.tasks()) widths.mark = std::max(widths.mark, mark_width(task.type()));
    if (diff.type() == "Edited" || verbose_) inside(diff, gap + 2, widths);
    for (const schema::TaskDiff& one : diff.tasks()) {
      task(one, gap + 2, widths.mark - mark_width(one.type()));
      out_ += "\n";
    }
  }

  void task(const schema::TaskDiff& diff, size_t indent, size_t gap) {
    title(diff.type(), indent, gap, std::format("Task: \"{}\"{}", diff.name(), notes_of(diff.annotations())));
    if (diff.type() == "None" || (diff.type() != "Edited" && !verbose_)) return;
    out_ += "\n";
    members(diff, indent + 2, measure(diff));
  }

  template <class Diff>
  void inside(const Diff& diff, size_t indent, Widths widths) {
    members(diff, indent, widths);
    if (!diff.fields().empty() || !diff.objects().empty()) out_ += "\n";
  }

  // The fields, then the objects, with a new line between any two.
  template <class Diff>
  void members(const Diff& diff, size_t indent, Widths widths) {
    bool first = true;
    for (const schema::FieldDiff& one : diff.fields()) {
      if (!std::exchange(first, false)) out_ += "\n";
      field(one, indent, widths);
    }
    for (const schema::ObjectDiff& one : diff.objects()) {
      if (!std::exchange(first, false)) out_ += "\n";
      object(one, indent, widths.mark - mark_width(one.type()));
    }
  }

  void field(const schema::FieldDiff& diff, size_t indent, Widths widths) {
    title(diff.type(), indent, widths.mark - mark_width(diff.type()), diff.name() + ": " + std::string(widths.name - diff.name().size(), ' '));
    const std::string before = quoted(diff.old_value()), after = quoted(diff.new_value());
    out_ += diff.type() == "Edited" ? before + " => " + after : diff.type() == "Deleted" ? before : after;
    out_ += notes_of(diff.annotations());
  }

  void object(const schema::ObjectDiff& diff, size_t indent, size_t gap) {
    title(diff.type(), indent, gap, diff.name() + " {\n");
    members(diff, indent + gap + 2, measure(diff));
    out_.append("\n").append(indent + gap + mark_width(diff.type()), ' ').append("}");
  }

  static std::string quoted(std::string_view text) {
    std::string out;
    json::append_quoted(&out, text);
    return out;
  }

  const bool verbose_;
  const Ui& ui_;
  std::string out_;
};

}  // namespace

std::string show_diff(const schema::JobDiff& diff, bool verbose, const Ui& ui) {
  DiffWriter writer(verbose, ui);
  writer.job(diff);
  return writer.take();
}

}  // namespace steppe::cli
