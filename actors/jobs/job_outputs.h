// The last of what jobs have written, for the time when their nodes are gone.
//
// Pure. Owner: the keeper. Bounded: kEach bytes of a job; when all together have more than kAll, the oldest
// jobs are cut down to kLeast, and then to nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace troupe::jobs {

// By the number of the process that ran the command, as the logs of nodes have it: later ones have higher
// ones.
using JobOutput = std::map<std::uint64_t, std::string>;

class JobOutputs {
 public:
  static constexpr std::size_t kEach = std::size_t{64} << 10, kLeast = std::size_t{2} << 10,
                               kAll = std::size_t{4} << 20;

  // `text` ends at byte `end` of all that the process has written. What is known already is left out.
  void add(std::uint64_t job, std::uint64_t process, std::uint64_t end, const std::string& text);
  JobOutput of(std::uint64_t job) const;
  template <class F>  // bool(job)
  void forget_if(F is_gone) {
    std::erase_if(jobs_, [&](const auto& one) { return is_gone(one.first); });
  }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(jobs_);
  }

 private:
  struct Kept {
    JobOutput output;
    std::uint64_t process = 0, end = 0;  // of the newest
    template <class Archive>
    void serialize(Archive& archive) {
      archive(output, process, end);
    }
  };
  std::map<std::uint64_t, Kept> jobs_;
};

// Leaves the last `most` bytes at most, from the beginning of a line if there is one.
void keep_last(std::string& text, std::size_t most);

}  // namespace troupe::jobs
