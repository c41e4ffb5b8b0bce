// Parses the options of Slurm's commands, and the values that they share. Pure; any thread.
//
// Errors: InvalidOption, which names the option.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::jobs {

struct SlurmOption {
  enum class Value : std::uint8_t { none, required, optional };
  enum class Support : std::uint8_t { applied, noted, refused };

  std::string_view name;  // With its dashes.
  char letter = 0;
  Value value = Value::required;
  Support support = Support::applied;
  std::string_view remark = {};  // Why it has no effect, or what to use instead.
};

struct GivenOption {
  std::string_view name;  // The full name, however it was written.
  std::string value;

  bool is(std::string_view other) const { return name == other; }
  [[noreturn]] void refuse(std::string_view expected) const;
  std::uint32_t count(std::uint32_t min = 1) const;
  double megabytes() const;  // Returns bytes, for "4000", "4000M", "4G" or "4gb".
};

struct SlurmArguments {
  std::vector<GivenOption> options;  // In their order.
  std::vector<std::string> notes;    // One for each option that has no effect.
  std::vector<std::string> rest;     // The first word that is not an option, and all words after it.
};

// Follows getopt_long(), so letters can be grouped and names abbreviated. Options outside `known` are
// refused.
SlurmArguments parse_slurm_options(const std::vector<std::string>& words, std::span<const SlurmOption> known);

// Returns nothing for "no limit".
std::optional<std::chrono::milliseconds> parse_slurm_time(const GivenOption& option);
std::int32_t parse_slurm_integer(const GivenOption& option);
// Accepts "USR1", "SIGUSR1" and "10", in any case. Returns 0 for anything else.
int find_signal(std::string_view name);

struct GpuCount {
  std::uint32_t count = 0;
  std::string type = {};
};
// Accepts "2" and "a100:2".
GpuCount parse_gpu_count(const GivenOption& option);

struct GenericResource {
  std::string name;
  GpuCount amount;
};
// Accepts "gpu", "gpu:2", "gpu:a100:2" and lists of them. "none" is an empty list.
std::vector<GenericResource> parse_generic_resources(const GivenOption& option);

// The value of --export.
struct ExportedVariables {
  bool has_all = true;
  std::vector<std::string> entries =
      {};  // NAME=VALUE. A NAME alone has this process's value, if there is one.
};
ExportedVariables parse_export(const GivenOption& option);

// The value of --distribution. Returns whether consecutive tasks go to different nodes.
bool is_cyclic_distribution(const GivenOption& option);

struct FilePatternPart {
  std::string text;  // If it is empty, this part is the pattern with the letter.
  char letter = 0;
  std::size_t width = 0;
};
// Splits the value of --output or --error. The letters are A, a, J, j, N, n, s, t, u and x.
std::vector<FilePatternPart> split_file_pattern(std::string_view pattern);
inline constexpr std::string_view kIndexOutsideArray = "4294967294";  // Slurm's value of %a.

}  // namespace troupe::jobs
