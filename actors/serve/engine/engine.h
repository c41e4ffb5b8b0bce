// The side of a replica that takes many requests at once: an inference server such as vLLM, or a Python model
// with an async generate().
//
// Owner: its worker and the gateway's dispatcher. Thread: any. Errors are reported in EnginePart.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace troupe::serve {

struct EngineRequest {
  std::string path;
  std::string body{};     // JSON. The method is POST, or GET if this is empty.
  std::string adapter{};  // The name of a LoRA adapter, or empty for the base model.
  std::string id{};       // For the header X-Request-Id.
  bool is_stream = false;
  std::string type{};  // The content type of a body that is not JSON.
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
  bool is_ready() const { return is_ready_; }  // New requests should go elsewhere while this is false.
  void set_ready(bool is_ready) { is_ready_ = is_ready; }
  // Stops being ready, and waits until no call is left, the limit has passed, or `has_ended` returns true.
  void drain(std::chrono::milliseconds limit, const std::function<bool()>& has_ended);

 private:
  virtual std::unique_ptr<EngineCall> open(const EngineRequest& request) = 0;

  const std::uint32_t max_concurrency_;
  std::atomic<bool> is_ready_{true};
  const std::shared_ptr<void> calls_ = std::make_shared<char>();  // Each call has a copy.
};

// Returns the whole response as one part. Its state is `more` if the limit has passed or `gives_up`, which is
// polled, has returned true. It must not be called on the engine loop.
EnginePart read_complete_response(EngineCall& call, std::chrono::milliseconds limit,
                                  const std::function<bool()>& gives_up);

}  // namespace troupe::serve
