// The gateway's side of the connection to a replica that runs Python code concurrently (frame.h). All calls
// in both directions share one pipe.
//
// A request is a frame with EngineRequest::head and its body. Each frame of the response is one EnginePart,
// whose status is 200 unless the frame is a failure.
//
// Owner: its worker, the dispatcher and the calls. Thread: any; the state belongs to the engine loop.
#pragma once

#include <deque>
#include <map>
#include <mutex>
#include <optional>

#include "actors/serve/engine/engine.h"
#include "actors/serve/engine/frame.h"
#include "actors/serve/engine/pipe.h"

namespace troupe::serve {

// A replica or a program that waits for the response to its call. Thread: any, one at a time.
class Caller {
 public:
  Caller() = default;
  virtual ~Caller() = default;
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  // Takes any number of parts, and then `end` or `fail`. It never waits.
  virtual void send(FrameKind kind, std::string head, std::string body) = 0;
  virtual bool is_unwanted() const = 0;
  virtual bool is_congested() const = 0;
};

// It runs on the engine loop, and must not block or throw.
using OnPeerCall = std::function<void(Frame call, std::shared_ptr<Caller> caller)>;

class Link final : public Engine, public std::enable_shared_from_this<Link> {
 public:
  using Clock = std::chrono::steady_clock;

  struct State {
    std::string description;  // It is empty until the replica has loaded its model.
    std::string failure;      // What the replica has reported as `broken`.
    bool is_closed = false;
    bool is_actor_lost = false;
    bool is_warm = false;  // A call has returned.
    // When the oldest call whose code has not returned yet was cancelled.
    std::optional<Clock::time_point> cancelled;
  };

  explicit Link(OnPeerCall on_peer_call) : Engine(1), on_peer_call_(std::move(on_peer_call)) {}

  void connect(const OpenPipe& open_pipe);
  // Fails the calls in progress. When it returns, the replica makes no further call. It must not be called on
  // the engine loop.
  void close();
  void ask_to_stop();
  State state() const;

 private:
  class Call;
  class ReplicaCaller;

  struct Pending {
    std::deque<EnginePart> parts{};
    EngineCall::OnPart on_part{};
    std::size_t consumed = 0;    // The bytes since the last credit.
    std::uint64_t position = 0;  // Among the calls that were sent.
    bool has_reader = true;
    bool is_answered = false;
    bool is_done = false;
  };

  std::unique_ptr<EngineCall> open(const EngineRequest& request) override;

  // These run on the engine loop.
  void send(const Frame& frame);
  void receive(Frame frame);
  void receive_response(Frame frame);
  void deliver(std::uint64_t id);
  void abandon(std::uint64_t id);
  void on_done(std::uint64_t id);
  void on_end(bool is_actor_lost);
  void publish_cancellations();

  OnPeerCall on_peer_call_;
  std::unique_ptr<Pipe> pipe_;
  FrameReader frames_;
  std::string unsent_;
  std::map<std::uint64_t, Pending> calls_;
  std::map<std::uint64_t, Clock::time_point> cancelled_;
  std::map<std::uint64_t, std::shared_ptr<ReplicaCaller>> callers_;
  std::atomic<std::uint64_t> last_id_{0};
  std::uint64_t sent_calls_ = 0;
  std::uint64_t started_calls_ = 0;
  bool is_warm_ = false;

  mutable std::mutex mutex_;
  State state_;
};

}  // namespace troupe::serve
