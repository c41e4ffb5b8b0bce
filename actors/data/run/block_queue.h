// Runs the tasks of one stage, as remote functions or on a pool of actors, and returns their blocks in order.
// A block whose objects are lost is computed again when a process reads it.
//
// The stage owns the queue and uses it from one thread. The destructor cancels unfinished work. Errors: those
// of the steps, and ActorDied if a piece kills every worker that processes it.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "actors/data/report/report_builder.h"
#include "actors/data/steps/work.h"
#include "troupe/function.h"

namespace troupe::data {

struct Placement {
  static Placement of(const detail::RecordStep& step, double default_cpus);

  std::map<std::string, double> resources;  // Of each task or actor.
  std::map<std::string, std::string> variables = {};
  bool is_pool = false;
  std::size_t min_workers = 1;  // Of a pool. It grows to the maximum if there is enough work.
  std::size_t max_workers = 0;  // 0 stands for as many as the cluster has capacity for.
  bool reserves_cpus = true;    // It is false if the run's own pools hold all CPUs.
};

double total_amount_of(const std::string& resource);  // On the nodes that are alive.

class StagePool;

class BlockQueue {
 public:
  // The report builder must outlive the queue. A pool starts with the first piece.
  BlockQueue(Plan plan, Placement placement, ReportBuilder& report_builder);
  ~BlockQueue();
  BlockQueue(const BlockQueue&) = delete;

  std::size_t workers();  // Returns how many pieces can be processed at a time.
  // `others` counts the blocks that the stage holds besides those of the queue.
  bool has_capacity(std::size_t others = 0);
  std::size_t size() const { return tasks_.size(); }
  void push(Piece piece);
  Block pop();

 private:
  using Clock = std::chrono::steady_clock;
  struct Launcher;
  struct Task {
    Piece piece;
    troupe::detail::LineageRequest lineage;
    Future<Worked> result;
    bool is_reserved = true;
  };

  void await_oldest();
  bool relieve_stall();
  void run_unreserved();
  void warn_once(const std::string& line);
  std::string describe(const Piece& piece) const;

  Placement placement_;
  ReportBuilder& report_builder_;
  std::shared_ptr<StagePool> pool_;
  std::shared_ptr<Launcher> launcher_;
  std::deque<Task> tasks_;
  std::set<std::string> warnings_;
  std::size_t workers_ = 1;
  Clock::time_point counted_{};
  bool is_unreserved_ = false;
};

}  // namespace troupe::data
