// Distinguishes a broken node from broken jobs. A node is at fault if several submissions have failed only
// there, and have then succeeded elsewhere, while nothing succeeded on it.
//
// It is pure, and is not stored. The control store owns it, and only the control thread uses it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/base/ids.h"

namespace troupe::gcs {

class FailureLedger {
 public:
  // With 0 failures, no node is ever at fault.
  explicit FailureLedger(std::uint32_t max_failures) : max_failures_(max_failures) {}

  // A submission is a job with its retries, or an array. All submissions of a user count as one, so that a
  // user cannot take a node out of service.
  void failed(JobId submission, JobId job, const std::string& node, const std::string& user = "");
  // Returns the nodes that this success shows to be at fault.
  std::vector<std::string> succeeded(JobId submission, JobId job, const std::vector<std::string>& nodes);

  // Returns the nodes on which this job and at least one other submission have failed since their last
  // success.
  std::vector<std::string> suspects_of(JobId submission, JobId job) const;
  std::uint64_t suspects_version() const { return version_; }  // It changes when suspects_of() may have.

 private:
  struct Failures {
    std::set<JobId> jobs;
    std::string user;
    bool has_succeeded_elsewhere = false;  // One of these jobs has.
  };
  using Streak = std::map<JobId, Failures>;  // By submission.

  std::uint32_t max_failures_;
  std::map<std::string, Streak> streaks_;
  std::set<JobId> fails_everywhere_;
  std::uint64_t version_ = 0;
};

}  // namespace troupe::gcs
