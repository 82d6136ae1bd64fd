#include "tests/cluster/data_mutants.h"

#include "agent/schema/homes.pb.h"

namespace steppe::cluster {
namespace {

class FaultyHomes final : public endpoint::Caller {
 public:
  using Method = endpoint::Method;
  using Answer = endpoint::Outcome<std::unique_ptr<endpoint::Message>>;
  FaultyHomes(Mutant mutant, endpoint::Caller& servers) : mutant_(mutant), servers_(servers) {}

  io::Task<Answer> call(Method method, const endpoint::Message& request, endpoint::CallContext context) override {
    if (mutant_ == Mutant::kHomesAreNotStored && method == Method::kHomeReport)
      co_return std::unique_ptr<endpoint::Message>(std::make_unique<schema::HomeReportReply>());

    if (mutant_ == Mutant::kEndOfPredecessorWakesNobody && method == Method::kAllocPredecessors &&
        !static_cast<const schema::PredecessorRequest&>(request).waiting_for().empty()) {
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(*context.home, std::chrono::hours(24), context.deadline.stop));
    }
    co_return co_await servers_.call(method, request, std::move(context));
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const endpoint::Message& request,
                                                                      endpoint::CallContext context) override {
    return servers_.open(method, request, std::move(context));
  }

 private:
  const Mutant mutant_;
  endpoint::Caller& servers_;
};

}  // namespace

bool is_data_mutant(Mutant mutant) {
  return mutant >= Mutant::kEndedTaskStillWrites && mutant <= Mutant::kEndOfPredecessorWakesNobody;
}

std::unique_ptr<endpoint::Caller> plant_in_homes(Mutant mutant, endpoint::Caller& servers) {
  return std::make_unique<FaultyHomes>(mutant, servers);
}

}  // namespace steppe::cluster
