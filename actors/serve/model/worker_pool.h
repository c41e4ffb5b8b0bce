// A model that runs in a number of workers. The pool replaces a worker that exits. A worker on a node that is
// being drained keeps serving until its replacement is ready.
//
// Owner: a Host, or a Replica. Thread: any.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <stop_token>
#include <vector>

#include "actors/serve/model/model.h"
#include "actors/serve/model/worker.h"

namespace troupe::serve {

class WorkerPool final : public Model {
 public:
  // Returns when the worker is loaded, and throws early if it is no longer wanted.
  using Make = std::function<std::unique_ptr<Worker>(const std::stop_token& unwanted)>;

  // Makes the first worker, and throws if that fails. The caller warms that one up.
  WorkerPool(Make make, const std::stop_token& unwanted, const ModelOptions& options = {});
  ~WorkerPool() override;
  const Signature& signature() const override { return signature_; }
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnChunk& on_piece) override;
  // A pool that was resized to zero is ready, because it starts a worker on demand.
  bool is_ready() const override;

  // Sets the number of workers, and replaces those that have exited or must leave. New workers load in
  // parallel, and receive requests after their warm-up.
  void resize(std::size_t wanted);
  std::size_t size() const;  // The number of loaded workers.
  bool is_growing() const;
  std::string failure() const;             // Why the last attempt to make a worker failed, or empty.
  bool has_cluster_fault() const;          // That attempt has failed for a reason other than the model.
  std::vector<std::string> nodes() const;  // The node of each loaded worker.
  std::vector<std::string> written_files() const;  // Those of all workers. It may block and throw Failure.
  // These three are those of the first worker.
  bool generates() const { return generates_; }
  bool has_engines() const { return has_engines_; }
  const OpenPipe& pipe() const { return pipe_; }
  std::vector<std::shared_ptr<Engine>> engines() const;

 private:
  using Clock = std::chrono::steady_clock;
  void with_worker(const std::function<void(Worker&)>& work);
  std::unique_ptr<Worker> take();
  void give_back(std::unique_ptr<Worker> worker);
  // These require the lock.
  std::size_t count_staying() const;
  void drop_unusable();
  void fill();
  void make_one();
  void end(std::unique_ptr<Worker> worker);

  Make make_;
  WarmupOptions warmup_;
  ProcessLimits limits_;
  Signature signature_;
  bool generates_ = false;
  bool has_engines_ = false;
  OpenPipe pipe_;
  mutable std::mutex mutex_;
  std::stop_source unwanted_;  // Cancels the workers that are being made.
  std::condition_variable changed_;
  std::vector<std::unique_ptr<Worker>> free_;
  std::vector<Worker*> busy_;
  std::size_t wanted_ = 1;
  std::size_t making_ = 0;
  std::string failure_;
  bool is_cluster_fault_ = false;
  Clock::time_point next_attempt_{};
  std::vector<std::future<void>> background_;  // It is last, because its threads use the other members.
};

}  // namespace troupe::serve
