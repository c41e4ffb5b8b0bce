// Frames of the call plane: builds and parses wire::Frame messages (core/protocol/call.capnp) in place. A
// frame is one Cap'n Proto segment without the stream's segment table: the link knows its length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "core/base/error.h"
#include "runtime/call/hops.h"
#include "runtime/call/once_call.h"

namespace troupe {

constexpr std::size_t kMaxChain = 256;  // hops of a chain or path

enum class FrameKind : std::uint8_t {
  call,
  value,
  failure,
  item,
  credit,
  cancel,
  gone,
  spent,
  probe,
  release,
  unknown
};

// Of args, value and item (runtime/objects/travel.h).
struct FrameExtras {
  bool refs = false;     // references follow the bytes
  bool outside = false;  // the bytes lie in the object of the first one
};

struct CallHeader {
  std::uint64_t id = 0;
  ActorId actor;
  std::uint32_t incarnation = 0;
  std::uint16_t method = 0;
  bool one_way = false;
  std::uint32_t deadline_ms = 0;  // left, 0: none
  std::uint32_t credit = 0;
  std::uint64_t trace = 0;
  CallNumber number;          // to a durable actor
  bool shares = false;        // the caller reads the object store of the callee's node
  bool counts_bytes = false;  // See stream_window.h.
  FrameExtras extras;
};

// Sizes are in bytes and exact; the write functions fill zeroed, 8-aligned memory of that size.
std::size_t call_size(std::size_t args, std::size_t chain, bool numbered = false);
void write_call(std::byte* to, std::size_t size, const CallHeader& header, std::span<const std::byte> args,
                std::span<const Hop> chain);

// Replies and stream items carry bytes.
std::size_t bytes_size(std::size_t bytes);
void write_bytes(std::byte* to, std::size_t size, FrameKind kind, std::uint64_t id,
                 std::span<const std::byte> bytes, FrameExtras extras = {});

std::size_t short_size();
void write_credit(std::byte* to, std::size_t size, std::uint64_t id, std::uint32_t credit);
void write_cancel(std::byte* to, std::size_t size, std::uint64_t id);
void write_release(std::byte* to, std::size_t size, std::uint64_t id);
void write_spent(std::byte* to, std::size_t size, std::uint32_t slot);
std::size_t probe_size(std::size_t path);
void write_probe(std::byte* to, std::size_t size, std::uint64_t id, std::span<const Hop> path);

// A failure message of its own (kind failure or gone), since its size is known only when it is built.
std::vector<std::uint64_t> failure_frame(FrameKind kind, std::uint64_t id, const Error& error);

// A parsed frame; spans point into the frame's memory.
struct FrameView {
  FrameKind kind = FrameKind::unknown;
  CallHeader call;  // `id` always, the rest for calls
  std::uint32_t credit = 0, slot = 0;
  std::span<const std::byte> bytes;  // args, value or item; with the references' block
  bool is_converted = false;         // The bytes have been rewritten for this build's types.
  FrameExtras extras;
};

// Parses the frame; false when it is not a well-formed message. `chain` receives a call's chain, or a
// probe's path, and `error` a failure.
bool parse_frame(std::span<const std::byte> frame, FrameView& view, HopList& chain, Error& error);

}  // namespace troupe
