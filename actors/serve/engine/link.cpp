#include "actors/serve/engine/link.h"

#include <algorithm>
#include <cstdlib>
#include <future>

#include "actors/serve/engine/event_loop.h"
#include "troupe/http.h"

namespace troupe::serve {

class Link::Call final : public EngineCall {
 public:
  Call(std::shared_ptr<Link> link, std::uint64_t id) : link_(std::move(link)), id_(id) {}
  ~Call() override {
    run_on_engine_loop([link = std::move(link_), id = id_] { link->abandon(id); });
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  void read(OnPart on_part) override {
    run_on_engine_loop([link = link_, id = id_, on_part = std::move(on_part)]() mutable {
      Pending& pending = link->calls_.at(id);
      pending.on_part = std::move(on_part);
      if (!pending.parts.empty()) post_to_engine_loop([link, id] { link->deliver(id); });
    });
  }

 private:
  std::shared_ptr<Link> link_;
  const std::uint64_t id_;
};

class Link::ReplicaCaller final : public Caller {
 public:
  ReplicaCaller(std::weak_ptr<Link> link, std::uint64_t id) : link_(std::move(link)), id_(id) {}

  void send(FrameKind kind, std::string head, std::string body) override {
    Frame frame{kind, id_, std::move(head), std::move(body)};
    unconsumed += frame.size();
    run_on_engine_loop([weak = link_, frame = std::move(frame)] {
      std::shared_ptr<Link> link = weak.lock();
      if (!link || !link->callers_.contains(frame.id)) return;
      link->send(frame);
      if (frame.kind != FrameKind::part) link->callers_.erase(frame.id);
    });
  }
  bool is_unwanted() const override { return has_left; }
  bool is_congested() const override { return unconsumed >= kCreditWindow; }

  std::atomic<bool> has_left{false};
  std::atomic<std::size_t> unconsumed{0};

