#include "actors/support/tensorboard/events.h"

#include <array>
#include <bit>

namespace troupe::tensorboard {
namespace {

constexpr std::uint32_t kPolynomial = 0x82f63b78;  // CRC-32C (Castagnoli), reflected.

constexpr std::array<std::uint32_t, 256> make_table() {
  std::array<std::uint32_t, 256> out{};
  for (std::uint32_t i = 0; i < 256; ++i) {
    std::uint32_t value = i;
    for (int bit = 0; bit < 8; ++bit) value = value >> 1 ^ ((value & 1) != 0 ? kPolynomial : 0);
    out[i] = value;
  }
  return out;
}
constexpr auto kTable = make_table();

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
  std::uint32_t sum = ~0U;
  for (char byte : bytes) sum = kTable[(sum ^ static_cast<std::uint8_t>(byte)) & 0xff] ^ sum >> 8;
  return ~sum;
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
