// Sends this process's telemetry to the head: each second, more often while a timeline is recorded, and only
// if something has changed. A lost report is not retried, but a new head receives all gauges and notes.
//
// Owner: a process or a node agent, each of which has one. Thread: the control thread.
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
    kj::Maybe<capnp::Capability::Client> observed;  // A wire::Observed, or null while disconnected.
    std::uint64_t number;                           // It is different for each connection.
  };
  using Prepare = std::function<void(Report&, bool is_flush)>;
  // `prepare` runs before the series are read. With `records`, a timeline is recorded unconditionally.
  Reporter(Executor& loop, std::function<Head()> head, Prepare prepare, bool records);
  Reporter(const Reporter&) = delete;

  // Sends a report now. Resolves when the head has it or after a short timeout. It is never rejected.
  kj::Promise<void> flush(bool last);

 private:
  kj::Promise<void> run();
  kj::Promise<void> send(bool is_flush, bool last);
  void add_samples(Report& to, bool is_new_head);

  Executor& loop_;
  std::function<Head()> head_;
  Prepare prepare_;
  const bool records_;
  std::uint64_t reported_head_ = 0;
  kj::TimePoint round_, record_until_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();  // The promise of flush() may outlive this object.
  kj::Promise<void> running_;
};

}  // namespace troupe::telemetry
