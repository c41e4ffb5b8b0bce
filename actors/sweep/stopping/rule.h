// The interface of stopping rules, which decide how long trials run. Steps are those that trials report,
// starting at 1. Losses are lower for better trials.
//
// Pure: it has no I/O and no clock. The same sequence of calls yields the same decisions.
// Owner: the sweep. Thread: one at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

namespace troupe::sweep {

enum class Verdict : std::uint8_t {
  go_on,
  pause,   // The trial is paused, and next() may resume it.
  stop,    // The trial stops permanently.
  finish,  // It has run its last step, and runs until it has saved its files. Rules never return this.
};

class Rule {
 public:
  virtual ~Rule() = default;

  // ---- events ----
  // A new trial starts. Returns the step up to which it runs at first, or 0 to run it to completion.
  virtual std::int64_t begins(std::uint32_t trial) { return (void)trial, 0; }
  virtual Verdict reported(std::uint32_t trial, std::int64_t step, double loss) = 0;
  // The trial has finished by itself. It is not called for paused or stopped trials.
  virtual void ended(std::uint32_t trial) { (void)trial; }
  // The trial's reports are excluded from comparisons with the completed trials.
  virtual void failed(std::uint32_t trial) { ended(trial); }

  // The sweep runs this many trials in total. It is called before the first trial and whenever the number
  // changes.
  virtual void set_trial_limit(std::uint64_t trials) { (void)trials; }

  // ---- decisions ----
  struct Again {
    std::uint32_t trial;
    std::int64_t until;  // A step, or 0 to run to completion.
  };
  // Returns a paused trial to resume before any new one starts. The trial then counts as running.
  virtual std::optional<Again> next() { return {}; }
  // Returns whether a new trial may start. If not, others must finish first, or no more are needed.
  virtual bool wants_more() const { return true; }
};

}  // namespace troupe::sweep
