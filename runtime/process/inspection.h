// Answers the head's questions about a process that may hang: its stacks, and its ranks' flight records.
//
// Owner: the control plane. Thread: the control thread. The stacks are taken on another thread.
#pragma once

#include <kj/async.h>
#include <kj/timer.h>

#include <atomic>
#include <memory>
#include <string>

#include "core/base/ids.h"

namespace troupe {

class Inspection {
 public:
  explicit Inspection(kj::Timer& timer) : timer_(timer) {}

  kj::Promise<std::string> stacks();
  // Resolves to an encoded RankReport, whose note has the stacks if the rank is outside of any operation. It
  // fails if the actor has no communicator in that group.
  kj::Promise<std::string> flight_record(std::uint64_t group, ActorId actor);

 private:
  struct Capture {
    std::atomic<bool> is_done{false};
    std::string text;
  };
  kj::Promise<std::string> capture(kj::Duration max_age);
  static kj::Promise<std::string> await(kj::Timer& timer, const std::shared_ptr<Capture>& capture);

  kj::Timer& timer_;
  std::shared_ptr<Capture> latest_;  // All ranks of a stalled group ask at about the same time.
  kj::TimePoint started_ = kj::origin<kj::TimePoint>();
};

}  // namespace troupe
