#include "runtime/durable/state_file.h"

#include <fmt/core.h>

#include "runtime/durable/image.h"

namespace troupe {
namespace {

constexpr std::uint64_t kStateMagic = 0x4554415453505254;  // "TRPSTATE"
constexpr std::uint64_t kStateFormat = 1, kServiceFormat = 2;

std::uint64_t checksum_of(const StateFile& state) {
  return checksum(state.image, checksum(std::as_bytes(std::span(state.class_name)), state.origin));
}

// Each state has a checksum of its own.
std::uint64_t checksum_of(const ServiceFile& service) {
  std::uint64_t sum = checksum(std::as_bytes(std::span(service.cluster)));
  for (const ServiceFile::Actor& actor : service.actors) sum = checksum(actor.spec, sum);
  return sum;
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
    return Error(
        ErrorKind::invalid_argument,
        fmt::format("has format {}, and this release reads formats up to {}", format, kServiceFormat));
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

Bytes encode_service_file(const ServiceFile& service) {
  ImageWriter out;
  out.number(kStateMagic);
  out.number(kServiceFormat);
  out.text(service.cluster);
  out.number(checksum_of(service));
  out.number(service.actors.size());
  for (const ServiceFile::Actor& actor : service.actors) {
    out.bytes(actor.spec);
    out.bytes(actor.state);
  }
  return out.take();
}

Result<ServiceFile> decode_service_file(std::span<const std::byte> bytes) {
  ImageReader in(bytes);
  ServiceFile service;
  if (in.number() == kStateMagic && in.number() == kServiceFormat) {
    service.cluster = in.text();
    std::uint64_t expected = in.number();
    for (std::uint64_t count = in.number(); count > 0 && in.good(); --count)
      service.actors.push_back({.spec = in.bytes(), .state = in.bytes()});
    if (!in.good()) return Error(ErrorKind::invalid_argument, "is truncated");
    if (service.actors.empty() || !in.rest().empty() || checksum_of(service) != expected)
      return Error(ErrorKind::invalid_argument, "is corrupt: its checksum does not match");
  } else {
    service.actors.push_back({.state = bytes});
  }
  for (const ServiceFile::Actor& actor : service.actors)
    if (auto state = decode_state_file(actor.state); !state) return state.error();
  return service;
}

}  // namespace troupe
