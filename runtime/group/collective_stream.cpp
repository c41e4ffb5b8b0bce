#include "runtime/group/collective_stream.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>

#include "core/base/throws_error.h"
#include "runtime/device/background.h"
#include "runtime/device/piece_walk.h"

namespace troupe {
namespace {

// Sizes are rounded up to a power of two, so that varying sizes need few blocks.
constexpr std::size_t kSmallestScratchBlock = 64 << 10;

}  // namespace

Result<std::shared_ptr<CollectiveStream>> CollectiveStream::create(DeviceDriver& driver, int device) {
  auto stream = driver.make_stream(device);
  if (!stream) return stream.error();
  return std::make_shared<CollectiveStream>(driver, device, *stream);
}

Result<std::shared_ptr<CollectiveStream>> CollectiveStream::shared(DeviceDriver& driver, int device) {
  static std::mutex mutex;
  static auto* streams = new std::map<int, std::weak_ptr<CollectiveStream>>;
  std::lock_guard lock(mutex);
  if (auto existing = (*streams)[device].lock()) return existing;
  auto created = create(driver, device);
  if (created) (*streams)[device] = *created;
  return created;
}

CollectiveStream::~CollectiveStream() {
  driver_.drop_stream(device_, stream_);
  release_in_background(std::move(idle_blocks_));
}

void CollectiveStream::wait_for(const StreamFence& fence) const {
  if (auto queued = fence.block(device_, stream_); !queued) throw ThrowsError(queued.error());
}

void CollectiveStream::release_in_background(Blocks blocks) const {
  if (blocks.empty()) return;
  in_background([&driver = driver_, device = device_, blocks = std::move(blocks)] {
    for (const auto& [size, block] : blocks) driver.release(device, block);
  });
}

std::pair<std::size_t, void*> CollectiveStream::take_block(std::size_t size) {
  {
    std::lock_guard lock(mutex_);
    if (auto idle = idle_blocks_.lower_bound(size); idle != idle_blocks_.end()) {
      auto node = idle_blocks_.extract(idle);
      return {node.key(), node.mapped()};
    }
    release_in_background(std::exchange(idle_blocks_, {}));  // The new block replaces all smaller blocks.
  }
  auto block = driver_.allocate(device_, size);
  if (block) return {size, *block};
  Error error = block.error();
  error.message = fmt::format(
      "cannot allocate {} bytes to copy a tensor that is not contiguous or overlaps the output: {}", size,
      error.message);
  throw ThrowsError(error);
}

Tensor CollectiveStream::scratch_like(const Tensor& tensor) {
  auto [size, memory] = take_block(std::bit_ceil(std::max(tensor.nbytes(), kSmallestScratchBlock)));
  std::shared_ptr<void> block(memory, [self = shared_from_this(), size = size](void* unused) {
    std::lock_guard lock(self->mutex_);
    self->idle_blocks_.emplace(size, unused);
  });
  return Tensor::over(block.get(), tensor.dtype(), tensor.shape(), row_major(tensor.shape()),
                      Device::cuda(device_), block);
}

void CollectiveStream::copy(const Tensor& to, const Tensor& from) const {
  bool packs = to.is_contiguous();
  const Tensor& strided = packs ? from : to;
  auto* packed = static_cast<std::byte*>((packs ? to : from).data());
  PieceWalk walk(strided.shape(), strided.strides(), size_of(strided.dtype()));
  for (PieceWalk::Piece piece; walk.next(strided.nbytes(), piece); packed += piece.bytes()) {
    std::byte* rows = static_cast<std::byte*>(strided.data()) + piece.offset;
    DeviceDriver::Rows pack{packed, rows, piece.width, piece.rows, piece.width, piece.pitch};
    DeviceDriver::Rows unpack{rows, packed, piece.width, piece.rows, piece.pitch, piece.width};
    if (auto queued = driver_.copy(device_, packs ? pack : unpack, stream_); !queued)
      throw ThrowsError(queued.error());
  }
}

}  // namespace troupe
