#include "tests/sim/sim_network.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <format>
#include <vector>

#include "init/io/wait.h"

namespace steppe::sim {

struct SimNetwork::Half {
  Half(io::Loop& loop, uint64_t id, std::string from, std::string to)
      : id(id), from(std::move(from)), to(std::move(to)), changed(loop) {}
  const uint64_t id;
  std::string from, to;
  std::deque<std::string> under_way;  // an empty piece is the end
  bool travelling = false;
  std::string arrived;
  bool ended = false;   // the end has arrived
  bool reset = false;   // seen by the reader
  bool closed = false;  // the writer sends no more
  bool reader_gone = false;
  bool dark = false;  // one end has lost its power: nothing arrives, and nobody is told
  size_t bytes = 0;  // under way or unread
  io::Event changed;
};

struct SimNetwork::Accepts {
  explicit Accepts(io::Loop& loop) : waiting(loop, 1024) {}
  io::Channel<std::unique_ptr<io::Stream>> waiting;
};

struct SimNetwork::Inbox {
  explicit Inbox(io::Loop& loop) : waiting(loop, 4096) {}
  io::Channel<std::pair<io::Address, std::string>> waiting;
};

bool SimNetwork::ById::operator()(const std::shared_ptr<Half>& a, const std::shared_ptr<Half>& b) const {
  return a->id < b->id;
}

SimNetwork::~SimNetwork() = default;

Duration SimNetwork::travel() {
  return weather.latency +
         Duration(static_cast<int64_t>(loop_.rng().below(static_cast<uint64_t>(weather.jitter.count()) + 1)));
}

bool SimNetwork::strikes(uint32_t per_million) {
  return per_million != 0 && loop_.rng().below(1'000'000) < per_million;
}

// The first piece travels; the others wait behind it.
void SimNetwork::push(const std::shared_ptr<Half>& half) {
  if (half->travelling || half->under_way.empty() || half->dark) return;
  half->travelling = true;
  const Duration delay = strikes(weather.loss_per_million) ? kResend + travel() : travel();
  loop_.start_timer(loop_.now() + delay, [this, half] { deliver(half); });
}

void SimNetwork::deliver(const std::shared_ptr<Half>& half) {
  if (half->dark) return;
  if (!passes(half->from, half->to)) {
    loop_.start_timer(loop_.now() + kResend, [this, half] { deliver(half); });
    return;
  }
  half->travelling = false;
  ++pieces_;
  // All that was written by now arrives together, as a socket's buffer would.
  while (!half->under_way.empty()) {
    std::string piece = std::move(half->under_way.front());
    half->under_way.pop_front();
    if (piece.empty()) half->ended = true;
    half->arrived += piece;
  }
  if (strikes(weather.resets_per_million)) half->reset = true;
  half->changed.pulse();
}

class SimStream final : public io::Stream {
 public:
  SimStream(SimNetwork& network, std::shared_ptr<SimNetwork::Half> in, std::shared_ptr<SimNetwork::Half> out,
            io::Address peer)
      : network_(network),
        now_(network.lives_[out->from]),
        life_(now_),
        in_(std::move(in)),
        out_(std::move(out)),
        peer_(std::move(peer)) {}
  ~SimStream() override {
    (void)shutdown_write();
    in_->reader_gone = true;
    in_->changed.pulse();
    if (!in_->dark || in_->reset) network_.halves_.erase(in_);
  }

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    const std::shared_ptr<SimNetwork::Half> in = in_;
    while (in->arrived.empty() || over()) {
      if (in->reset || over()) co_return Error(Code::kIo, "connection reset by peer");
      if (in->ended) co_return size_t{0};
      STEPPE_CO_TRY_VOID(co_await in->changed.wait(deadline));
    }
    const size_t size = std::min(into.size(), in->arrived.size());
    std::memcpy(into.data(), in->arrived.data(), size);
    in->arrived.erase(0, size);
    in->bytes -= size;
    in->changed.pulse();
    co_return size;
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    const std::shared_ptr<SimNetwork::Half> out = out_;
    while (!bytes.empty()) {
      const bool refused = out->reader_gone && !out->dark;
      if (refused || out->reset || out->closed || over()) co_return Error(Code::kIo, "broken pipe");
      const size_t room = SimNetwork::kWindow - std::min(SimNetwork::kWindow, out->bytes);
      if (room == 0) {
        STEPPE_CO_TRY_VOID(co_await out->changed.wait(deadline));
        continue;
      }
      const ByteView part = bytes.first(std::min(room, bytes.size()));
      out->bytes += part.size();
      out->under_way.emplace_back(as_text(part));
      bytes = bytes.subspan(part.size());
      network_.push(out);
    }
    co_return Result<>();
  }

