#include "troupe/object_slice.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <deque>

#include "actors/api/internal/finish_on_lane.h"
#include "core/base/clock.h"
#include "core/base/thread_sanitizer.h"
#include "runtime/durable/block.h"
#include "runtime/objects/object_client.h"
#include "troupe/detail/keep_resources.h"

namespace troupe::detail {
namespace {

constexpr std::uint64_t kSliceTagBytes = sizeof(Slice::tag);

// One call of copy_slices. Slices that are not in this node's memory are requested as ranges. If that fails,
// their objects are opened, which waits for copies and recomputes lost objects.
class SliceReader {
 public:
  explicit SliceReader(std::chrono::milliseconds timeout)
      : deadline_(deadline_after(std::min<std::chrono::milliseconds>(timeout, kEver))) {}

  void add(const Slice& slice, std::span<std::byte> to) {
    Target target{&slice, current_object(slice.object), to};
    if (auto bytes = ObjectClient::get().try_open(*target.object)) return copy_whole(target, bytes->bytes);
    target.needs_object = target.object->lost() != nullptr;
    targets_.push_back(std::move(target));
    if (!targets_.back().needs_object) request(targets_.back());
  }

  void finish() {
    if (!next_.ranges.empty()) send();
    while (!in_flight_.empty()) receive();
    for (const Target& target : targets_) {
      if (target.needs_object) copy_whole(target, open_object_now(target.object, time_left()).bytes);
    }
  }

 private:
  // Every store on the way buffers a request, and its heap keeps that size afterwards.
  static constexpr std::size_t kMaxInFlight = 2, kRequestBytes = ObjectRange::kMaxRequestBytes;
  using Parts = ObjectClient::Parts;

  struct Target {
    const Slice* slice = nullptr;
    Ref<ObjectHandle> object;
    std::span<std::byte> to;
    bool needs_object = false;
  };
  struct Batch {
    std::vector<ObjectRange> ranges;
    std::vector<Target*> targets;  // One for each range.
    std::uint64_t bytes = 0;
    Ref<FutureState<Parts>> reply;
  };

  [[noreturn]] static void throw_divided_differently(const Target& target) {
    throw_failure(
        Error(ErrorKind::object_lost,
              fmt::format("a slice of object {} is lost and could not be reconstructed: its call is "
                          "not deterministic, because it returned slices of other sizes",
                          to_string(target.slice->object->id()))));
  }

  // `offset` is the position of the bytes in the object.
  static void copy_range(const Target& target, std::uint64_t offset, std::span<const std::byte> bytes) {
    const Slice& slice = *target.slice;
    if (offset == slice.offset) {
      if (std::memcmp(bytes.data(), &slice.tag, kSliceTagBytes) != 0) throw_divided_differently(target);
      bytes = bytes.subspan(kSliceTagBytes);
      offset += kSliceTagBytes;
    }
    std::ranges::copy(bytes, target.to.subspan(offset - slice.offset - kSliceTagBytes).begin());
  }

  static void copy_whole(const Target& target, std::span<const std::byte> object) {
    const Slice& slice = *target.slice;
    if (slice.offset + kSliceTagBytes + slice.size > object.size()) throw_divided_differently(target);
    copy_range(target, slice.offset, object.subspan(slice.offset, kSliceTagBytes + slice.size));
  }

  void request(Target& target) {
    std::uint64_t end = target.slice->offset + kSliceTagBytes + target.slice->size;
    for (std::uint64_t offset = target.slice->offset; offset < end && !target.needs_object;) {
      // The first range of a slice has its whole tag.
      if (next_.ranges.size() == ObjectRange::kMaxPerRequest || next_.bytes + kSliceTagBytes > kRequestBytes)
        send();
      std::uint64_t size = std::min(end - offset, kRequestBytes - next_.bytes);
      next_.ranges.push_back({target.object->id(), offset, size});
      next_.targets.push_back(&target);
      next_.bytes += size;
      offset += size;
    }
  }

