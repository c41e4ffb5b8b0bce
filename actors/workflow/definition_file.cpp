// Reads and writes the text of a workflow file.
#include <fmt/core.h>

#include <fstream>
#include <random>

#include "actors/workflow/definition.h"
#include "troupe/errors.h"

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
  std::ifstream in(file, std::ios::binary);
  if (!in) throw_failure(system_error(errno, "cannot read " + file));
  return {std::istreambuf_iterator<char>(in), {}};
}

void write_definition(const std::filesystem::path& file, const std::string& text) {
  check_definition_size(file, text.size());
  std::error_code failure;
  std::filesystem::create_directories(std::filesystem::absolute(file).parent_path(), failure);
  if (failure)
    throw_failure(system_error(failure.value(), "cannot create the directory of " + file.string()));
  std::string partial = fmt::format("{}.{:08x}", file.string(), std::random_device()());
  std::ofstream out(partial, std::ios::binary);
  if (out << text << std::flush && std::rename(partial.c_str(), file.c_str()) == 0) return;
  Error error = system_error(errno, "cannot write " + file.string());
  std::filesystem::remove(partial, failure);
  throw_failure(error);
}

}  // namespace troupe::workflow