  Result<> shutdown_write() override {
    if (std::exchange(out_->closed, true)) return {};
    out_->under_way.emplace_back();
    network_.push(out_);
    return {};
  }
  io::Address peer() const override { return peer_; }

 private:
  // Whether the process that this end belongs to is gone.
  bool over() const { return now_ != life_; }

  SimNetwork& network_;
  const uint64_t& now_;
  const uint64_t life_;
  std::shared_ptr<SimNetwork::Half> in_, out_;
  io::Address peer_;
};

class SimListener final : public io::Listener {
 public:
  SimListener(SimNetwork& network, io::Address local, std::shared_ptr<SimNetwork::Accepts> accepts)
      : network_(network), local_(std::move(local)), accepts_(std::move(accepts)) {}
  ~SimListener() override {
    const auto found = network_.listeners_.find(local_.text());
    if (found != network_.listeners_.end() && found->second == accepts_) network_.listeners_.erase(found);
  }
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    const std::shared_ptr<SimNetwork::Accepts> accepts = accepts_;
    co_return co_await accepts->waiting.pop(std::move(deadline));
  }
  io::Address local() const override { return local_; }

 private:
  SimNetwork& network_;
  io::Address local_;
  std::shared_ptr<SimNetwork::Accepts> accepts_;
};

class SimDatagrams final : public io::DatagramSocket {
 public:
  SimDatagrams(SimNetwork& network, io::Address local, std::shared_ptr<SimNetwork::Inbox> inbox)
      : network_(network), local_(std::move(local)), inbox_(std::move(inbox)) {}

  io::Task<Result<Received>> receive(ByteSpan into, io::Deadline deadline) override {
    const std::shared_ptr<SimNetwork::Inbox> inbox = inbox_;
    STEPPE_CO_TRY(auto next, co_await inbox->waiting.pop(std::move(deadline)));
    if (next.second.size() > into.size()) co_return Error(Code::kInvalid, "a datagram that is too long");
    std::memcpy(into.data(), next.second.data(), next.second.size());
    co_return Received{next.first, next.second.size()};
  }

  io::Task<Result<>> send(ByteView bytes, io::Address to, io::Deadline) override {
    const int copies = network_.strikes(network_.weather.duplicates_per_million) ? 2 : 1;
    for (int i = 0; i < copies; ++i) {
      if (network_.strikes(network_.weather.loss_per_million)) continue;
      auto arrive = [network = &network_, from = local_, to, text = std::string(as_text(bytes))] {
        const auto found = network->inboxes_.find(to.text());
        const auto inbox = found == network->inboxes_.end() ? nullptr : found->second.lock();
        if (inbox != nullptr && network->passes(from.ip, to.ip)) (void)inbox->waiting.try_push({from, text});
      };
      network_.loop_.start_timer(network_.loop_.now() + network_.travel(), std::move(arrive));
    }
    co_return Result<>();
  }
  io::Address local() const override { return local_; }

 private:
  SimNetwork& network_;
  io::Address local_;
  std::shared_ptr<SimNetwork::Inbox> inbox_;
};

