// Translates the options of Slurm's sbatch for messages. The functions are pure, and any thread may call
// them.
#pragma once

#include <string>
#include <string_view>

namespace troupe::jobs {

// `text` starts with %. Returns the length of the file name pattern there, or 0 if Troupe does not support
// it.
std::size_t output_pattern_length(std::string_view text);

// Returns, for example, "--gpus 2" for "--gres" and "gpu:2", or an empty string if there is no equivalent.
// Without a value, the result has a placeholder.
std::string slurm_equivalent(const std::string& option, const std::string& value);

// Returns a note that lists the script's #SBATCH options with their equivalents, or an empty string if it has
// none.
std::string sbatch_note(const std::string& script, const std::string& file);

}  // namespace troupe::jobs
