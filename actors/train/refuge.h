// A copy of the state in the program's own memory, while the ranks that have it may lose their places.
//
// Owner: the crew. Thread: its own. A rank that is lost meanwhile is an answer.
#pragma once

#include <span>
#include <string>

#include "actors/train/rank/rank.h"
#include "troupe/handle.h"

namespace troupe::train {

class Refuge {
 public:
  // Unless it has one: from the first of these, which have nothing to do, that is there and whole.
  void take_from_any(std::span<const Handle<Rank>> ranks);
  // If there is one. Says in `problem` when the rank is lost.
  void offer_to(const Handle<Rank>& rank, std::string& problem) const;
  bool is_empty() const { return kept_.step == 0; }
  void clear() { kept_ = {}; }

 private:
  void take_from(const Handle<Rank>& rank);

  Handover kept_;
};

}  // namespace troupe::train
