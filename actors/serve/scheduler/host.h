// One member of a group (group.h) in a gateway: its queue, its replicas and its statistics.
//
// Owner: its group. Thread: any.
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

#include "actors/serve/deployment/error_watch.h"
#include "actors/serve/deployment/messages.h"
#include "actors/serve/engine/link.h"
#include "actors/serve/model/worker_pool.h"
#include "actors/serve/scheduler/autoscaler.h"
#include "actors/serve/scheduler/batch_audit.h"
#include "actors/serve/scheduler/batch_queue.h"
#include "actors/serve/scheduler/chunk_reader.h"
#include "actors/serve/scheduler/outcome.h"
#include "actors/serve/scheduler/repository.h"
#include "actors/serve/scheduler/samples.h"
#include "actors/serve/scheduler/token_meter.h"
#include "actors/serve/scheduler/traffic.h"

namespace troupe::serve {

class ModelGroup;
class SpareReservations;

// Takes the responses of a decoupled Triton model, on the engine loop.
struct TensorStream {
  std::function<void(const Values&)> on_response;
  std::function<bool()> is_congested;
};

class Host {
 public:
  using Clock = std::chrono::steady_clock;
  using IsUnwanted = std::function<bool()>;

  // Loads the first replica, and throws if that fails.
  Host(ModelGroup& group, const VersionShare& share, const Deployment& deployment,
       const std::shared_ptr<SpareReservations>& spare, const OnPeerCall& on_peer_call,
       const std::stop_token& unwanted);
  ~Host();  // Refuses the requests that are waiting.
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  ModelGroup& group() const { return group_; }
  const ModelVersion& version() const { return version_; }
  // Its numbers of replicas are those at the time of the load.
  const Deployment& deployment() const { return deployment_; }
  const ModelOptions& options() const { return options_; }
  // Returns whether it can serve this version of an updated deployment without a reload.
  bool can_serve(const VersionShare& share, const Deployment& update) const;
  const Signature& signature() const { return model_->signature(); }
  Model& model() { return *model_; }  // Calls to it bypass the queue and the statistics.
  const ModelDescription& description() const { return description_; }
  // Compares generated requests alone and in a batch, if the deployment has batching.
  void test_batching();
  std::string batching_refusal() const;  // Why batching has been turned off, or empty.
  Samples& samples() { return samples_; }

  void scale(std::uint32_t replicas, const Scaling& scaling);
  // Caps the number of replicas during an update. Requests wait in the queue while the cap is 0.
  void limit_replicas(std::optional<std::uint32_t> max);
  // While this is set, waiting and new requests get an outcome with is_rerouted.
  void set_rerouting(bool reroutes);
  bool is_rerouting() const { return reroutes_; }
  std::uint32_t replicas() const { return replicas_; }  // The number of loaded replicas.
  std::uint32_t ready_replicas() const;             // Without the replicas that are restarting their engine.
  std::uint32_t wanted_replicas() const;            // Without the cap.
  const WorkerPool* pool() const { return pool_; }  // It is null if the model runs in this process.
  bool is_ready() const { return model_->is_ready(); }
  // Returns whether it has no replica and the last attempt to load one has failed.
  bool is_unavailable() const;

  // For each of these, `on_outcome` runs once: on this thread before the call returns, or later on another
  // one. `is_unwanted` is called before the work starts.
  void predict(Values inputs, std::uint64_t priority, std::chrono::microseconds timeout,
               IsUnwanted is_unwanted, OnOutcome on_outcome, TensorStream stream = {});
  // Like predict(), but divides a request that has more rows than a batch.
  void predict_in_slices(Values inputs, IsUnwanted is_unwanted, OnOutcome on_outcome);
  // The client must keep this host alive. It gets no chunk during or after its finish().
  void generate(std::string request, const std::shared_ptr<GenerationClient>& client,
                PromptPrefixes prompt = {});
  // `response` is filled in before an outcome with status 200, and must live as long as `on_outcome`.
  void handle(Request request, Response& response, IsUnwanted is_unwanted, OnOutcome on_outcome);

  // Requires a dispatcher. The reader must keep this host alive.
  void dispatch(EngineRequest request, PromptPrefixes prompt, std::shared_ptr<ResponseReader> reader);

  bool uses_engine() const { return options_.choice.format == kEngineFormat; }
  bool is_application() const { return options_.choice.format == kApplicationFormat; }
  bool generates() const { return pool_ != nullptr && pool_->generates(); }
  // It is null unless the replicas take concurrent requests.
  Dispatcher* dispatcher() const { return dispatcher_.get(); }
  struct Load {
    std::size_t running = 0;
    std::size_t waiting = 0;
  };
  Load load() const;
  bool is_idle() const;  // It has no request, and none whose code runs on after its response.

  // If this is true, another request would be refused, so it need not be parsed.
  bool is_full() const { return is_full_.load(std::memory_order_relaxed); }

