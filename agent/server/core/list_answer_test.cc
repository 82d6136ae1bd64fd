#include "agent/server/core/list_answer.h"

#include <format>
#include <map>

#include "agent/schema/codec.h"
#include "agent/server/test_cluster.h"

namespace steppe::server {
namespace {

using endpoint::Method;

// A token is the name of the one namespace that it may read.
class TokenIsNamespace final : public endpoint::Resolver {
 public:
  endpoint::Outcome<std::shared_ptr<const endpoint::Identity>> resolve(const Secret& token) const override {
    using enum endpoint::Capability;
    return endpoint::granted_identity("reader", {{token.reveal(), {kListJobs, kReadJob}}, {"", {kNodeRead}}});
  }
};

class Listings : public testing::Test {
 protected:
  Listings() { cluster_.server->add_methods(dispatcher_); }

  // The list's rows as a caller shows them that keeps every run by its name for ever, or as the reply has them.
  io::Task<void> read(Method method, const endpoint::Message& request, endpoint::Listing* listing, std::string& text) {
    endpoint::CallContext context = cluster_.context();
    context.token = Secret(token_);
    context.listing = listing;
    const auto reply = (co_await dispatcher_.call(method, request, context)).value();
    const auto* list = reply->GetDescriptor()->field(1);
    for (int i = 0; i < reply->GetReflection()->FieldSize(*reply, list); ++i)
      text += schema::write_json(reply->GetReflection()->GetRepeatedMessage(*reply, list, i));
    if (listing == nullptr) co_return;
    for (const endpoint::Listing::Run& run : listing->runs) {
      const auto [kept, added] = kept_.try_emplace(run.name);
      for (size_t row = run.begin; added && row < run.end; ++row)
        kept->second += schema::write_json(*listing->make(row));
      text += kept->second;
    }
  }

  std::string same_both_ways(Method method, const endpoint::Message& request) {
    endpoint::Listing listing;
    std::string kept, fresh;
    cluster_.run(read(method, request, &listing, kept));
    cluster_.run(read(method, request, nullptr, fresh));
    EXPECT_TRUE(kept == fresh) << endpoint::row(method).name << " " << request.ShortDebugString();
    return kept;
  }

  void read_every_form(const std::string& node) {
    for (int form = 0; form < 4; ++form) {
      const bool one = form % 2 != 0, other = form / 2 != 0;
      schema::AllocListRequest allocs;
      allocs.set_resources(one);
      allocs.set_task_states(other);
      same_both_ways(Method::kAllocList, allocs);
      schema::JobListRequest jobs;
      jobs.set_meta_fields(one);
      jobs.mutable_query()->set_reverse(other);
      same_both_ways(Method::kJobList, jobs);
      schema::NodeListRequest nodes;
      nodes.set_resources(one);
      nodes.set_os(other);
      same_both_ways(Method::kNodeList, nodes);
    }
    schema::NodeSpecificRequest of_node;
    of_node.set_node_id(node);
    same_both_ways(Method::kNodeGetAllocs, of_node);
  }

  void add_jobs(int jobs, int allocs) {
    for (int i = 0; i < jobs; ++i) {
      schema::Job job = test_job(std::format("job-{}", i), allocs, "batch");
      (*job.mutable_meta())["team"] = "blue";
      cluster_.call<Method::kJobRegister>(registration(job));
    }
    cluster_.settle();
  }

  TestCluster cluster_;
  TokenIsNamespace resolver_;
  endpoint::Dispatcher dispatcher_{resolver_, cluster_.loop};
  std::string token_ = "default";
  std::map<std::string, std::string> kept_;
};

TEST_F(Listings, ANameStandsForOneTextThroughALifeOfJobsAndNodes) {
  const std::string node = cluster_.add_node();
  for (int i = 0; i < 4; ++i) cluster_.add_node();
  add_jobs(6, 8);
  read_every_form(node);
  cluster_.obey(node);
  cluster_.settle();
  read_every_form(node);
  add_jobs(2, 20);  // some are queued
  read_every_form(node);
  cluster_.run_for(std::chrono::minutes(2));  // without heartbeats
  read_every_form(node);
}

TEST_F(Listings, ATokenSeesNothingOfWhatWasKeptForAnother) {
  schema::NodeSpecificRequest of_node;
  of_node.set_node_id(cluster_.add_node());
  add_jobs(5, 1);
  schema::JobListRequest jobs;
  jobs.mutable_query()->set_namespace_("*");
  schema::AllocListRequest allocs;
  *allocs.mutable_query() = jobs.query();
  for (const char* token : {"default", "other", "default"}) {
    token_ = token;
    EXPECT_EQ(same_both_ways(Method::kJobList, jobs).empty(), token_ == "other");
    EXPECT_EQ(same_both_ways(Method::kAllocList, allocs).empty(), token_ == "other");
    EXPECT_EQ(same_both_ways(Method::kNodeGetAllocs, of_node).empty(), token_ == "other");
  }
}

TEST_F(Listings, ANewRowLeavesTheOtherRunsAsTheyWere) {
  add_jobs(400, 0);
  same_both_ways(Method::kJobList, schema::JobListRequest());
  const size_t runs = kept_.size();
  EXPECT_GT(runs, 4u);
  cluster_.call<Method::kJobRegister>(registration(test_job("first", 0)));
  cluster_.settle();
  same_both_ways(Method::kJobList, schema::JobListRequest());
  EXPECT_LE(kept_.size(), runs + 2);
}

TEST_F(Listings, ASmallReadOvertakesALongFilteredList) {
  add_jobs(100, 0);
  schema::JobListRequest filtered, small;
  filtered.mutable_query()->set_filter("ID == \"job-99\"");
  small.mutable_query()->set_prefix("job-99");
  std::string order, first, second;
  io::start_root(cluster_.loop, read(Method::kJobList, filtered, nullptr, first), [&order] { order += "long "; });
  io::start_root(cluster_.loop, read(Method::kJobList, small, nullptr, second), [&order] { order += "small "; });
  cluster_.settle();
  EXPECT_EQ(order, "small long ");
  EXPECT_EQ(first, second);
}

}  // namespace
}  // namespace steppe::server
