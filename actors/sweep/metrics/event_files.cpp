#include "actors/sweep/metrics/event_files.h"

#include <cstring>
#include <filesystem>
#include <fstream>
#include <optional>

namespace troupe::sweep {
namespace {

namespace fs = std::filesystem;

// A record is a 64-bit length, a checksum, the event, and another checksum.
constexpr std::uint64_t kHeaderSize = 12, kFooterSize = 4;
constexpr std::uint64_t kMaxEventSize = 1 << 20;  // Larger events hold images or graphs.
constexpr int kMaxEntries = 20'000;

template <class T>
std::optional<double> load_number(std::string_view bytes) {
  if (bytes.size() != sizeof(T)) return {};
  T value{};
  std::memcpy(&value, bytes.data(), sizeof value);
  return value;
}

std::optional<std::uint64_t> take_varint(std::string_view& bytes) {
  std::uint64_t value = 0;
  for (int shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    auto byte = static_cast<unsigned char>(bytes[0]);
    bytes.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return value;
  }
  return {};
}

// Calls visit(field number, integer, bytes) for each field of a Protocol Buffers message, up to the first
// invalid one.
template <class Visit>
void for_each_field(std::string_view message, Visit visit) {
  enum WireType : std::uint8_t { kVarint = 0, kFixed64 = 1, kBytes = 2, kFixed32 = 5 };
  while (std::optional<std::uint64_t> key = take_varint(message)) {
    std::uint64_t type = *key & 7;
    std::optional<std::uint64_t> number;
    if (type == kVarint || type == kBytes) number = take_varint(message);
    if (type == kFixed64 || type == kFixed32) number = type == kFixed64 ? 8 : 4;
    if (!number || (type != kVarint && *number > message.size())) return;
    std::size_t size = type == kVarint ? 0 : *number;
    visit(*key >> 3, *number, message.substr(0, size));
    message.remove_prefix(size);
  }
}

// Returns the value of a TensorProto that holds one float or double.
std::optional<double> tensor_scalar(std::string_view tensor) {
  enum Field : std::uint8_t { kType = 1, kContent = 4, kFloats = 5, kDoubles = 6 };
  std::uint64_t type = 0;
  std::string_view content;
  for_each_field(tensor, [&](std::uint64_t field, std::uint64_t number, std::string_view bytes) {
    if (field == kType) type = number;
    if (field == kContent || field == kFloats || field == kDoubles) content = bytes;
  });
  return type == 1 ? load_number<float>(content) : type == 2 ? load_number<double>(content) : std::nullopt;
}

// Reads the scalars of one serialized tensorflow.Event.
void read_event(const std::string& run, std::string_view event, const EventFiles::OnScalar& on_scalar) {
  enum Field : std::uint8_t { kStep = 2, kSummary = 5, kValue = 1, kTag = 1, kSimpleValue = 2, kTensor = 8 };
  std::int64_t step = 0;
  std::string_view summary;
  for_each_field(event, [&](std::uint64_t field, std::uint64_t number, std::string_view bytes) {
    if (field == kStep) step = static_cast<std::int64_t>(number);
    if (field == kSummary) summary = bytes;
  });
  for_each_field(summary, [&](std::uint64_t summary_field, std::uint64_t, std::string_view entry) {
    if (summary_field != kValue) return;
    std::string tag;
    std::optional<double> value;
    for_each_field(entry, [&](std::uint64_t field, std::uint64_t, std::string_view bytes) {
      if (field == kTag) tag = bytes;
      if (field == kSimpleValue) value = load_number<float>(bytes);
      if (field == kTensor) value = tensor_scalar(bytes);
    });
    if (value && !tag.empty()) on_scalar(run, tag, *value, step);
  });
}

}  // namespace

void EventFiles::watch(const std::string& path, bool only_new) {
  std::error_code error;
  std::string canonical = fs::weakly_canonical(path, error).string();
  if (fs::path(path).filename().string().find("tfevents") != std::string::npos) {
    offsets_.try_emplace(canonical, 0);
  } else if (directories_.insert(canonical).second && only_new) {
    search(canonical, true);
  }
}

void EventFiles::find_new_files() {
  for (const std::string& directory : directories_) search(directory, false);
}

void EventFiles::search(const std::string& directory, bool only_new) {
  std::error_code error;
  fs::recursive_directory_iterator entry(directory, fs::directory_options::skip_permission_denied, error);
  for (int count = 0; !error && entry != fs::end(entry) && count < kMaxEntries; entry.increment(error)) {
    ++count;
    std::error_code ignored;
    if (entry->path().filename().string().find("tfevents") == std::string::npos ||
        !entry->is_regular_file(ignored))
      continue;
    offsets_.try_emplace(entry->path().string(), only_new ? entry->file_size(ignored) : 0);
  }
}

void EventFiles::read(const OnScalar& on_scalar) {
  for (auto& [path, offset] : offsets_) {
    std::error_code error;
    std::uint64_t size = fs::file_size(path, error);
    if (error || size <= offset) continue;
    std::ifstream in(path, std::ios::binary);
    std::string run = fs::path(path).parent_path().filename().string();
    while (size - offset >= kHeaderSize + kFooterSize) {
      char header[kHeaderSize];
      if (!in.seekg(static_cast<std::streamoff>(offset)).read(header, sizeof header)) break;
      std::uint64_t length = 0;
      std::memcpy(&length, header, sizeof length);
      if (length > size - offset - kHeaderSize - kFooterSize) break;
      offset += kHeaderSize + length + kFooterSize;
      if (length > kMaxEventSize) continue;
      std::string event(length, '\0');
      if (in.read(event.data(), static_cast<std::streamsize>(length))) read_event(run, event, on_scalar);
    }
  }
}

}  // namespace troupe::sweep
