#include "core/control/state_transfer.h"

#include <algorithm>

#include "core/control/kj_error.h"

namespace troupe {
namespace {

class StateServer final : public wire::StateSource::Server {
 public:
  StateServer(std::span<const std::byte> state, std::shared_ptr<const void> owner)
      : state_(state), owner_(std::move(owner)) {}

  kj::Promise<void> read(ReadContext context) override {
    std::size_t at = std::min<std::uint64_t>(context.getParams().getAt(), state_.size());
    context.getResults().setBytes({reinterpret_cast<const kj::byte*>(state_.data()) + at,
                                   std::min(kStatePieceBytes, state_.size() - at)});
    context.getResults().setSize(state_.size());
    return kj::READY_NOW;
  }

 private:
  std::span<const std::byte> state_;
  std::shared_ptr<const void> owner_;
};

kj::Promise<void> read_state_from(std::uint64_t at, wire::StateSource::Client source,
                                  std::function<kj::Promise<void>(std::string_view)> take) {
  auto request = source.readRequest();
  request.setAt(at);
  return request.send().then([at, source,
                              take = std::move(take)](auto&& response) mutable -> kj::Promise<void> {
    std::string_view piece(response.getBytes().asChars().begin(), response.getBytes().size());
    std::uint64_t next = at + piece.size();
    if (next >= response.getSize()) return take(piece);
    if (piece.empty()) return kj_exception(Error(ErrorKind::internal, "the actor's state ended early"));
    return take(piece).then([next, source, take]() mutable { return read_state_from(next, source, take); });
  });
}

}  // namespace

wire::StateSource::Client serve_state(std::span<const std::byte> state, std::shared_ptr<const void> owner) {
  return kj::heap<StateServer>(state, std::move(owner));
}

wire::StateSource::Client serve_state(std::vector<std::byte> state) {
  auto owner = std::make_shared<const std::vector<std::byte>>(std::move(state));
  return serve_state(*owner, owner);
}

kj::Promise<std::uint64_t> read_state_size(wire::StateSource::Client source) {
  auto request = source.readRequest();
  request.setAt(UINT64_MAX);
  return request.send().then([](auto&& response) { return response.getSize(); });
}

kj::Promise<void> read_state_pieces(wire::StateSource::Client source,
                                    std::function<kj::Promise<void>(std::string_view)> take) {
  return read_state_from(0, kj::mv(source), std::move(take));
}

kj::Promise<std::vector<std::byte>> read_state(wire::StateSource::Client source) {
  auto state = std::make_shared<std::vector<std::byte>>();
  auto append = [state](std::string_view piece) -> kj::Promise<void> {
    state->append_range(std::as_bytes(std::span(piece)));
    return kj::READY_NOW;
  };
  return read_state_pieces(kj::mv(source), append).then([state] { return std::move(*state); });
}

}  // namespace troupe
