#pragma once

#include <functional>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/monitoring/overview/submitters.h"
#include "agent/server/membership/autopilot.h"

namespace steppe::overview {

// Serves a job's overview, a variable's readers and the checklist. Their sentences are made here, so the command line
// and the UI agree.
class OverviewEndpoint {
 public:
  using Members = std::function<std::vector<server::MemberHealth>()>;

  // The references outlive it.
  OverviewEndpoint(server::Core& core, const Submitters& submitters, Members members)
      : core_(core), submitters_(submitters), members_(std::move(members)) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done of_job(const schema::JobSpecificRequest& request, const endpoint::Call& call, schema::JobOverviewReply& reply);
  Done readers(const schema::VariableReadersRequest& request, const endpoint::Call& call,
               schema::VariableReadersReply& reply);
  Done checklist(const schema::EmptyRequest& request, const endpoint::Call& call, schema::ChecklistReply& reply);
  Done dismiss(const schema::ChecklistRequest& request, const endpoint::Call& call, schema::ChecklistReply& reply);
  Done fill(schema::ChecklistReply& reply);

  server::Core& core_;
  const Submitters& submitters_;
  const Members members_;
};

}  // namespace steppe::overview
