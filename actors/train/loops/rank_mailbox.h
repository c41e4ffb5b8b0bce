// The actor through which ranks reach their driver, because a loop occupies its own actor. An attempt has
// one, which keeps nothing that a later attempt needs.
#pragma once

#include <optional>
#include <vector>

#include "actors/train/loops/messages.h"
#include "troupe/actor.h"
#include "troupe/handle.h"
#include "troupe/task.h"

namespace troupe::train {

class RankMailbox {
 public:
  Directive post(RankUpdate update);
  void direct(const Directive& directive) { directive_ = directive; }
  // Waits for an update that cannot wait, or for the first one after a short interval.
  Task<std::vector<RankUpdate>> take();

 private:
  Directive directive_;
  std::vector<RankUpdate> updates_;
  std::optional<Promise<void>> waiter_;
  std::int64_t taken_ms_ = 0;
  std::uint64_t awaited_report_ = 0;  // One more than the number of the last report with files.
  bool is_due_ = false;
};

}  // namespace troupe::train

template <>
inline constexpr auto troupe::actor<troupe::train::RankMailbox> =
    troupe::describe<troupe::train::RankMailbox>("troupe::train::RankMailbox")
        .concurrent(2)
        .methods<&troupe::train::RankMailbox::post, &troupe::train::RankMailbox::direct,
                 &troupe::train::RankMailbox::take>();
