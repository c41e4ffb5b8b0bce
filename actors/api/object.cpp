#include "troupe/object.h"
#include "actors/api/internal/finish_on_lane.h"
#include "actors/api/internal/lineage.h"
#include "core/base/clock.h"
#include "troupe/detail/keep_resources.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <optional>

#include "core/tensor/tensor_error.h"
#include "runtime/lane/lane.h"
#include "runtime/objects/object_client.h"

namespace troupe::detail {
namespace {

// Behind a tensor's elements.
struct TensorTrailer {
  std::int64_t sizes[Dims::kMostDims] = {};
  std::uint32_t mark = kMark;
  std::uint8_t dtype = 0, rank = 0, defined = 0, zero = 0;
  static constexpr std::uint32_t kMark = 0x74656e73;
};

constexpr std::size_t round_up(std::size_t size) { return (size + 7) / 8 * 8; }

using Opened = Ref<FutureState<ObjectBytes>>;

// Recomputes the object if it turns out to be lost. `limit` is in steady nanoseconds.
void open_or_recompute(const Opened& state, const Ref<ObjectHandle>& object, std::int64_t limit) {
  if (auto bytes = ObjectClient::get().try_open(*object))
    return finish_on_lane<ObjectBytes>(state, std::move(*bytes));
  auto opened = [state, object, limit](Result<ObjectBytes> bytes) {
    if (bytes || bytes.error().kind != ErrorKind::object_lost || !Lineage::has_lineage(*object))
      return finish_on_lane<ObjectBytes>(state, std::move(bytes));
    if (!object->lost()) ObjectClient::get().declare_lost(*object, bytes.error());
    run_on(state->lane(), [state, object, limit] {
      if (state->done()) return;
      state->lane().set_deadline(*state, limit);
      Lineage::recompute(object, [state, limit](Result<Ref<ObjectHandle>> recomputed) {
        if (!recomputed) return finish_on_lane<ObjectBytes>(state, recomputed.error());
        run_on(state->lane(), [state, limit, next = *recomputed] {
          state->lane().forget_deadline(*state);
          open_or_recompute(state, next, limit);
        });
      });
    });
  };
  ObjectClient::get().open(object, (limit - steady_ns() + 999'999) / 1'000'000, std::move(opened));
}

}  // namespace

ObjectSpace object_space(std::uint64_t size, std::chrono::milliseconds patience) {
  tsan::LibraryScope hidden;
  ObjectClient& client = ObjectClient::get();
  if (auto space = client.try_reserve(size)) return space;
  if (auto there = client.attach(); !there) throw_failure(there.error());
  if (auto space = client.try_reserve(size)) return space;
  using State = FutureState<std::shared_ptr<ObjectSpace>>;
  auto state = Ref<State>::adopt(new State(default_lane()));
  client.reserve(size, patience.count(), [state](Result<std::shared_ptr<ObjectSpace>> space) {
    finish_on_lane(state, std::move(space));
  });
  KeepResources keep;  // More functions would only need more memory.
  return std::move(*Future<std::shared_ptr<ObjectSpace>>(state).get());
}

void check_storable(const Writer& encoded) {
  if (encoded.has_attachments())
    throw_failure(
        Error(ErrorKind::invalid_argument,
              "an object cannot contain object references, slices or GPU tensors; pass them separately"));
}

Error not_decodable(const std::exception& why) {
  return Error(ErrorKind::internal, std::string("an object could not be decoded: ") + why.what());
}

void no_object() {
  throw_failure(Error(ErrorKind::invalid_argument, "this ObjectRef is empty: it was default-constructed"));
}

Future<ObjectBytes> open_object(const Ref<ObjectHandle>& object, std::chrono::milliseconds patience) {
  tsan::LibraryScope hidden;
  auto state = Opened::adopt(new FutureState<ObjectBytes>(default_lane()));
  open_or_recompute(state, current_object(object),
                    limit_after(std::clamp<std::chrono::milliseconds>(patience, {}, kEver)));
  return Future<ObjectBytes>(std::move(state));
}

ObjectBytes open_object_now(const Ref<ObjectHandle>& object, std::chrono::milliseconds patience) {
  tsan::LibraryScope hidden;
  if (auto bytes = ObjectClient::get().try_open(*object)) return *bytes;
  std::optional<KeepResources> keep;  // Only a recomputation may need the reader's CPUs.
  if (!Lineage::has_lineage(*object)) keep.emplace();
  return open_object(object, patience).get();
}

ObjectSpace ObjectFormat<std::string>::write(std::string_view value, std::uint64_t& size,
                                             std::chrono::milliseconds patience) {
  size = value.size();
  auto space = object_space(size, patience);
  space.write(0, std::as_bytes(std::span(value)));
  return space;
}

std::shared_ptr<const std::string_view> ObjectFormat<std::string>::open(const ObjectBytes& from) {
  return std::make_shared<const std::string_view>(reinterpret_cast<const char*>(from.bytes.data()),
                                                  from.bytes.size());
}

ObjectSpace ObjectFormat<Tensor>::write(const Tensor& value, std::uint64_t& size,
                                        std::chrono::milliseconds patience) {
  TensorTrailer trailer;
  Tensor packed;
  std::size_t bytes = 0;
  if (value.defined()) {
    if (!value.device().is_cpu())
      throw WrongDevice(
          fmt::format("an object cannot hold {}; put to_cpu(tensor) instead", value.describe()));
    packed = value.contiguous();
    bytes = packed.nbytes();
    trailer.defined = 1;
    trailer.dtype = static_cast<std::uint8_t>(value.dtype());
    trailer.rank = static_cast<std::uint8_t>(value.rank());
    for (int i = 0; i < value.rank(); ++i) trailer.sizes[i] = value.size(i);
  }
  size = round_up(bytes) + sizeof trailer;
  auto space = object_space(size, patience);
  if (bytes != 0) space.write(0, {static_cast<const std::byte*>(packed.data()), bytes});
  constexpr std::byte kZeros[8] = {};  // Equal tensors must have equal fingerprints.
  space.write(bytes, std::span(kZeros).first(round_up(bytes) - bytes));
  space.write(round_up(bytes), std::as_bytes(std::span(&trailer, 1)));
  return space;
}

std::shared_ptr<const Tensor> ObjectFormat<Tensor>::open(const ObjectBytes& from) {
  TensorTrailer trailer;
  if (from.bytes.size() < sizeof trailer) throw DecodeError("an object is too short to be a tensor");
  std::memcpy(&trailer, from.bytes.data() + from.bytes.size() - sizeof trailer, sizeof trailer);
  if (trailer.mark != TensorTrailer::kMark || trailer.rank > Dims::kMostDims || !is_dtype(trailer.dtype))
    throw DecodeError("an object is not a tensor");
  if (!trailer.defined) return std::make_shared<const Tensor>();
  auto type = static_cast<DType>(trailer.dtype);
  Dims shape{std::span<const std::int64_t>(trailer.sizes, trailer.rank)};
  std::int64_t count = elements(shape, size_of(type));
  if (static_cast<std::size_t>(count) * size_of(type) > from.bytes.size() - sizeof trailer)
    throw DecodeError("a tensor's element count exceeds the size of its object");
  // Mapped read-only: a write through it ends the program, as a write to any constant may.
  auto* data = const_cast<std::byte*>(from.bytes.data());
  return std::make_shared<const Tensor>(
      Tensor::over(data, type, shape, row_major(shape), Device::cpu(), from.owner));
}

}  // namespace troupe::detail
