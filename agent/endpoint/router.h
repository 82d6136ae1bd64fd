#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "agent/endpoint/caller.h"

namespace steppe::endpoint {

// What an agent knows of the way to the others. Loop thread of the Router.
class Reach {
 public:
  virtual ~Reach() = default;

  virtual bool serves() const = 0;  // this agent is a server of a cluster
  virtual bool leads() const = 0;   // and the leader
  // The leader, when another agent is; a client's connection to any server. Null: none is reached now.
  virtual std::shared_ptr<Caller> leader() = 0;
  // What leader() gave has found no leader for a write: a client may have better luck with another server.
  virtual void found_no_leader() {}
  // What a timeout of `usual` is at the cluster's present pace, which elections follow.
  virtual Duration paced(Duration usual) const { return usual; }
  // Returns when what leads() and leader() say may have changed.
  virtual io::Task<Result<>> changed(io::Deadline deadline) = 0;

  // Returns when this server has applied all that was committed before the call. An error: ask the leader instead.
  virtual io::Task<Result<>> catch_up(io::Deadline deadline) = 0;

  // A node's id, by the state that this server has; nullopt: there is no such alloc here.
  virtual std::optional<std::string> node_of_alloc(std::string_view alloc_id) = 0;
  virtual std::string space_of_alloc(std::string_view /*alloc_id*/) { return {}; }  // empty: likewise
  virtual bool is_own_node(std::string_view node_id) = 0;
  // The node's agent over a connection that ends here, if there is one.
  virtual std::shared_ptr<Caller> node(std::string_view node_id) = 0;
  // Those that may have it.
  virtual std::vector<std::shared_ptr<Caller>> other_servers() = 0;

  enum class Region : uint8_t { kOwn, kKnown, kUnknown };
  virtual Region region(std::string_view name) const = 0;
  // The other region that makes this write for all regions; empty: this one makes it.
  virtual std::string authority_for(Method, const Message&) { return {}; }
  // Any server of another region. Only where serves().
  virtual io::Task<Outcome<std::shared_ptr<Caller>>> way_to_region(std::string name, io::Deadline deadline) = 0;
};

// Brings each call to the agent that answers it, by its region and its row's Place: to the Dispatcher of this process, or over a session
// to another agent's Router. Any loop's thread may call; the ways are looked up on `loop`. What was surely not done is
// tried again while a leader is missing, for as long as Nomad's servers hold a call (5 s), and longer at a slow pace. What may
// have been done is not.
class Router final : public Caller {
 public:
  // Everything handed in outlives the router.
  Router(io::Loop& loop, Caller& here, Reach& reach) : loop_(loop), here_(here), reach_(reach) {}

  io::Task<Outcome<std::unique_ptr<Message>>> call(Method method, const Message& request, CallContext context) override;
  // A stream never waits for this server to catch up: the leader answers it, unless the request takes stale answers.
  io::Task<Outcome<std::unique_ptr<Stream>>> open(Method method, const Message& request, CallContext context) override;
  using Caller::call;

 private:
  using Reply = io::Task<Outcome<std::unique_ptr<Message>>>;
  Reply route(Method method, const Message& request, CallContext context);  // on the router's loop
  Reply call_region(std::string region, Method method, const Message& request, CallContext context);
  Reply call_authority(std::string region, Method method, const Message& request, CallContext context);
  Reply call_leader(Method method, const Message& request, CallContext context);
  Reply call_node_or_queue(Method method, const Message& request, CallContext context);
  Reply call_node(Method method, const Message& request, CallContext context);
  // Asks whoever leads, here or there, until one of them has taken the question.
  template <class Ask>
  auto ask_leader(Ask ask, io::Deadline deadline) -> std::invoke_result_t<Ask&, Caller&>;
  // The region that the request is for; empty: this one.
  std::string other_region(Method method, const Message& request) const;
  template <class Ask>
  auto ask_region(std::string region, Ask ask, io::Deadline deadline) -> std::invoke_result_t<Ask&, Caller&>;
  struct Way {
    std::vector<std::shared_ptr<Caller>> callers;  // to be tried in turn; holds them
    Caller* here = nullptr;  // instead
  };
  // What goes on to a node is judged first, and goes without the token: `context` is changed for it.
  io::Task<Outcome<Way>> way_to_node(const Row& at, const Message& request, CallContext& context);

  io::Loop& loop_;
  Caller& here_;
  Reach& reach_;
};

// The text field `name` of a request; empty when it has none.
std::string text_field(const Message& request, std::string_view name);
// Whether the request is for the agent that was asked alone, and so for nobody who calls over a session.
bool stays_here(const Row& row, const Message& request);
// Whether the request is a read that takes what any server has applied.
bool takes_stale(const Message& request);

}  // namespace steppe::endpoint
