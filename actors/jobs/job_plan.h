// What somebody wants to have run. It is written as JSON, so that later versions, which know more, can read
// it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::jobs {

struct JobPlan {
  std::string name;
  std::vector<std::string> command;
  std::string folder;  // that it runs in
  std::string tree;    // that folder as blobs: it runs in a copy; empty: in the folder itself
  std::vector<std::string> environment;  // NAME=value
  double cpus = 1, gpus = 0, memory = 0;
  std::string node;                 // the only one that may run it; empty: any
  std::vector<std::string> labels;  // KEY=VALUE, which its nodes must have
  std::uint32_t retries = 0;        // after a failure of the command, or of its node
  std::int64_t notice_ms = 10'000;  // between being asked to end and being killed
  std::uint32_t nodes = 1;          // as many places like this one; the command runs in the first
  std::string queue;                // that it waits in; empty: the usual one
  std::int32_t priority = 0;        // in there; higher ones come first
  std::int64_t estimate_ms = 0;     // how long it runs; 0: nobody knows
  bool preemptible = false;         // makes room for others, and runs again later
  std::string gang;                 // the places that were asked for

  bool operator==(const JobPlan&) const = default;
  template <class Archive>
  void serialize(Archive& archive) {
    std::string text = to_text();
    archive(text);
    from_text(text);
  }

 private:
  std::string to_text() const;
  void from_text(const std::string& text);
};

}  // namespace troupe::jobs
