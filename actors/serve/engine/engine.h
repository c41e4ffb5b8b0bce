// The side of a replica that takes many requests at once: an inference server such as vLLM, or Python code
// (link.h).
//
// Owner: its worker and the gateway's dispatcher. Thread: any. Errors are reported in EnginePart.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace troupe::serve {

struct EngineRequest {
  std::string path;
  std::string body{};     // JSON. The method is POST, or GET if this is empty.
  std::string adapter{};  // The name of a LoRA adapter, or empty for the base model.
  std::string id{};       // For the header X-Request-Id.
  bool is_stream = false;
  std::string type{};                    // The content type of a body that is not JSON.
  std::string head{};                    // For a link, instead of the other descriptions.
  std::uint64_t priority = 0;            // As in InferRequest.
  std::chrono::microseconds timeout{0};  // If it is not 0, it can shorten that of the deployment.
};

// The next bytes of a response.
struct EnginePart {
  enum class State : unsigned char {
    more,
    complete,
    unreachable,  // The engine has not received the request.
    lost,         // The connection has ended before the response.
  };
  State state = State::more;
  int status = 0;
  std::string type{};  // The content type.
  std::string data{};
  bool is_replica_lost = false;  // The replica's actor was lost, and not only its engine.
  std::string head{};            // Of a link's frame.
};

// One request in progress. The destructor cancels it. One thread at a time may use it.
class EngineCall {
 public:
  using OnPart = std::function<void(EnginePart)>;

  EngineCall() = default;
  virtual ~EngineCall() = default;
  EngineCall(const EngineCall&) = delete;
  EngineCall& operator=(const EngineCall&) = delete;

  // `on_part` runs later on the engine loop (event_loop.h), at most once, and possibly after the
  // cancellation. Call it again only after a part with the state `more`. The engine is held back while
  // nothing is read.
  virtual void read(OnPart on_part) = 0;

 private:
  friend class Engine;
  std::shared_ptr<void> in_progress_;
};

class Engine {
 public:
  explicit Engine(std::uint32_t max_concurrency) : max_concurrency_(max_concurrency) {}
  virtual ~Engine() = default;
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  std::unique_ptr<EngineCall> start(const EngineRequest& request);
  std::uint32_t max_concurrency() const { return max_concurrency_; }
  void set_max_concurrency(std::uint32_t calls) { max_concurrency_ = calls; }
  // The number of calls that have ended for the gateway, but whose code is still running.
  std::uint32_t lingering() const { return lingering_; }
  bool is_ready() const { return is_ready_; }  // New requests should go elsewhere while this is false.
  void set_ready(bool is_ready) { is_ready_ = is_ready; }
  // Stops being ready, and waits until no call is left, the limit has passed, or `has_ended` returns true.
  void drain(std::chrono::milliseconds limit, const std::function<bool()>& has_ended);

  // It runs when a lingering call ends. Only the engine loop may use it.
  std::function<void()> on_capacity;

 protected:
  std::atomic<std::uint32_t> lingering_{0};

 private:
  virtual std::unique_ptr<EngineCall> open(const EngineRequest& request) = 0;

  std::atomic<std::uint32_t> max_concurrency_;
  std::atomic<bool> is_ready_{true};
  const std::shared_ptr<void> calls_ = std::make_shared<char>();  // Each call has a copy.
};

// Returns nothing if the time has come or `gives_up`, which is polled, has returned true. It must not be
// called on the engine loop.
std::optional<EnginePart> read_part(EngineCall& call, std::chrono::steady_clock::time_point end,
                                    const std::function<bool()>& gives_up);
// Returns the whole response as one part. Its state is `more` if the limit has passed or `gives_up`, which is
// polled, has returned true. It must not be called on the engine loop.
EnginePart read_complete_response(EngineCall& call, std::chrono::milliseconds limit,
                                  const std::function<bool()>& gives_up);

}  // namespace troupe::serve
