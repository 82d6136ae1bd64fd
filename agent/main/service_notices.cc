#include "agent/main/service_notices.h"

#include <chrono>

#include "init/io/wait.h"

namespace steppe::agent {

namespace {

// PID 1 shows one line a second and drops what comes sooner.
constexpr Duration kLookInterval = std::chrono::seconds(2);

}  // namespace

io::Task<void> tell_alive(io::Loop& loop, Duration limit, std::function<bool()> others_turn, Tell tell, std::stop_token stop) {
  while ((co_await io::sleep_for(loop, limit / 2, stop)).ok()) {
    while (!others_turn()) {
      if (!(co_await io::sleep_for(loop, limit / 20, stop)).ok()) co_return;
    }
    tell("WATCHDOG=1");
  }
}

std::string standing_text(const Standing& standing) {
  std::string text;
  if (standing.server_leads) text = *standing.server_leads ? "server leads the cluster" : standing.leader_known ? "server follows the leader" : "server looks for a leader";
  if (standing.client_connected) {
    if (!text.empty()) text += ", ";
    text += *standing.client_connected ? standing.server_leads ? "client is connected to this server" : "client is connected to a server" : "client looks for servers";
  }
  if (standing.awaits_bootstrap) text += "; for the first token: steppe acl bootstrap";
  return text;
}

io::Task<void> tell_standing(io::Loop& loop, std::function<Standing()> look, Tell tell, std::stop_token stop, io::Event* changed) {
  std::string told;
  while ((co_await io::sleep_for(loop, kLookInterval, stop)).ok()) {
    std::string text = standing_text(look());
    if (text != told) tell("STATUS=" + text);
    told = std::move(text);
    if (changed != nullptr) (void)co_await changed->wait({.stop = stop});
  }
}

}  // namespace steppe::agent
