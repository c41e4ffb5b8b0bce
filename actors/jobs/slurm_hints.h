// Translates the options of Slurm's sbatch for messages. Pure; any thread.
#pragma once

#include <string>
#include <string_view>

namespace troupe::jobs {

// Returns the length of the file name pattern at the start of `text` (a %), or 0 if it is unsupported.
std::size_t output_pattern_length(std::string_view text);

// Returns, for example, "--gpus 2" for "--gres" and "gpu:2", or an empty string if there is no equivalent.
// Without a value, the result has a placeholder.
std::string slurm_equivalent(const std::string& option, const std::string& value);

// Returns a note that lists the script's #SBATCH options, if it has any, with their equivalents.
std::string sbatch_note(const std::string& script, const std::string& file);

}  // namespace troupe::jobs
