#include "agent/content/store/service.h"

#include "agent/content/store/node_methods.h"
#include "agent/content/store/upkeep.h"
#include "agent/content/store/user_methods.h"
#include "agent/content/tracker/file_tracker.h"
#include "agent/server/core/duty_list.h"

namespace steppe::content {

struct Service::Members {
  Members(server::Core& core, endpoint::Reach& reach, endpoint::Caller& caller)
      : parts(core, reach), scope(core.loop), pins(core, caller, scope) {}

  StoreParts parts;
  io::Scope scope;
  PinKeeper pins;
  UserMethods users{parts};
  NodeMethods nodes{parts, pins};
  Upkeep upkeep{parts, pins};
  FileTracker tracker{parts.core};
};

Service::Service(server::Core& core, endpoint::Reach& reach, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher)
    : members_(std::make_unique<Members>(core, reach, nodes)) {
  members_->parts.copies.add_methods(dispatcher);
  members_->users.add_methods(dispatcher);
  members_->nodes.add_methods(dispatcher);
  members_->tracker.add_methods(dispatcher);
}

Service::~Service() = default;

void Service::start() {
  io::Scope& scope = members_->scope;
  scope.spawn(members_->parts.copies.run(scope.token()));
  scope.spawn(members_->parts.core.duties.run(server::Duty::kContent, std::bind_front(&Upkeep::pass, &members_->upkeep),
                                              scope.token()));
}

void Service::request_stop() { members_->scope.request_stop(); }
io::Task<void> Service::join() { return members_->scope.join(); }

}  // namespace steppe::content
