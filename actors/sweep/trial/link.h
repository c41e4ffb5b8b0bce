// The way from a running trial to the conductor. Reports go at once where a stopping rule judges them, else a
// few times a second.
//
// Owner: the function that runs trials. Thread: one at a time. Throws what calls do when the conductor is
// gone: the trial is then to end.
#pragma once

#include <chrono>

#include "actors/sweep/controller/controller.h"
#include "troupe/handle.h"

namespace troupe::sweep {

class Link {
 public:
  Link(Handle<SweepController> controller, std::uint32_t worker, bool judged)
      : controller_(std::move(controller)), judged_(judged) {
    message_.worker = worker;
  }

  // The next trial; its number is 0 when there is none now.
  Assignment next();
  void report(Report report);
  void notice(std::string text);
  // Sends the reports that have waited long enough. Without any, it asks for the directive now and then.
  void flush();
  const Directive& directive() const { return directive_; }
  void ended(Ending ending, std::string note);
  // Whether a call has failed: the conductor is gone, or this function was cancelled.
  bool is_broken() const { return is_broken_; }
  void close();  // tells the end of the last one; no other is wanted

 private:
  Answer send();

  Handle<SweepController> controller_;
  Message message_;
  Directive directive_;
  bool judged_, is_broken_ = false;
  std::chrono::steady_clock::time_point sent_{};
};

}  // namespace troupe::sweep
