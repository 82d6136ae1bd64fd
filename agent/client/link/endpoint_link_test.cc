#include "agent/client/link/endpoint_link.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/endpoint/dispatcher.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/epoll_loop.h"
#include "init/io/scope.h"

namespace steppe::client {
namespace {

using endpoint::Method;

std::vector<std::unique_ptr<schema::Allocation>> states(int count, size_t bytes) {
  std::vector<std::unique_ptr<schema::Allocation>> out;
  for (int i = 0; i < count; ++i) {
    out.push_back(std::make_unique<schema::Allocation>());
    out.back()->set_id(std::format("alloc-{}", i));
    out.back()->set_client_description(std::string(bytes, 'x'));
  }
  return out;
}

io::Task<void> report(EndpointLink& link, io::Loop& loop, Result<>& done) {
  std::vector<std::unique_ptr<schema::Allocation>> all = states(2000, 3000);
  done = co_await link.update_allocs("node", "secret", std::move(all), io::Deadline::in(loop, std::chrono::seconds(30)));
}

// An agent that starts again reports all that it finds running, whatever a request may hold.
TEST(EndpointLinkTest, ManyStatesAreReportedInParts) {
  auto loop = *io::EpollLoop::create(1);
  const std::unique_ptr<endpoint::Resolver> resolver = endpoint::open_resolver();
  endpoint::Dispatcher dispatcher(*resolver, *loop);
  int reported = 0;
  dispatcher.add<Method::kNodeUpdateAlloc>(*loop, [&](const schema::AllocUpdateRequest& request, const endpoint::Call&, schema::GenericReply&) -> io::Task<endpoint::Outcome<>> {
    reported += request.alloc_size();
    return [](std::string node) -> io::Task<endpoint::Outcome<>> {
      EXPECT_EQ(node, "node");
      co_return endpoint::Outcome<>();
    }(request.node_id());
  });
  EndpointLink link(dispatcher, *loop, "global");
  Result<> done = Error(Code::kIo, "not called");
  io::start_root(*loop, report(link, *loop, done), [&] { loop->stop(); });
  loop->run();
  EXPECT_TRUE(done.ok()) << done.error().message();
  EXPECT_EQ(reported, 2000);
}

}  // namespace
}  // namespace steppe::client
