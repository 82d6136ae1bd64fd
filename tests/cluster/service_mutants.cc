#include "tests/cluster/service_mutants.h"

#include <map>

#include "agent/schema/services.pb.h"

namespace steppe::cluster {
namespace {

class FaultyCatalog final : public endpoint::Caller {
 public:
  using Method = endpoint::Method;
  using Answer = endpoint::Outcome<std::unique_ptr<endpoint::Message>>;
  FaultyCatalog(Mutant mutant, endpoint::Caller& servers) : mutant_(mutant), servers_(servers) {}

  io::Task<Answer> call(Method method, const endpoint::Message& request, endpoint::CallContext context) override {
    Answer answer = co_await servers_.call(method, request, context);
    if (!answer.ok()) co_return answer;

    if (mutant_ == Mutant::kWholeCopyLacksIntentions) {
      if (method == Method::kCatalogWatch) drop_intentions(static_cast<schema::CatalogWatchReply&>(**answer));
    } else if (method == Method::kCatalogReport) {
      last_report_ = static_cast<const schema::CatalogReportRequest&>(request);
      for (const schema::ServiceSet& set : last_report_.sets()) reported_[set.id()] = set;
    } else if (method == Method::kNodeRegister || (method == Method::kNodeUpdateStatus && initializing_)) {
      initializing_ = method == Method::kNodeRegister;
      co_await report_all(std::move(context));
    }
    co_return answer;
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const endpoint::Message& request,
                                                                      endpoint::CallContext context) override {
    return servers_.open(method, request, std::move(context));
  }

 private:
  // They come with the next change of the catalogue.
  void drop_intentions(schema::CatalogWatchReply& reply) {
    if (reply.whole()) {
      withheld_ = reply.intentions();
      reply.mutable_intentions()->clear_intentions();
      reply.mutable_intentions()->set_allows_by_default(false);
    } else if (const auto late = std::exchange(withheld_, std::nullopt); late && !reply.has_intentions()) {
      *reply.mutable_intentions() = *late;
    }
  }

  // The node's services are gone from its registration until it is ready.
  io::Task<void> report_all(endpoint::CallContext context) {
    schema::CatalogReportRequest report = last_report_;
    report.clear_sets();
    for (const auto& [id, set] : reported_) {
      schema::ServiceSet& sent = *report.add_sets() = set;
      if (initializing_) sent.clear_services();
    }
    if (!reported_.empty()) (void)co_await servers_.call(Method::kCatalogReport, report, std::move(context));
  }

  const Mutant mutant_;
  endpoint::Caller& servers_;
  schema::CatalogReportRequest last_report_;
  std::map<std::string, schema::ServiceSet> reported_;
  std::optional<schema::IntentionSet> withheld_;
  bool initializing_ = false;
};

}  // namespace

bool is_service_mutant(Mutant mutant) {
  return mutant == Mutant::kRegisteringWithdrawsServices || mutant == Mutant::kWholeCopyLacksIntentions;
}

std::unique_ptr<endpoint::Caller> plant_in_catalog(Mutant mutant, endpoint::Caller& servers) {
  return std::make_unique<FaultyCatalog>(mutant, servers);
}

}  // namespace steppe::cluster
