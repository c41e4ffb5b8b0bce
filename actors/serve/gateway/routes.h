// Answers requests from the current table: the Open Inference Protocol, the OpenAI API, generation and plain
// handlers.
//
// Owner: the gateway. It must outlive the hosts of its tables. Thread: any.
#pragma once

#include <functional>
#include <memory>

#include "actors/serve/gateway/exchange.h"
#include "actors/serve/scheduler/table.h"

namespace troupe::serve {

class Router {
 public:
  using CurrentTable = std::function<std::shared_ptr<const Table>()>;

  explicit Router(CurrentTable table) : table_(std::move(table)) {}
  void answer(const std::shared_ptr<Exchange>& exchange) const;
  // Returns whether the request asks for the liveness or readiness of the gateway or of a model.
  bool is_health_check(const Exchange& exchange) const;
  std::shared_ptr<const Table> table() const { return table_(); }

 private:
  CurrentTable table_;
};

}  // namespace troupe::serve
