// One version of a model in this process: its queue, its threads, and what they have done.
//
// Owner: the gateway's table, and the requests under way. Thread: any.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "actors/serve/gateway/autoscaler.h"
#include "actors/serve/gateway/batch_queue.h"
#include "actors/serve/gateway/messages.h"
#include "actors/serve/gateway/samples.h"
#include "actors/serve/gateway/traffic.h"
#include "actors/serve/model/worker_pool.h"

namespace troupe::serve {

// Told once: the outputs, or why there are none with the HTTP status for that.
struct Outcome {
  Values outputs;
  int status = 200;
  std::string why;
  bool is_lost = false;  // the replica has died of it, or hung
};
using OnOutcome = std::function<void(Outcome)>;

class Host {
 public:
  using Clock = std::chrono::steady_clock;

  // Loads the model, tries it once, and waits for its replicas. Throws what is wrong with it.
  Host(const ModelVersion& version, const Deployment& deployment, Blobs& blobs,
       const std::stop_token& unwanted = {});
  ~Host();  // what waits is refused
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  const ModelVersion& version() const { return version_; }
  const Signature& signature() const { return model_->signature(); }
  const Deployment& deployment() const { return deployment_; }
  // What it has answered lately. Another version that can answer none of it, though all of that fits, is
  // refused with a Failure.
  std::vector<Values> samples() const { return samples_.all(); }
  void try_with(const std::vector<Values>& samples);
  // Takes over what needs no other model: how many replicas there are to be.
  void scale(std::uint32_t replicas, const Scaling& scaling);
  std::uint32_t replicas() const { return active_; }  // that can compute now

  // `on_outcome` runs on this thread before it returns, or later on another one. `is_unwanted`: asked before
  // work begins.
  void predict(Values inputs, std::uint64_t priority, std::chrono::microseconds timeout,
               std::function<bool()> is_unwanted, OnOutcome on_outcome);

  bool is_ready() const { return model_->is_ready(); }
  // Writes text on one of the model's threads; told when it ends, with an empty `why`, or why it did not.
  void generate(std::string request, OnPiece on_piece, std::function<bool()> is_unwanted,
                OnOutcome on_outcome);

  // The plain route: `response` is filled in before a good outcome is told.
  void handle(Request request, Response& response, std::function<bool()> is_unwanted, OnOutcome on_outcome);

  // One more request would be refused: it need not even be read.
  bool is_full() const { return is_full_.load(std::memory_order_relaxed); }

  // Counts of requests, and nanoseconds that they took in all.
  struct Counts {
    std::atomic<std::uint64_t> answered{0}, failed{0}, waited_ns{0}, computed_ns{0}, batches{0},
        last_unix_ms{0}, rows{0};
    struct OfSize {
      std::atomic<std::uint64_t> batches{0}, ns{0};
    };
    std::array<OfSize, 257> by_rows;  // larger batches are in the sums only
  };
  const Counts& counts() const { return counts_; }
  void count_failure() { count(429, {}); }  // of a request that was not let in
  Traffic& traffic() { return traffic_; }

 private:
  struct Work;
  void count(int status, Clock::duration time);
  void warm_up();
  void wait_for_replicas(const std::stop_token& unwanted);
  void work(std::uint32_t number);
  void look_after();
  void end_late_ones(std::unique_lock<std::mutex>& lock);
  void adapt();  // under the lock
  bool is_settled() const;
  void compute(const std::vector<std::shared_ptr<Work>>& batch);
  bool answer_together(std::span<Work* const> alike);
  std::string check(const Values& outputs) const;
  Outcome run(const Values& inputs);
  void finish(Work& work, Outcome outcome);
  void enqueue_task(std::function<void()> task, std::function<bool()> is_unwanted, OnOutcome on_outcome);
  void enqueue(const std::shared_ptr<Work>& work);

  ModelVersion version_;
  Deployment deployment_;
  std::unique_ptr<Model> model_;
  WorkerPool* pool_;          // the same, if workers compute
  const bool computes_here_;  // on the thread that asks: there are no replicas
  Counts counts_;
  Traffic traffic_{deployment_.name, version_.number};
  Samples samples_;
  std::mutex mutex_;
  std::condition_variable has_work_, has_deadline_, has_replicas_;
  BatchQueue queue_;
  std::unordered_map<std::uint64_t, std::shared_ptr<Work>> waiting_, running_;  // by ticket
  std::uint64_t last_ticket_ = 0;
  std::atomic<bool> is_full_{false};
  std::uint32_t wanted_ = 1;
  std::optional<Autoscaler> scaler_;
  std::atomic<std::uint32_t> active_{1};
  bool ends_ = false;
  std::vector<std::thread> threads_;  // a replica's each; those beyond `active_` rest
  std::thread keeper_;                // of deadlines and numbers; none: requests are answered where they come
};

}  // namespace troupe::serve
