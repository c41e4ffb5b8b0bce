// The directory through which the sites of Trainer::local_sgd() exchange their parameters. Each site writes
// checkpoints without optimizer state into its own subdirectory, so the sites need no connection to each
// other.
//
// Owner and thread: the run's. Errors: InvalidArgument if the sites do not belong to one training,
// DeadlineExceeded if a site does not arrive, and Failure if the directory cannot be written.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "actors/train/checkpoint/checkpoints.h"
#include "actors/train/rank/saver.h"
#include "troupe/train.h"

namespace troupe::train {

class SiteExchange {
 public:
  explicit SiteExchange(const Settings& settings);

  std::string own_directory() const { return site_directory(options_.exchange_dir, options_.site); }
  bool is_due(std::uint64_t step) const { return step > 0 && (step % options_.every == 0 || step == steps_); }
  // Throws if this site's directory has parameters that a run at this step cannot have published. The step is
  // empty if the run has no checkpoint.
  void check_is_same_run(std::optional<std::uint64_t> step);
  bool has_published(std::uint64_t step);
  void commit(std::uint64_t step, const std::vector<WrittenPart>& parts);
  // Returns the manifest blob of each site, or nothing as soon as `is_interrupted` returns true.
  std::vector<std::string> wait_for_sites(std::uint64_t step, const std::function<bool()>& is_interrupted);

 private:
  SettingList shared_settings() const;
  std::string find_manifest(std::uint32_t site, std::uint64_t step);

  LocalSgd options_;
  std::uint64_t steps_, seed_;
  std::vector<Checkpoints> sites_;
};

}  // namespace troupe::train