  void send() {
    if (in_flight_.size() == kMaxInFlight) receive();
    next_.reply = Ref<FutureState<Parts>>::adopt(new FutureState<Parts>(default_lane()));
    ObjectClient::get().read_ranges(
        next_.ranges, [reply = next_.reply](Parts parts) { finish_on_lane<Parts>(reply, std::move(parts)); });
    in_flight_.push_back(std::exchange(next_, {}));
  }

  void receive() {
    Batch batch = std::move(in_flight_.front());
    in_flight_.pop_front();
    KeepResources keep;
    Future<Parts> reply(batch.reply);
    if (!reply.wait_for(time_left())) {
      throw_failure(Error(ErrorKind::deadline_exceeded, fmt::format("timed out reading a slice of object {}",
                                                                    to_string(batch.ranges.front().id))));
    }
    Parts parts = reply.get();
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (parts[i].size() == batch.ranges[i].size)
        copy_range(*batch.targets[i], batch.ranges[i].offset, parts[i]);
      else
        batch.targets[i]->needs_object = true;
    }
  }

  std::chrono::milliseconds time_left() const {
    return std::chrono::ceil<std::chrono::milliseconds>(
        std::chrono::nanoseconds(std::max<std::int64_t>(deadline_ - steady_ns(), 0)));
  }

  const std::int64_t deadline_;
  std::deque<Target> targets_;
  Batch next_;
  std::deque<Batch> in_flight_;
};

}  // namespace

// Consecutive slices of one object share an attachment, so they count as one reference.
std::uint32_t Slice::attach_to(Writer& message) const {
  if (!object) return 0;
  Ref<ObjectHandle> current = current_object(object);
  ObjectCollector::note_slice(*current, size);
  const Attachments* attached = message.attachments();
  if (attached != nullptr && !attached->empty() && attached->back().get() == current.get())
    return static_cast<std::uint32_t>(attached->size());
  ObjectCollector::note(current);
  return static_cast<std::uint32_t>(message.attach(Ref<Attachment>::adopt(current.leave())) + 1);
}

void Slice::take_object(const Reader& message, std::uint32_t position, std::size_t element_size) {
  if (position == 0) {
    *this = {};
    return;
  }
  object = Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(&message.attachment(position - 1)));
  if (offset > object->size() || size > object->size() - offset || size % element_size != 0)
    throw DecodeError("a slice does not fit its object or the type of its elements");
}

std::vector<Slice> store_slices(const std::vector<std::span<const std::byte>>& parts,
                                std::chrono::milliseconds timeout) {
  if (parts.empty()) return {};
  std::vector<std::uint64_t> sizes(parts.size());
  std::ranges::transform(parts, sizes.begin(), [](std::span<const std::byte> part) { return part.size(); });
  std::uint64_t layout = checksum(std::as_bytes(std::span(sizes)));
  std::vector<Slice> slices;
  slices.reserve(parts.size());
  std::uint64_t total = 0;
  for (std::span<const std::byte> part : parts) {
    slices.push_back(
        {.object = nullptr, .offset = total, .size = part.size(), .tag = layout + slices.size()});
    total += kSliceTagBytes + part.size();
  }
  ObjectSpace space = object_space(total, timeout);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    space.write(slices[i].offset, std::as_bytes(std::span(&slices[i].tag, 1)));
    space.write(slices[i].offset + kSliceTagBytes, parts[i]);
  }
  Ref<ObjectHandle> object = space.seal(total);
  for (Slice& slice : slices) slice.object = object;
  return slices;
}

void copy_slices(const std::vector<Slice>& slices, std::span<std::byte> to,
                 std::chrono::milliseconds timeout) {
  tsan::LibraryScope hidden;
  SliceReader reader(timeout);
  for (const Slice& slice : slices) {
    if (slice.object) reader.add(slice, to.first(slice.size));
    to = to.subspan(slice.size);
  }
  reader.finish();
}

}  // namespace troupe::detail
