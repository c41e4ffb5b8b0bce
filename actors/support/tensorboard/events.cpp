#include "actors/support/tensorboard/events.h"

#include <bit>
#include <boost/crc.hpp>

namespace troupe::tensorboard {
namespace {

template <class T>
void put(std::string& to, T value) {
  for (std::size_t i = 0; i < sizeof value; ++i) to += static_cast<char>(value >> (8 * i));
}

void put_varint(std::string& to, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) to += static_cast<char>(value | 0x80);
  to += static_cast<char>(value);
}

void put_field(std::string& to, int number, std::string_view bytes) {  // Writes a length-delimited field.
  put_varint(to, static_cast<std::uint64_t>(number) << 3 | 2);
  put_varint(to, bytes.size());
  to += bytes;
}

std::uint32_t masked(std::string_view bytes) {
  std::uint32_t sum = crc32c(bytes);
  return (sum >> 15 | sum << 17) + 0xa282ead8;
}

std::string record_of(const std::string& event) {
  std::string out;
  put(out, std::uint64_t{event.size()});
  put(out, masked(std::string_view(out)));
  out += event;
  put(out, masked(event));
  return out;
}

std::string event_of(double time, std::int64_t step) {
  std::string out = "\x09";
  put(out, std::bit_cast<std::uint64_t>(time));
  out += '\x10';
  put_varint(out, static_cast<std::uint64_t>(step));
  return out;
}

}  // namespace

std::uint32_t crc32c(std::string_view bytes) {
  constexpr std::uint32_t kCastagnoli = 0x1edc6f41;
  return boost::crc<32, kCastagnoli, ~0U, ~0U, true, true>(bytes.data(), bytes.size());
}

std::string scalar_event(double time, std::int64_t step, std::string_view tag, float value) {
  std::string one, summary, event = event_of(time, step);
  put_field(one, 1, tag);
  one += '\x15';
  put(one, std::bit_cast<std::uint32_t>(value));
  put_field(summary, 1, one);
  put_field(event, 5, summary);
  return record_of(event);
}

std::string version_event() {
  std::string event = event_of(0, 0);
  put_field(event, 3, "brain.Event:2");
  return record_of(event);
}

}  // namespace troupe::tensorboard
