// What decides how long trials run. Steps are those that trials report, from 1; losses are lower for better
// trials.
//
// Pure: no I/O, no clock. A rule that was told the same in the same order decides the same.
// Owner: the sweep. Thread: one at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

namespace troupe::sweep {

enum class Verdict : std::uint8_t {
  go_on,
  pause,   // The trial is paused, and next() may resume it.
  stop,    // it ends for good
  finish,  // It has run its last step, and keeps running until it has saved its files. Rules never return
           // this.
};

class Rule {
 public:
  virtual ~Rule() = default;

  // ---- events ----
  // A new trial begins; the step to which it runs at first, 0: to its end.
  virtual std::int64_t begins(std::uint32_t trial) { return (void)trial, 0; }
  virtual Verdict reported(std::uint32_t trial, std::int64_t step, double loss) = 0;
  // By itself. Not for those that were paused or stopped.
  virtual void ended(std::uint32_t trial) { (void)trial; }
  // What it reported counts for nothing where trials are compared with those that ended well.
  virtual void failed(std::uint32_t trial) { ended(trial); }

  // The sweep runs this many trials in total. It is called before the first trial and whenever the number
  // changes.
  virtual void set_trial_limit(std::uint64_t trials) { (void)trials; }

  // ---- decisions ----
  struct Again {
    std::uint32_t trial;
    std::int64_t until;  // step; 0: to its end
  };
  // A paused trial that goes on now, before any new one begins. It counts as begun.
  virtual std::optional<Again> next() { return {}; }
  // Whether a new trial may begin now; false: others must end first, or none is wanted any more.
  virtual bool wants_more() const { return true; }
};

}  // namespace troupe::sweep
