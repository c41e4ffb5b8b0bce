#include "runtime/durable/state_file.h"

#include <fmt/core.h>

#include "runtime/durable/image.h"

namespace troupe {
namespace {

constexpr std::uint64_t kStateMagic = 0x4554415453505254;  // "TRPSTATE"
constexpr std::uint64_t kStateFormat = 1;

std::uint64_t checksum_of(const StateFile& state) {
  return checksum(state.image, checksum(std::as_bytes(std::span(state.class_name)), state.origin));
}

}  // namespace

Bytes encode_state_file(const StateFile& state) {
  ImageWriter out;
  out.number(kStateMagic);
  out.number(kStateFormat);
  out.text(state.class_name);
  out.number(state.origin);
  out.number(checksum_of(state));
  out.bytes(state.image);
  return out.take();
}

Result<StateFile> decode_state_file(std::span<const std::byte> bytes) {
  ImageReader in(bytes);
  if (in.number() != kStateMagic)
    return Error(ErrorKind::invalid_argument, "was not written by `troupe durable export`");
  if (std::uint64_t format = in.number(); in.good() && format != kStateFormat) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("has format {}, and this release reads format {}", format, kStateFormat));
  }
  StateFile state;
  state.class_name = in.text();
  state.origin = in.number();
  std::uint64_t expected = in.number();
  state.image = in.bytes();
  if (!in.good()) return Error(ErrorKind::invalid_argument, "is truncated");
  if (!in.rest().empty() || checksum_of(state) != expected)
    return Error(ErrorKind::invalid_argument, "is corrupt: its checksum does not match");
  return state;
}

}  // namespace troupe
