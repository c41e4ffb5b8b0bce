#include "actors/data/fingerprint/code_identity.h"

#include <link.h>

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>

#include "actors/data/fingerprint/hash.h"
#include "core/programs/elf_file.h"

namespace troupe::data {
namespace {

std::string hash_of_content(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  Hash hash;
  std::vector<char> buffer(1 << 20);
  while (in) {
    in.read(buffer.data(), static_cast<std::streamsize>(buffer.size()));
    hash.add(std::string_view(buffer.data(), static_cast<std::size_t>(in.gcount())));
  }
  return hash.end();
}

void add_command_line(Hash& hash) {
  std::ifstream arguments("/proc/self/cmdline");
  std::string argument;
  std::getline(arguments, argument, '\0');  // The program's name.
  while (std::getline(arguments, argument, '\0')) {
    hash.add(argument);
    for (const std::string& path : {argument, argument.substr(argument.find('=') + 1)}) {
      std::error_code not_a_path;
      if (std::filesystem::is_regular_file(path, not_a_path)) hash.add(find_files(path));
    }
  }
}

}  // namespace

const std::string& program_identity() {
  static const std::string identity = [] {
    std::set<std::string> objects{hash_of_content("/proc/self/exe")};
    ::dl_iterate_phdr(
        [](dl_phdr_info* object, std::size_t, void* all) {
          // The executable and the kernel's vDSO have no path.
          if (std::strchr(object->dlpi_name, '/') == nullptr) return 0;
          std::string id = std::string(loaded_build_id(*object));
          static_cast<std::set<std::string>*>(all)->insert(id.empty() ? hash_of_content(object->dlpi_name)
                                                                      : id);
          return 0;
        },
        &objects);
    Hash hash;
    for (const std::string& object : objects) hash.add(object);
    return hash.end();
  }();
  return identity;
}

std::string dependency_identity(const std::vector<std::string>& files, const std::vector<std::string>& values,
                                bool has_function_without_arguments) {
  Hash hash;
  hash.add(values);
  for (const std::string& place : files) hash.add(find_files(place));
  if (has_function_without_arguments && files.empty() && values.empty()) add_command_line(hash);
  return hash.end();
}

}  // namespace troupe::data