  // Numbers of requests, and their total durations.
  struct Counts {
    std::atomic<std::uint64_t> answered{0}, failed{0}, waited_ns{0}, computed_ns{0}, batches{0},
        last_unix_ms{0}, rows{0};
    std::atomic<std::uint64_t> errors{0};  // The failed requests that the version has caused.
    struct OfSize {
      std::atomic<std::uint64_t> batches{0}, ns{0};
    };
    std::array<OfSize, 257> by_rows;  // Larger batches are only in the totals.
  };
  const Counts& counts() const { return counts_; }
  void count_failure() { count(429, {}); }  // For a request that was not admitted.
  Traffic& traffic() { return traffic_; }
  TokenMeter& tokens();  // It is created on first use, because most models have no tokens.
  bool has_tokens() const { return uses_engine() || has_tokens_; }

 private:
  struct Work;
  using Task = std::function<int(Work&)>;  // Returns the status that the client receives.

  void count(int status, Clock::duration time, bool is_error = false);
  void count(const Outcome& outcome, Clock::duration time);
  void count_model_call(const Outcome& outcome, std::int64_t rows, Clock::duration time);
  void run_replica_thread(std::uint32_t number);
  void run_timer_thread();
  void end_late_ones(std::unique_lock<std::mutex>& lock);
  void adapt();                     // Requires the lock.
  void queue_changed();             // Requires the lock.
  std::size_t in_progress() const;  // Requires the lock.
  std::shared_ptr<Dispatcher> make_dispatcher();
  void run_task(Work& work);
  void keep_sample(const Values& inputs);
  // host_link.cpp
  class TensorReader;
  void predict_over_link(const Values& inputs, std::uint64_t priority, std::chrono::microseconds timeout,
                         IsUnwanted is_unwanted, OnOutcome on_outcome, TensorStream stream);
  // host_batches.cpp
  struct Batch;
  void classify(Work& work) const;
  // Returns the time that it has spent on verification.
  Clock::duration compute(const std::vector<std::shared_ptr<Work>>& batch);
  bool answer_together(std::span<Work* const> alike, Clock::duration& audit_time);
  Outcome call_model(const Values& inputs);
  Outcome run(const Values& inputs, std::uint64_t kind = 0);
  Outcome run_batch(Batch& batch);
  void observe_form(std::uint64_t kind, const Values& outputs, std::int64_t rows);
  void audit(Batch& batch, std::span<Work* const> waiting);
  void extend_deadlines(std::span<Work* const> works, Clock::duration by);
  void refuse_batching(const std::string& why);

  bool pass_chunk(Work& work, GenerationClient& client, const std::string& chunk);
  void set_deadline(Work& work, Clock::time_point deadline);  // Requires the lock.
  void finish(Work& work, Outcome outcome, std::optional<int> counted_status = std::nullopt);
  void enqueue_task(Task task, IsUnwanted is_unwanted, OnOutcome on_outcome);
  void enqueue(const std::shared_ptr<Work>& work, std::chrono::microseconds timeout);
  std::optional<Outcome> refusal_of(const Work& work, std::chrono::microseconds timeout) const;

  ModelGroup& group_;
  Blobs blobs_;
  const ModelVersion version_;
  const Deployment deployment_;
  const ModelOptions options_;
  std::unique_ptr<Model> model_;
  WorkerPool* pool_;          // It is model_, if that runs in workers.
  const bool computes_here_;  // Inference runs on the calling thread, without a queue.
  const ModelDescription description_;
  // The loader takes the requests of a batch one by one, so the gateway does not join their rows.
  const bool takes_requests_;
  const bool is_audited_;
  BatchAudit audit_;
  Counts counts_;
  Traffic traffic_{deployment_.name, version_.number};
  Samples samples_;
  std::once_flag tokens_created_;
  std::optional<TokenMeter> tokens_;
  std::atomic<bool> has_tokens_{false};
  const std::shared_ptr<Dispatcher> dispatcher_ = make_dispatcher();
  mutable std::mutex mutex_;
  std::condition_variable has_work_, has_deadline_, has_replicas_;
  BatchQueue queue_;
  std::unordered_map<std::uint64_t, std::shared_ptr<Work>> waiting_, running_;  // By ticket.
  std::uint64_t last_ticket_ = 0;
  std::atomic<bool> is_full_{false};
  std::atomic<bool> reroutes_{false};
  std::uint32_t wanted_ = 1;
  std::optional<std::uint32_t> cap_;
  std::optional<Autoscaler> scaler_;
  std::uint32_t active_ = 1;   // The number of threads that take requests.
  std::uint32_t working_ = 0;  // The number of threads that run a batch.
  std::atomic<std::uint32_t> replicas_{1};
  Clock::time_point wake_at_{};  // When the timer thread wakes up by itself.
  bool ends_ = false;
  std::vector<std::thread> threads_;  // One for each replica.
  std::thread timer_;                 // Enforces the deadlines and adapts the number of replicas.
};

}  // namespace troupe::serve
