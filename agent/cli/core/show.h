#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>

namespace steppe::schema {
class AllocMetric;
class AllocListStub;
class Deployment;
class Job;
class JobDiff;
class JobListStub;
class JobSummary;
class NodeListStub;
}  // namespace steppe::schema

namespace google::protobuf {
template <class T>
class RepeatedPtrField;
}

namespace steppe::cli {

// A message's map in the order of its keys: as it stands it has none.
template <class Map>
std::map<std::string, typename Map::mapped_type> sorted(const Map& map) {
  return {map.begin(), map.end()};
}

// As tables show it: "true" or "false".
inline std::string show_flag(bool value) { return value ? "true" : "false"; }

// Why nodes were not taken, line by line ("* Constraint ... filtered 1 node"), each after `indent`; with `scores` the
// table of the best nodes too.
std::string show_metric(const schema::AllocMetric& metric, bool scores, std::string_view indent);
// What stands above those reasons: "Task Group "web" (failed to place 2 allocations):".
std::string failed_group(std::string_view group, const schema::AllocMetric& metric);

// `whole_ids` shows them so without the other columns of `verbose`. With their `job`: and when they are ended, where it says.
std::string show_allocs(const google::protobuf::RepeatedPtrField<schema::AllocListStub>& stubs, int64_t now_ns, bool verbose, bool whole_ids = false, const schema::Job* job = nullptr);
std::string show_jobs(const google::protobuf::RepeatedPtrField<schema::JobListStub>& stubs, bool with_namespace);
std::string show_nodes(const google::protobuf::RepeatedPtrField<schema::NodeListStub>& stubs, bool verbose);
// `with_job` says whose it is, too.
std::string show_deployment(const schema::Deployment& deployment, bool verbose, bool with_job = false);
std::string show_summary(const schema::JobSummary& summary);

// The last lines of a log, looked at twice: how many at the beginning of `now` were there `before` already.
size_t lines_known(std::span<const std::string> before, std::span<const std::string> now);

// "9m52s from now", seen from now on; empty for a time that is over.
std::string time_left(int64_t unix_ns, int64_t now_ns);

// When a periodic job is launched next, "2026-11-21T11:20:00Z (27h3m55s from now)"; empty: never, or it is not periodic.
std::string show_next_launch(const schema::Job& job, int64_t now_ns);

// When an allocation of a group with `max_run_duration` is ended; empty for other groups.
std::string show_run_deadline(const schema::Job& job, std::string_view group, int64_t created_ns, int64_t now_ns, bool verbose);

class Ui;
// A diff as `job plan` shows it, coloured by the Ui.
std::string show_diff(const schema::JobDiff& diff, bool verbose, const Ui& ui);

}  // namespace steppe::cli
