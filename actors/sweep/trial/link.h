// The connection from a running trial to the controller. Reports are sent at once if a stopping rule judges
// them, and otherwise a few times per second.
//
// Owner: the function that runs trials. Thread: one at a time. If the controller is unreachable, it throws
// the error of the call, and the trial must stop.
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

  // Returns the next trial, whose number is 0 if none is available now.
  Assignment next();
  void report(Report report);
  void notice(std::string text);
  void add_code(std::string name) { message_.code.push_back(std::move(name)); }
  void report_sharing(std::string description) { message_.sharing = std::move(description); }
  // Sends the reports that have waited long enough. Without any, it asks for the directive now and then.
  void flush();
  const Directive& directive() const { return directive_; }
  void ended(Ending ending, std::string note);
  // Returns whether a call has failed, because the controller is unreachable or this function was canceled.
  bool is_broken() const { return is_broken_; }
  void close();  // Reports the result of the last trial without requesting another.

 private:
  Answer send();

  Handle<SweepController> controller_;
  Message message_;
  Directive directive_;
  bool judged_, is_broken_ = false;
  std::chrono::steady_clock::time_point sent_{};
};

}  // namespace troupe::sweep
