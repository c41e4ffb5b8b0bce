// The subcommands of `troupe sweep`.
#pragma once

#include <string>
#include <vector>

#include "actors/sweep/config/config.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

inline constexpr OptionSpec kSweepDirectory{"DIR", "", "directory of the sweep",
                                            "the most recent one in sweeps/"};
inline constexpr OptionSpec kSweepOverrides{"--set", "KEY=VALUE...",
                                            "overrides for the sweep file, such as troupe.retries=2", "none"};

Run add_sweep_run(App& app);
Run add_sweep_resume(App& app);
Run add_sweep_list(App& app);
Run add_sweep_status(App& app);
Run add_sweep_best(App& app);
Run add_sweep_trials(App& app);
Run add_sweep_stop(App& app);
Run add_sweep_preview(App& app);
Run add_sweep_report(App& app);
Run add_sweep_ask(App& app);
Run add_sweep_tell(App& app);

// Reads the source of a sweep from the file. Throws Failed or Failure.
sweep::PlanSource source_of(const std::string& file, std::vector<std::string> changes);
// Throws InvalidArgument for mistakes that would otherwise appear only when a trial starts.
void check_runnable(const sweep::Plan& plan);
void print_warnings(const sweep::Plan& plan);
// Returns the named directory, or else the newest one under sweeps/. Throws Failed.
std::string sweep_directory(const std::string& named);
std::string read_sweep_file(const std::string& path);

}  // namespace troupe::tools
