// What Slurm's commands share: their options, and their connection to the head.
//
// Thread: main. Errors: InvalidOption, HelpRequested, and HeadFailed for the connection.
#pragma once

#include <span>
#include <stdexcept>
#include <string>
#include <vector>

#include "actors/jobs/session.h"
#include "actors/jobs/slurm_options.h"

namespace troupe::tools::slurm_commands {

inline constexpr const char* kSlurmVersion = "22.05.0";  // The release whose formats the commands follow.
inline constexpr const char* kClusterName = "troupe";

using jobs::GivenOption;
using jobs::SlurmOption;
using enum SlurmOption::Value;
using enum SlurmOption::Support;

// The command line has --help. The message lists the supported options.
struct HelpRequested : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class CommandLine {
 public:
  // With `has_program`, the options end at the first other word. Otherwise, they may follow such words.
  CommandLine(std::vector<std::string> words, std::span<const SlurmOption> known, bool has_program = false);

  bool has(std::string_view name) const;
  std::string value(std::string_view name, std::string fallback = "") const;  // The last one counts.
  std::vector<std::string> list(
      std::string_view name) const;  // Splits all values at commas outside brackets.
  std::vector<std::string> hosts(std::string_view name) const;  // Expands lists such as "n[1-3]".
  void refuse_operands() const;

  const std::vector<GivenOption>& options() const { return parsed_.options; }
  const std::vector<std::string>& operands() const { return parsed_.rest; }

 private:
  jobs::SlurmArguments parsed_;
};

std::vector<std::string> split_list(std::string_view list);

// In a job, it waits for a head that is restarting. Elsewhere, it fails at once, so that a user sees the
// cause.
jobs::JobSession open_session();

}  // namespace troupe::tools::slurm_commands