 private:
  const std::weak_ptr<Link> link_;
  const std::uint64_t id_;
};

void Link::connect(const OpenPipe& open_pipe) {
  set_ready(false);
  auto on_bytes = [weak = weak_from_this()](std::string_view bytes) {
    std::shared_ptr<Link> self = weak.lock();
    if (!self || !self->pipe_) return;
    HttpBurst burst;
    self->frames_.feed(bytes);
    while (std::optional<Frame> frame = self->frames_.next()) self->receive(std::move(*frame));
  };
  auto on_end = [weak = weak_from_this()](bool is_actor_lost) {
    if (std::shared_ptr<Link> self = weak.lock()) self->on_end(is_actor_lost);
  };
  // On the loop, the pipe is stored before its first bytes arrive.
  std::packaged_task<void()> task([&] { pipe_ = open_pipe({on_bytes, on_end}); });
  std::future<void> opened = task.get_future();
  post_to_engine_loop(std::move(task));
  opened.get();
}

void Link::close() {
  std::packaged_task<void()> task([this] {
    started_calls_ = sent_calls_;  // The process may still read them.
    on_end(false);
    on_peer_call_ = nullptr;
  });
  std::future<void> closed = task.get_future();
  post_to_engine_loop(std::move(task));
  closed.get();
}

void Link::ask_to_stop() {
  post_to_engine_loop([self = shared_from_this()] { self->send({FrameKind::stop}); });
}

Link::State Link::state() const {
  std::lock_guard lock(mutex_);
  return state_;
}

std::unique_ptr<EngineCall> Link::open(const EngineRequest& request) {
  const std::uint64_t id = ++last_id_;
  run_on_engine_loop(
      [self = shared_from_this(), frame = Frame{FrameKind::call, id, request.head, request.body}] {
        Pending& pending = self->calls_[frame.id];
        pending.position = ++self->sent_calls_;
        if (self->pipe_) return self->send(frame);
        pending.parts.push_back({EnginePart::State::unreachable});
        pending.is_done = true;
      });
  return std::make_unique<Call>(shared_from_this(), id);
}

// The frames of one turn of the loop are written together.
void Link::send(const Frame& frame) {
  if (unsent_.empty()) {
    post_to_engine_loop([self = shared_from_this()] {
      std::string bytes = std::exchange(self->unsent_, {});
      if (self->pipe_) self->pipe_->write(std::move(bytes));
    });
  }
  append_frame(unsent_, frame);
}

void Link::receive(Frame frame) {
  switch (frame.kind) {
    case FrameKind::call: {
      auto caller = callers_[frame.id] = std::make_shared<ReplicaCaller>(weak_from_this(), frame.id);
      return on_peer_call_(std::move(frame), std::move(caller));
    }
    case FrameKind::cancel:
      if (auto caller = callers_.extract(frame.id)) caller.mapped()->has_left = true;
      return;
    case FrameKind::credit:
      if (auto caller = callers_.find(frame.id); caller != callers_.end())
        caller->second->unconsumed -= std::strtoull(frame.head.c_str(), nullptr, 10);
      return;
    case FrameKind::started:
      started_calls_ = frame.id;
      return;
    case FrameKind::done:
      return on_done(frame.id);
    case FrameKind::ready:
    case FrameKind::broken: {
      if (frame.kind == FrameKind::broken) set_ready(false);
      std::lock_guard lock(mutex_);
      (frame.kind == FrameKind::ready ? state_.description : state_.failure) = std::move(frame.body);
      return;
    }
    default:
      return receive_response(std::move(frame));
  }
}

void Link::receive_response(Frame frame) {
  auto found = calls_.find(frame.id);
  if (found == calls_.end() || !found->second.has_reader) return;
  found->second.is_answered = frame.kind != FrameKind::part;
  found->second.parts.push_back(
      {.state = frame.kind == FrameKind::part ? EnginePart::State::more : EnginePart::State::complete,
       .status = frame.kind == FrameKind::fail ? FrameFailure::read(frame.head).status : 200,
       .data = std::move(frame.body),
       .head = std::move(frame.head)});
  deliver(frame.id);
}

void Link::deliver(std::uint64_t id) {
  auto found = calls_.find(id);
  if (found == calls_.end() || !found->second.on_part || found->second.parts.empty()) return;
  Pending& pending = found->second;
  EnginePart part = std::move(pending.parts.front());
  pending.parts.pop_front();
  pending.consumed += Frame().size() + part.head.size() + part.data.size();
  if (!pending.is_answered && pending.consumed >= kCreditWindow / 2)
    send({FrameKind::credit, id, std::to_string(std::exchange(pending.consumed, 0))});
  std::exchange(pending.on_part, nullptr)(std::move(part));
}

// The call keeps its place in the replica until its code has returned.
void Link::abandon(std::uint64_t id) {
  Pending& pending = calls_.at(id);
  if (pending.is_done) return (void)calls_.erase(id);
  if (!pending.is_answered) {
    send({FrameKind::cancel, id});
    cancelled_[id] = Clock::now();
    publish_cancellations();
  }
  pending = {.has_reader = false};
  ++lingering_;
}

void Link::on_done(std::uint64_t id) {
  auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const bool was_warm = std::exchange(is_warm_, true);
  if (cancelled_.erase(id) > 0 || !was_warm) publish_cancellations();
  found->second.is_done = true;
  if (found->second.has_reader) return;
  calls_.erase(found);
  --lingering_;
  if (on_capacity) on_capacity();
}

void Link::publish_cancellations() {
  auto oldest = std::ranges::min_element(cancelled_, {}, [](const auto& entry) { return entry.second; });
  std::lock_guard lock(mutex_);
  state_.is_warm = is_warm_;
  state_.cancelled = oldest == cancelled_.end() ? std::nullopt : std::optional(oldest->second);
}

void Link::on_end(bool is_actor_lost) {
  if (!std::exchange(pipe_, nullptr)) return;
  set_ready(false);
  for (const auto& [id, caller] : std::exchange(callers_, {})) caller->has_left = true;
  std::erase_if(calls_, [](const auto& entry) { return !entry.second.has_reader; });
  lingering_ = 0;
  for (auto& [id, pending] : calls_) {
    pending.is_done = true;
    if (std::exchange(pending.is_answered, true)) continue;
    // With the actor, its last frames may have been lost too.
    const bool may_have_run = is_actor_lost || pending.position <= started_calls_;
    pending.parts.push_back({.state = may_have_run ? EnginePart::State::lost : EnginePart::State::unreachable,
                             .is_replica_lost = is_actor_lost});
    post_to_engine_loop([self = shared_from_this(), id = id] { self->deliver(id); });
  }
  std::lock_guard lock(mutex_);
  state_.is_closed = true;
  state_.is_actor_lost = is_actor_lost;
}

}  // namespace troupe::serve
