// Notices when a trial that is a function reads a file of another trial. Its process lacks the preloaded
// library, so the language's runtime reports the files that it opens; see docs/design/observation.md.
//
// The worker owns it, and one thread at a time may use it. The constructor throws std::filesystem_error.
#pragma once

#include "actors/sweep/trial/trial_observer.h"

namespace troupe::sweep {

class FunctionObserver {
 public:
  // The plan must outlive it. `directory` is the sweep's directory.
  FunctionObserver(const Plan& plan, const std::string& directory, std::uint32_t trial);

  enum class Use : std::uint8_t { read, append, replace };
  void add(const std::string& given, Use use);  // Call it before the file is opened.
  void end(Link& link) const;

 private:
  void claim(const std::string& entry, std::uint32_t writer) const;

  const Plan& plan_;
  std::uint32_t trial_;
  std::vector<std::string> fields_;
  std::vector<const char*> field_texts_;
  observation::Scope scope_;
  std::int64_t began_ = 0, sweep_began_ = 0;  // They are nanoseconds on the clock of the file system.
  std::set<std::string> written_;
  std::optional<ForeignRead> foreign_read_;
  std::string unexplained_;  // A file that the trial has read, and that something unobserved has written.
};

}  // namespace troupe::sweep
