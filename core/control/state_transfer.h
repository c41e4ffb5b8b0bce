// Carries the state of a durable actor between processes, in pieces that are small enough not to delay the
// other messages of a connection.
//
// Thread: that of the event loop. The promises reject with what the source fails with, and the caller limits
// the wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "core/protocol/cluster.capnp.h"

namespace troupe {

inline constexpr std::size_t kStatePieceBytes = std::size_t{1} << 20;

// `owner` keeps the bytes alive until the last holder of the capability drops it.
wire::StateSource::Client serve_state(std::span<const std::byte> state, std::shared_ptr<const void> owner);
wire::StateSource::Client serve_state(std::vector<std::byte> state);

kj::Promise<std::uint64_t> read_state_size(wire::StateSource::Client source);
// The next piece is requested when the promise of `take` has resolved. A piece is valid only during the call.
kj::Promise<void> read_state_pieces(wire::StateSource::Client source,
                                    std::function<kj::Promise<void>(std::string_view)> take);
kj::Promise<std::vector<std::byte>> read_state(wire::StateSource::Client source);

}  // namespace troupe
