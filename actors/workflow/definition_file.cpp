// Reads and writes the text of a workflow file.
#include <fmt/core.h>

#include "actors/support/checked.h"
#include "actors/workflow/definition.h"
#include "core/os/files.h"

namespace troupe::workflow {
namespace {

void check_definition_size(const std::string& file, std::uintmax_t size) {
  constexpr std::uintmax_t kMaxSize = 1 << 20;
  if (size > kMaxSize)
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("{} is too large for a workflow file ({} bytes; maximum: 1MiB)", file, size)));
}

}  // namespace

std::string read_definition(const std::string& file) {
  std::error_code failure;
  std::uintmax_t size = std::filesystem::file_size(file, failure);
  if (failure)
    throw_failure(Error(ErrorKind::not_found,
                        fmt::format("cannot read the workflow file \"{}\": {}", file, failure.message())));
  check_definition_size(file, size);
  return checked(read_file(file));
}

void write_definition(const std::filesystem::path& file, const std::string& text) {
  check_definition_size(file, text.size());
  std::error_code failure;
  std::filesystem::create_directories(std::filesystem::absolute(file).parent_path(), failure);
  if (failure)
    throw_failure(system_error(failure.value(), "cannot create the directory of " + file.string()));
  checked(replace_file(file, text, {.mode = kSharedFileMode}));
}

}  // namespace troupe::workflow
