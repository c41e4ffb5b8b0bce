// The one table from which a job's flags, the keys of job files, and the checks of both are derived.
//
// Thread: any. The readers throw like settings::Section.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "actors/jobs/request.h"
#include "actors/support/settings/section.h"

namespace troupe::jobs {

struct JobOption {
  // The type of the member decides how a value is parsed.
  using Field = std::variant<std::string JobRequest::*, bool JobRequest::*, double JobRequest::*,
                             std::uint32_t JobRequest::*, std::int32_t JobRequest::*,
                             std::optional<std::chrono::milliseconds> JobRequest::*,
                             std::vector<std::string> JobRequest::*>;
  enum class Scope : std::uint8_t { allocation, batch };  // `troupe job shell` has only the former.

  const char* flags = "";  // Separated by commas.
  const char* key = "";
  Field field = {};
  Scope scope = Scope::allocation;

  const char* metavar = "";
  const char* help = "";
  const char* default_text = nullptr;  // Without it, the help shows the member's initial value.

  std::int64_t min = 0;                   // Of an integer.
  std::vector<const char*> choices = {};  // Of a text.
  // Returns what is wrong with a value as it was written, or an empty string.
  std::string (*check)(const std::string& value) = nullptr;
  bool needs_time_unit = false;  // Slurm would read a plain number as minutes.
  bool adds_to_file = false;     // The flag extends the file's list instead of replacing it.
  // It reads the key if the file has another form than the flag, such as a mapping.
  void (*read)(const settings::Section& file, const char* key, JobRequest& to) = nullptr;

  std::string flag() const;  // Returns the first long name.
};

std::span<const JobOption> job_options();

double read_amount(const settings::Section& file, const char* key);  // It must be finite and not negative.

}  // namespace troupe::jobs
