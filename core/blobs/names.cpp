#include "core/blobs/names.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/http/message.h"

namespace troupe {
namespace {

constexpr std::size_t kLongestPart = 200;  // File systems allow 255 bytes.

bool is_plain(char c) { return static_cast<unsigned char>(c) >= 0x20 && c != '%' && c != 0x7f; }

std::string to_file_name(std::string_view part) {
  std::string out;
  for (char c : part) {
    if (out.empty() && c == '.')
      out = "%2E";  // It is valid in a URL.
    else if (is_plain(c))
      out += c;
    else
      out += encode_url({&c, 1});
  }
  return out;
}

}  // namespace

Result<std::string> to_path(const std::string& name) {
  std::string out;
  for (std::size_t at = 0; at <= name.size();) {
    std::size_t end = std::min(name.find('/', at), name.size());
    std::string part = to_file_name(std::string_view(name).substr(at, end - at));
    if (part.empty() || part.size() > kLongestPart)
      return Error(ErrorKind::invalid_argument,
                   fmt::format("invalid name \"{}\": each path component must be 1 to {} bytes long", name,
                               kLongestPart));
    if (at > 0) out += '/';
    out += part;
    at = end + 1;
  }
  return out;
}

std::string from_path(std::string_view path) { return decode_url(path); }

}  // namespace troupe
