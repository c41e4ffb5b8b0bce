// What a head found wrong in the store when it started, for people. Told until the head ends; what lies in
// the quarantine is told by the next head too.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "gcs/control_store/dangling.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class Damage {
 public:
  // The records that `repairs` move away, and those that a head before this one had left in the quarantine.
  void unreadable(const Batch& repairs, const std::vector<Entry>& left);
  // Moves the records that are in no table any more to the quarantine, with writes to `repairs`.
  void dangling(const std::vector<Dangling>& all, const Tables& tables, Batch& repairs);

  void write_to_log() const;
  std::vector<std::string> warnings() const;

 private:
  std::set<std::string> quarantined_;  // their fields there
  std::size_t dangling_ = 0;
  std::vector<std::string> lines_;  // of the first dangling ones
};

}  // namespace troupe::gcs
