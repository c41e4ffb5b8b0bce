// Processes pieces elsewhere in the cluster, and returns their blocks in order.
//
// A stage of the pipeline owns a queue and uses it from one thread. The destructor cancels unfinished work.
// Errors: those of the steps, and ActorDied if a piece kills every worker that processes it.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "actors/data/report/report_builder.h"
#include "actors/data/steps/block.h"

namespace troupe::data {

class BlockQueue {
 public:
  virtual ~BlockQueue() = default;
  BlockQueue() = default;
  BlockQueue(const BlockQueue&) = delete;
  BlockQueue& operator=(const BlockQueue&) = delete;

  virtual std::size_t workers() = 0;  // Returns how many pieces can be processed at a time.
  std::size_t window() { return 2 * workers() + 2; }
  virtual void push(Piece piece) = 0;
  virtual Block pop(const std::string& location) = 0;  // `location` describes the oldest piece in errors.
};

// Runs each piece as a remote function that reserves `cpus`. The report builder must outlive the queue.
std::unique_ptr<BlockQueue> make_task_queue(Plan plan, double cpus, ReportBuilder& report_builder);
// Runs the map_batches step on a pool of actors, which starts with the first piece.
std::unique_ptr<BlockQueue> make_pool_queue(detail::RecordStep step, ReportBuilder& report_builder);

}  // namespace troupe::data
