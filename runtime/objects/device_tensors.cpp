#include "runtime/objects/device_tensors.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <cstring>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/codec/buffer.h"
#include "runtime/device/background.h"
#include "runtime/device/current_stream.h"
#include "runtime/device/tensor_copies.h"
#include "runtime/device/visible_devices.h"
#include "runtime/objects/device_imports.h"
#include "runtime/objects/pending_tensor.h"

namespace troupe {
namespace {

constexpr std::int64_t kRoomMs = 1'000, kReadMs = 30'000;

// What this process keeps for an object that it watches.
struct Export {
  Tensor tensor;
  std::byte* base = nullptr;  // of the allocation
  ExportRecord record;
  StreamFence producer;
  std::shared_ptr<void> event;  // of the record
};

std::int64_t deadline() { return steady_ns() + Devices::kPatienceNs; }

Span span_of(const Tensor& tensor) {
  return span_of(tensor.shape(), tensor.strides(), size_of(tensor.dtype()));
}

// The last word on a tensor's memory is spoken on the control thread, which may not wait for a device.
std::shared_ptr<const void> keep(Export what) {
  auto* kept = new Export(std::move(what));
  return std::shared_ptr<const void>(
      kept, [](const void* gone) { in_background([gone] { delete static_cast<const Export*>(gone); }); });
}

bool copy_text(std::span<char> to, const std::string& from) {
  if (from.size() >= to.size()) return false;
  std::memcpy(to.data(), from.data(), from.size());
  return true;
}

// Whether a layout lies inside of what may be used.
bool inside(const ExportRecord& record, std::uint64_t offset, const TensorLayout& layout) {
  Span bytes = span_of(layout.shape, layout.strides, size_of(layout.dtype));
  std::int64_t begin = 0, end = 0;
  return record.end <= record.size && offset <= record.size && record.size < (std::uint64_t{1} << 62) &&
         !__builtin_add_overflow(static_cast<std::int64_t>(offset), bytes.begin, &begin) &&
         !__builtin_add_overflow(static_cast<std::int64_t>(offset), bytes.end, &end) &&
         begin >= static_cast<std::int64_t>(record.begin) && end <= static_cast<std::int64_t>(record.end);
}

ExportRecord read_record(ObjectHandle& object) {
  auto bytes = ObjectClient::get().open_now(object, kReadMs);
  if (!bytes) throw ThrowsError(bytes.error());
  ExportRecord record;
  if (bytes->bytes.size() < sizeof(ExportRecord))
    throw DecodeError("an object is too short to be a GPU tensor");
  std::memcpy(&record, bytes->bytes.data(), sizeof record);
  if (record.mark != ExportRecord::kMark || record.driver[sizeof record.driver - 1] != 0 ||
      record.device[sizeof record.device - 1] != 0)
    throw DecodeError("an object is not a GPU tensor");
  return record;
}

// Its number in this process.
int find_device(Devices& devices, const ExportRecord& record) {
  DeviceDriver& driver = devices.driver();
  int count = driver.count();
  for (int i = 0; std::strcmp(driver.name(), record.driver) == 0 && i < count; ++i) {
    auto identity = driver.identity(i);
    if (identity && *identity == record.device) return i;
  }
  throw ThrowsError(Error(ErrorKind::wrong_device,
                          fmt::format("the tensor is on {}, which is not among the {} GPUs visible to the "
                                      "receiving process: pass to_cpu(tensor), or give the actor that GPU",
                                      record.device, count)));
}

Devices& devices_for_arrival(const std::string& what) {
  auto devices = Devices::get();
  if (devices) return **devices;
  throw ThrowsError(Error(ErrorKind::wrong_device,
                          fmt::format("{}, but at the receiver {}", what, devices.error().message)));
}

// Small tensors are never exported, so only other reasons are worth a warning.
void log_export_failure(const Error& why) {
  static std::atomic<bool> has_warned{false};
  bool is_expected = why.kind == ErrorKind::infeasible;
  log(is_expected || has_warned.exchange(true) ? Level::debug : Level::warning,
      "a GPU tensor is copied instead of shared: " + why.message);
}

// Fills in the record and the event.
Result<std::uint64_t> describe_export(DeviceDriver& driver, const std::string& identity, Export& out) {
  int index = out.tensor.device().index;
  auto memory = driver.export_memory(index, out.tensor.data());
  if (!memory) return memory.error();
  ExportRecord& record = out.record;
  if (!copy_text(record.driver, driver.name()) || !copy_text(record.device, identity))
    return Error(ErrorKind::internal, "the GPU's identity is too long: " + identity);
  Span bytes = span_of(out.tensor);
  record.handle = memory->handle;
  record.size = memory->size;
  record.begin = memory->offset + static_cast<std::uint64_t>(bytes.begin);
  record.end = memory->offset + static_cast<std::uint64_t>(bytes.end);
  out.base = static_cast<std::byte*>(out.tensor.data()) - memory->offset;
  if (auto done = out.producer.done(); !done || !*done) {
    auto event = share_fence(driver, index, out.producer, record.event);
    if (!event) return event.error();
    out.event = std::move(*event);
    record.has_event = 1;
  }
  return memory->offset;
}

// The host waits, not a stream: a stream would wait forever for the event of an exporter that was killed.
Result<void> wait_for_exporter(DeviceDriver& driver, int device, const ExportRecord& record,
                               ObjectHandle& object) {
  if (record.has_event == 0) return {};
  auto event = driver.open_event(device, record.event);
  if (!event) return event.error();
  auto ready = wait_for_producer([&]() -> Result<bool> {
    if (auto lost = object.lost()) return *lost;
    return driver.done(device, *event);
  });
  driver.drop_event(device, *event);
  return ready;
}

// Kernels may still read the memory when its last view is dropped, and the exporter may reuse it after that.
std::shared_ptr<const void> keep_for_kernels(DeviceDriver& driver,
                                             std::shared_ptr<DeviceImports::Import> import) {
  void* base = import->base;
  return {base, [&driver, import = std::move(import)](const void*) mutable {
            StreamFence readers = current_work(driver, import->device);
            release_after(std::move(readers), std::move(import));
          }};
}

}  // namespace

Result<std::optional<ExportedTensor>> export_tensor(const HeldTensor& held,
                                                    const std::optional<std::string>& receiver_gpus) {
  using Exported = std::optional<ExportedTensor>;
  const Tensor& tensor = held.tensor;
  if (tensor.nbytes() == 0) return Exported();
  auto devices = Devices::get();
  if (!devices) return devices.error();
  if (auto good = (*devices)->memory().check(tensor.device()); !good) return good.error();
  DeviceDriver& driver = (*devices)->driver();
  int index = tensor.device().index;
  auto identity = driver.identity(index);
  if (!identity) return identity.error();
  // A receiver without any GPU refuses the tensor, so a copy would be wasted.
  bool has_gpus = receiver_gpus && !receiver_gpus->empty();
  if (has_gpus && !is_visible_to(*receiver_gpus, visible_devices(), index, *identity)) return Exported();
  Export kept{.tensor = tensor, .producer = PendingTensor::producer_of(held)};
  auto from = DeviceImports::get().source(tensor.data(), span_of(tensor));
  // The record of imported memory cannot carry another event, and released receivers do not wait for events.
  if (from.object || !receiver_gpus) {
    if (auto ready = wait_for_producer([&] { return kept.producer.done(); }); !ready) return ready.error();
  }
  if (from.object) {
    if (auto lost = from.object->lost()) return *lost;
    return Exported(ExportedTensor{std::move(from.object), from.offset});
  }
  ObjectClient& client = ObjectClient::get();
  if (!client.attach()) return Exported();
  auto offset = describe_export(driver, *identity, kept);
  if (!offset) {
    log_export_failure(offset.error());
    return Exported();
  }
  auto space = client.try_reserve(sizeof(ExportRecord));
  if (!space) {
    auto waited = client.reserve_now(sizeof(ExportRecord), kRoomMs);
    if (!waited) {
      log_export_failure(waited.error());
      return Exported();
    }
    space = std::move(*waited);
  }
  space.write(0, std::as_bytes(std::span(&kept.record, 1)));
  return Exported(ExportedTensor{space.seal(sizeof(ExportRecord), keep(std::move(kept))), *offset});
}

Result<void> stage_tensor(const HeldTensor& held, std::byte* to) {
  auto devices = Devices::get();
  if (!devices) return devices.error();
  if (auto there = check_exporter(held.tensor); !there) return there;
  return copy_out(**devices, held.tensor, PendingTensor::producer_of(held), to, deadline());
}

Result<Ref<ObjectHandle>> store_tensor(const HeldTensor& held) {
  std::size_t size = held.tensor.nbytes();
  ObjectClient& client = ObjectClient::get();
  auto space = client.try_reserve(size);
  if (!space) {
    auto waited = client.reserve_now(size, kRoomMs);
    if (!waited) return Ref<ObjectHandle>();
    space = std::move(*waited);
  }
  if (auto copied = stage_tensor(held, space.bytes()); !copied) return copied.error();
  return space.seal(size);
}

Result<void> check_exporter(const Tensor& tensor) {
  if (tensor.device().is_cpu() || tensor.nbytes() == 0) return {};
  auto from = DeviceImports::get().source(tensor.data(), span_of(tensor));
  auto lost = from.object ? from.object->lost() : nullptr;
  if (lost) return *lost;
  return {};
}

Tensor ImportedTensor::open(const TensorLayout& layout) {
  const char* outside = "a GPU tensor extends beyond its memory";
  auto own = std::static_pointer_cast<const Export>(ObjectClient::get().kept(object_->id()));
  if (own) {
    if (!inside(own->record, offset_, layout)) throw DecodeError(outside);
    return Tensor::over(own->base + offset_, layout.dtype, layout.shape, layout.strides, own->tensor.device(),
                        own);
  }
  ExportRecord record = read_record(*object_);
  if (!inside(record, offset_, layout)) throw DecodeError(outside);
  Devices& devices = devices_for_arrival(fmt::format("the tensor is on {}", record.device));
  int device = find_device(devices, record);
  if (auto ready = wait_for_exporter(devices.driver(), device, record, *object_); !ready)
    throw ThrowsError(ready.error());
  auto import = DeviceImports::get().open(devices.driver(), device, record, object_);
  if (!import) {
    Error why = import.error();
    why.message =
        "the tensor's memory on " + std::string(record.device) + " cannot be mapped: " + why.message;
    throw ThrowsError(why);
  }
  std::byte* data = (*import)->base + offset_;
  return Tensor::over(data, layout.dtype, layout.shape, layout.strides, Device::cuda(device),
                      keep_for_kernels(devices.driver(), std::move(*import)));
}

Tensor StagedTensor::open(const TensorLayout& layout) {
  auto bytes =
      static_cast<std::size_t>(elements(layout.shape, size_of(layout.dtype))) * size_of(layout.dtype);
  if (bytes != bytes_.size()) throw DecodeError("the size of a GPU tensor does not match its data");
  Devices& devices = devices_for_arrival("a message contains a GPU tensor");
  auto tensor = devices.memory().empty(Device::cuda(0), layout.dtype, layout.shape);
  if (!tensor) throw ThrowsError(tensor.error());
  if (auto done = copy_in(devices, *tensor, bytes_.data(), deadline()); !done) {
    in_background([unused = std::move(*tensor)] {});  // Freeing it waits for the device, which may hang.
    throw ThrowsError(done.error());
  }
  return *tensor;
}

Tensor StoredTensor::open(const TensorLayout& layout) {
  auto stored = ObjectClient::get().open_now(*object_, kReadMs);
  if (!stored) throw ThrowsError(stored.error());
  return StagedTensor(stored->bytes).open(layout);
}

}  // namespace troupe
