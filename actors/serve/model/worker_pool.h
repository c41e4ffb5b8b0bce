// A model that workers compute with, as many as are wanted. One that dies is made again.
//
// Owner: a Host, or a replica. Thread: any.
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
  // Returns when the worker can be asked; ends early when it is no longer wanted.
  using Make = std::function<std::unique_ptr<Worker>(const std::stop_token& unwanted)>;

  // Makes the first one, and throws what is wrong with it.
  WorkerPool(Make make, const std::stop_token& unwanted);
  ~WorkerPool() override;
  const Signature& signature() const override { return signature_; }
  Values predict(const Values& inputs) override;
  void generate(const std::string& request, const OnPiece& on_piece) override;
  bool is_ready() const override;

  // How many there are to be. More are made side by side, and take part when they are warmed up.
  void resize(std::size_t wanted);
  std::size_t size() const;  // those that can be asked, or are
  bool is_growing() const;   // some are being made

 private:
  using Clock = std::chrono::steady_clock;
  void with_worker(const std::function<void(Worker&)>& work);
  std::unique_ptr<Worker> take();
  void give_back(std::unique_ptr<Worker> worker);
  void fill();      // under the lock, as are the next
  void make_one();  // in the background
  void end(std::unique_ptr<Worker> worker);

  Make make_;
  Signature signature_;
  std::stop_source ending_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::unique_ptr<Worker>> free_;
  std::size_t wanted_ = 1, busy_ = 0, making_ = 0;
  bool has_failed_ = false;  // the last one could not be made
  Clock::time_point patient_until_{};
  std::vector<std::future<void>> background_;  // last, as they use the others
};

}  // namespace troupe::serve
