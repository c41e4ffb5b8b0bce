// Tells the head what is new in this process: each second, more often while a timeline is recorded, and not
// at all while nothing is. A report that gets lost is not repeated; gauges and notes are, to a new head.
//
// Owner: a process or a node agent, one for each. Thread: the control thread.
#pragma once

#include <capnp/capability.h>

#include <functional>
#include <memory>

#include "core/control/executor.h"
#include "core/telemetry/report.h"

namespace troupe::telemetry {

class Reporter {
 public:
  struct Head {
    kj::Maybe<capnp::Capability::Client> observed;  // a wire::Observed; none: it is away
    std::uint64_t number;                           // another for each connection
  };
  // `prepare` runs before the series are read. `records`: a timeline, whatever the head wants.
  Reporter(Executor& loop, std::function<Head()> head, std::function<void(Report&)> prepare, bool records);
  Reporter(const Reporter&) = delete;

  // Now. Resolves when the head has it, or after a moment; never rejected. `last`: as in Report.
  kj::Promise<void> flush(bool last);

 private:
  kj::Promise<void> run();
  kj::Promise<void> send(bool last);
  void add_samples(Report& to, bool is_new_head);

  Executor& loop_;
  std::function<Head()> head_;
  std::function<void(Report&)> prepare_;
  const bool records_;
  std::uint64_t told_head_ = 0;
  kj::TimePoint round_, record_until_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // what flush() returns may outlive this
  kj::Promise<void> running_;
};

}  // namespace troupe::telemetry
