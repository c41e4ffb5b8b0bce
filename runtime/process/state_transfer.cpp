#include "runtime/process/state_transfer.h"

#include <algorithm>

#include "core/control/kj_error.h"

namespace troupe {
namespace {

class StateServer final : public wire::StateSource::Server {
 public:
  explicit StateServer(Bytes state) : state_(std::move(state)) {}

  kj::Promise<void> read(ReadContext context) override {
    constexpr std::size_t kPiece = std::size_t{4} << 20;
    std::size_t at = std::min<std::uint64_t>(context.getParams().getAt(), state_.size());
    context.getResults().setBytes(
        {reinterpret_cast<const kj::byte*>(state_.data()) + at, std::min(kPiece, state_.size() - at)});
    context.getResults().setSize(state_.size());
    return kj::READY_NOW;
  }

 private:
  Bytes state_;
};

kj::Promise<Bytes> read_rest(wire::StateSource::Client source, Bytes state) {
  auto request = source.readRequest();
  request.setAt(state.size());
  return request.send().then(
      [source, state = std::move(state)](auto&& response) mutable -> kj::Promise<Bytes> {
        auto piece = std::as_bytes(std::span(response.getBytes().begin(), response.getBytes().size()));
        state.insert(state.end(), piece.begin(), piece.end());
        if (state.size() >= response.getSize()) return std::move(state);
        if (piece.empty()) return kj_exception(Error(ErrorKind::internal, "the exported state ended early"));
        return read_rest(kj::mv(source), std::move(state));
      });
}

}  // namespace

wire::StateSource::Client serve_state(Bytes state) { return kj::heap<StateServer>(std::move(state)); }

kj::Promise<Bytes> read_state(wire::StateSource::Client source) { return read_rest(kj::mv(source), {}); }

}  // namespace troupe
