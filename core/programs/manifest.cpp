#include "core/programs/manifest.h"

#include <algorithm>
#include <array>

namespace troupe {

bool is_host_library(std::string_view path) {
  constexpr std::array kPrefixes = {"ld-linux",  "ld64.so",       "ld.so",      "linux-vdso",
                                    "libc.so",   "libm.so",       "libmvec.so", "libdl.so",
                                    "librt.so",  "libpthread.so", "libutil.so", "libresolv.so",
                                    "libanl.so", "libnss_",       "libcuda.so", "libnvidia-"};
  std::string_view name = path.substr(path.rfind('/') + 1);
  return std::any_of(kPrefixes.begin(), kPrefixes.end(),
                     [&](const char* prefix) { return name.starts_with(prefix); });
}

bool is_system_library(std::string_view path) {
  if (path.starts_with("/usr/")) path.remove_prefix(4);
  return path.starts_with("/lib/") || path.starts_with("/lib64/");
}

}  // namespace troupe
