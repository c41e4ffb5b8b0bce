// One replica that is an inference server on this machine.
//
// Owner: a WorkerPool. Thread: as in worker.h. A thread of its own forwards the server's output, checks its
// health, and terminates it if it hangs. Errors: Failure.
#pragma once

#include <atomic>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>

#include "actors/serve/engine/presets.h"
#include "actors/serve/model/worker.h"
#include "actors/serve/process/port.h"
#include "actors/serve/process/replica_program.h"

namespace troupe::serve {

class EngineProcess final : public Worker {
 public:
  // Returns when the server is healthy and has answered the warm-up request of its preset. `process` has the
  // command of `launch`. Throws with the end of the server's output otherwise.
  EngineProcess(const EngineLaunch& launch, const ProcessOptions& process, std::string health_path,
                std::unique_ptr<EnginePort> port, const std::stop_token& unwanted);
  ~EngineProcess() override;  // Waits for the requests in progress.
  EngineProcess(const EngineProcess&) = delete;
  EngineProcess& operator=(const EngineProcess&) = delete;

  const Signature& signature() const override { return signature_; }
  // It takes only plain HTTP requests (protocol/plain.h), for the warm-up and the replay.
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnChunk& on_piece) override;
  bool has_ended() override { return has_ended_; }
  std::shared_ptr<Engine> engine() const override { return engine_; }

 private:
  [[noreturn]] void fail_to_start(const std::string& why);
  EnginePart check_health(const std::function<bool()>& gives_up);
  void wait_until_healthy(const std::stop_token& unwanted);
  void warm_up(const EngineRequest& request, const std::stop_token& unwanted);
  void watch(const std::stop_token& stop);

  const std::string name_;
  const std::string title_;
  const std::string health_path_;
  const ProcessLimits limits_;
  const Signature signature_;
  const std::unique_ptr<EnginePort> port_;
  const std::shared_ptr<LocalEngine> engine_;
  ReplicaProgram program_;
  std::atomic<bool> has_ended_{false};
  std::jthread watcher_;  // It is last, because it uses the other members.
};

}  // namespace troupe::serve
