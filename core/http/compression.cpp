#include "core/http/compression.h"

#include <fmt/core.h>
#include <zlib.h>

#include <algorithm>

namespace troupe {
namespace {

constexpr int kGzip = 16;    // Added to zlib's window bits, it selects the gzip format.
constexpr int kWindow = 15;  // In bits.
constexpr int kQuick = 1;    // The fastest level, because a client is waiting.
constexpr std::size_t kStep = std::size_t{64} << 10;

Bytef* bytes_of(std::string_view text) {
  return reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));  // zlib only reads them
}

// "gzip;q=0" means that the client refuses gzip.
bool allows(std::string_view accepted, std::string_view name) {
  for (std::size_t at = 0; (at = accepted.find(name, at)) != accepted.npos; at += name.size()) {
    std::string_view rest = accepted.substr(at + name.size());
    rest = rest.substr(0, rest.find(','));
    auto weight = rest.find("q=");
    if (weight == rest.npos || rest.find_first_of("123456789", weight) != rest.npos) return true;
  }
  return false;
}

}  // namespace

Result<std::string> decompress(std::string_view packed, std::string_view encoding, std::size_t max) {
  bool is_gzip = encoding == "gzip" || encoding == "x-gzip";
  if (!is_gzip && encoding != "deflate")
    return Error(ErrorKind::not_found,
                 fmt::format("unsupported Content-Encoding {}: expected gzip or deflate", encoding));
  std::string out;
  // "deflate" has a zlib header, but some clients omit it.
  for (int window : {is_gzip ? kWindow + kGzip : kWindow, -kWindow}) {
    z_stream stream{};
    if (::inflateInit2(&stream, window) != Z_OK)
      return Error(ErrorKind::resource_exhausted, "not enough memory to decompress the body");
    stream.next_in = bytes_of(packed);
    stream.avail_in = static_cast<uInt>(packed.size());
    int result = Z_OK;
    out.clear();
    while (result == Z_OK && out.size() <= max) {
      std::size_t before = out.size();
      out.resize(std::min(before + std::max(before, kStep), max + 1));
      stream.next_out = reinterpret_cast<Bytef*>(out.data() + before);
      stream.avail_out = static_cast<uInt>(out.size() - before);
      result = ::inflate(&stream, Z_NO_FLUSH);
      out.resize(out.size() - stream.avail_out);
    }
    ::inflateEnd(&stream);
    if (out.size() > max)
      return Error(ErrorKind::resource_exhausted,
                   fmt::format("the decompressed body is larger than {} bytes", max));
    if (result == Z_STREAM_END) return out;
    if (is_gzip) break;
  }
  return Error(ErrorKind::invalid_argument,
               fmt::format("the body does not match its Content-Encoding: {}", encoding));
}

std::string_view accepted_encoding(std::string_view accepted) {
  if (allows(accepted, "gzip")) return "gzip";
  return allows(accepted, "deflate") ? "deflate" : "";
}

std::string compress(std::string_view plain, std::string_view encoding) {
  z_stream stream{};
  constexpr int kMemory = 8;
  ::deflateInit2(&stream, kQuick, Z_DEFLATED, encoding == "gzip" ? kWindow + kGzip : kWindow, kMemory,
                 Z_DEFAULT_STRATEGY);
  std::string out(::deflateBound(&stream, plain.size()), 0);
  stream.next_in = bytes_of(plain);
  stream.avail_in = static_cast<uInt>(plain.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  ::deflate(&stream, Z_FINISH);
  out.resize(stream.total_out);
  ::deflateEnd(&stream);
  return out;
}

}  // namespace troupe