class SimHost final : public io::Network {
 public:
  SimHost(SimNetwork& network, std::string ip) : network_(network), life_(network.lives_[ip]), ip_(std::move(ip)) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> connect(io::Address to, io::Deadline deadline) override {
    SimLoop& loop = network_.loop_;
    if (over()) co_return Error(Code::kIo, "the machine is off");
    // The first packet goes until it gets through, and so does the answer.
    while (true) {
      const bool through = network_.passes(ip_, to.ip) && network_.passes(to.ip, ip_);
      const MonoTime next = loop.now() + (through ? network_.travel() + network_.travel() : std::chrono::seconds(1));
      if (next > deadline.at) {
        STEPPE_CO_TRY_VOID(co_await io::sleep_until(loop, deadline.at, deadline.stop));
        co_return Error(Code::kTimeout, "connect to " + to.text());
      }
      STEPPE_CO_TRY_VOID(co_await io::sleep_until(loop, next, deadline.stop));
      if (through) break;
    }
    if (over()) co_return Error(Code::kIo, "the machine is off");
    const auto found = network_.listeners_.find(to.text());
    const auto any = found != network_.listeners_.end()
                         ? found
                         : network_.listeners_.find(io::Address{.ip = to.ip, .port = to.port}.text());
    if (any == network_.listeners_.end())
      co_return Error(Code::kIo, "connect to " + to.text() + ": connection refused");
    const io::Address own{.ip = ip_, .port = network_.next_port_++};
    auto there = std::make_shared<SimNetwork::Half>(loop, ++network_.next_half_, ip_, to.ip);
    auto back = std::make_shared<SimNetwork::Half>(loop, ++network_.next_half_, to.ip, ip_);
    network_.halves_.insert({there, back});
    if (!any->second->waiting.try_push(std::make_unique<SimStream>(network_, there, back, own))) {
      co_return Error(Code::kIo, "connect to " + to.text() + ": connection refused");
    }
    co_return std::unique_ptr<io::Stream>(std::make_unique<SimStream>(network_, back, there, to));
  }

  Result<std::unique_ptr<io::Listener>> listen(const io::Address& at) override {
    if (over()) return Error(Code::kIo, "the machine is off");
    io::Address local{.ip = ip_, .port = at.port != 0 ? at.port : network_.next_port_++};
    if (network_.listeners_.contains(local.text()))
      return Error(Code::kIo, "listen on " + local.text() + ": address in use");
    auto accepts = std::make_shared<SimNetwork::Accepts>(network_.loop_);
    network_.listeners_[local.text()] = accepts;
    return std::unique_ptr<io::Listener>(std::make_unique<SimListener>(network_, std::move(local), std::move(accepts)));
  }

  Result<std::unique_ptr<io::DatagramSocket>> bind_datagram(const io::Address& at) override {
    io::Address local{.ip = ip_, .port = at.port != 0 ? at.port : network_.next_port_++};
    auto inbox = std::make_shared<SimNetwork::Inbox>(network_.loop_);
    network_.inboxes_[local.text()] = inbox;
    return std::unique_ptr<io::DatagramSocket>(
        std::make_unique<SimDatagrams>(network_, std::move(local), std::move(inbox)));
  }

 private:
  bool over() const { return network_.lives_[ip_] != life_; }

  SimNetwork& network_;
  const uint64_t life_;
  std::string ip_;
};

std::unique_ptr<io::Network> SimNetwork::host(std::string ip) {
  // Whoever still writes to the machine as it was hears that it knows nothing of that.
  for (const std::shared_ptr<Half>& half : std::vector(halves_.begin(), halves_.end())) {
    if (!half->dark || (half->from != ip && half->to != ip)) continue;
    half->reset = true;
    half->changed.pulse();
    if (half->reader_gone) halves_.erase(half);
  }
  return std::make_unique<SimHost>(*this, std::move(ip));
}

void SimNetwork::end_processes(const std::string& ip, End how) {
  ++lives_[ip];
  std::erase_if(listeners_, [&](const auto& entry) { return entry.first.starts_with(ip + ":"); });
  for (const std::shared_ptr<Half>& half : halves_) {
    if (half->from != ip && half->to != ip) continue;
    if (how == End::kSilence) half->dark = true;
    else half->reset = true;
    half->changed.pulse();
  }
}

}  // namespace steppe::sim
