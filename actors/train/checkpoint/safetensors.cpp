#include "actors/train/checkpoint/safetensors.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "actors/support/checked.h"
#include "actors/train/checkpoint/checkpoint_reader.h"
#include "actors/train/checkpoint/chunk.h"
#include "actors/train/report/announce.h"
#include "core/os/files.h"

namespace troupe::train {
namespace {

// In the order of DType.
constexpr std::array<const char*, kDTypes> kSafetensorsTypes = {
    "F16", "BF16", "F32", "F64", "I8", "I16", "I32", "I64", "U8", "U16", "U32", "U64", "BOOL"};
constexpr std::uint64_t kMaxHeaderBytes = 100'000'000;  // The format's limit.

[[noreturn]] void throw_invalid_file(const std::string& file, const std::string& reason) {
  throw_invalid("{} is not a valid safetensors file: {}", file, reason);
}

// Reads a shape or the offsets of a tensor.
std::vector<std::int64_t> read_sizes(const std::string& file, const std::string& tensor,
                                     const nlohmann::json& entry, const char* field) {
  auto refuse = [&](const nlohmann::json& value) {
    throw_invalid_file(
        file, fmt::format("{} of tensor {} must be a list of integers from 0 to 2^63 - 1, got {:.100}", field,
                          tensor, value.is_primitive() ? value.dump() : value.type_name()));
  };
  const nlohmann::json& list = entry.at(field);
  if (!list.is_array()) refuse(list);
  for (const nlohmann::json& size : list)
    if (!size.is_number_unsigned() || size.get<std::uint64_t>() > INT64_MAX) refuse(size);
  return list.get<std::vector<std::int64_t>>();
}

// Returns nothing after an overflow. The other dimensions of an empty tensor must not overflow either,
// because its strides are their products.
std::optional<std::int64_t> byte_count(DType dtype, const std::vector<std::int64_t>& shape) {
  auto bytes = static_cast<std::int64_t>(size_of(dtype));
  for (std::int64_t size : shape)
    if (size > 0 && __builtin_mul_overflow(bytes, size, &bytes)) return std::nullopt;
  return std::ranges::count(shape, 0) > 0 ? 0 : bytes;
}

std::string header_of(const TensorSource& source, const std::vector<ExportedTensor>& tensors,
                      std::uint64_t step) {
  nlohmann::ordered_json header;
  header["__metadata__"] = {{"format", "pt"}, {"step", std::to_string(step)}};
  std::size_t offset = 0;
  for (const ExportedTensor& tensor : tensors) {
    const std::vector<std::int64_t>& shape = source.shapes().at(tensor.source_name);
    std::size_t end = offset + static_cast<std::size_t>(detail::element_count(shape)) * size_of(tensor.dtype);
    header[tensor.name] = {{"dtype", kSafetensorsTypes.at(static_cast<std::size_t>(tensor.dtype))},
                           {"shape", shape},
                           {"data_offsets", {offset, end}}};
    offset = end;
  }
  std::string text = header.dump();
  text.append((8 - text.size() % 8) % 8, ' ');
  std::uint64_t size = text.size();
  return std::string(reinterpret_cast<const char*>(&size), sizeof size) + text;
}

bool overflows_f16(const Tensor& elements) {
  constexpr float kFirstOverflow = 65520;  // Smaller values round to at most 65504.
  Tensor floats = elements.to(DType::f32);
  return std::ranges::any_of(floats.span<float>(), [](float value) {
    return std::isfinite(value) && std::abs(value) >= kFirstOverflow;
  });
}

}  // namespace

SafetensorsReader::SafetensorsReader(const std::string& path) {
  if (!std::filesystem::is_directory(path)) {
    add_file(path);
    return;
  }
  if (std::string index = path + "/model.safetensors.index.json"; std::filesystem::exists(index)) {
    add_indexed_files(index);
    return;
  }
  for (const auto& entry : std::filesystem::directory_iterator(path)) {
    bool is_hidden = entry.path().filename().string().starts_with('.');
    if (entry.path().extension() == ".safetensors" && !is_hidden) add_file(entry.path());
  }
  if (shapes_.empty())
    throw_failure(Error(ErrorKind::not_found, path + " contains no *.safetensors file with tensors"));
}

void SafetensorsReader::add_indexed_files(const std::string& index) {
  std::set<std::string> files;
  try {
    auto content = nlohmann::json::parse(std::ifstream(index));
    for (const auto& file : content.at("weight_map")) files.insert(file.get<std::string>());
  } catch (const nlohmann::json::exception& error) {
    throw_invalid("{} is not a valid index: {}", index, error.what());
  }
  for (const std::string& file : files) add_file(std::filesystem::path(index).parent_path() / file);
}

void SafetensorsReader::add_file(const std::string& file) {
  std::ifstream stream(file, std::ios::binary);
  if (!stream) throw_failure(system_error(errno, "cannot read " + file));
  std::uint64_t file_bytes = std::filesystem::file_size(file);
  std::uint64_t header_bytes = 0;
  stream.read(reinterpret_cast<char*>(&header_bytes), sizeof header_bytes);
  if (!stream || header_bytes > std::min(kMaxHeaderBytes, file_bytes - sizeof header_bytes))
    throw_invalid_file(file, "it has no header; is it a Git LFS pointer, or a file of torch.save()?");
  std::string text(header_bytes, 0);
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  std::uint64_t data_start = sizeof header_bytes + header_bytes;
  try {
    auto header = nlohmann::json::parse(text);
    for (const auto& [name, entry] : header.items()) {
      if (name == "__metadata__") continue;
      auto type = std::ranges::find(kSafetensorsTypes, entry.at("dtype").get<std::string>());
      if (type == kSafetensorsTypes.end())
        throw_invalid_file(
            file, fmt::format("tensor {} has the unsupported dtype {}", name, entry.at("dtype").dump()));
      auto dtype = static_cast<DType>(type - kSafetensorsTypes.begin());
      std::vector<std::int64_t> shape = read_sizes(file, name, entry, "shape");
      std::optional<std::int64_t> bytes = byte_count(dtype, shape);
      if (!bytes)
        throw_invalid_file(
            file, fmt::format("shape of tensor {} must describe fewer than 2^63 bytes, got [{}]", name,
                              fmt::join(shape, ", ")));
      std::vector<std::int64_t> offsets = read_sizes(file, name, entry, "data_offsets");
      if (offsets.size() != 2)
        throw_invalid_file(file, fmt::format("data_offsets of tensor {} must have 2 elements, got {}", name,
                                             offsets.size()));
      std::int64_t begin = offsets[0];
      std::int64_t end = offsets[1];
      if (static_cast<std::uint64_t>(end) > file_bytes - data_start || end - begin != bytes)
        throw_invalid_file(file, fmt::format("the data of tensor {} is truncated", name));
      auto [location, is_new] =
          locations_.emplace(name, Location{file, static_cast<std::int64_t>(data_start + begin), dtype});
      if (!is_new)
        throw_invalid("tensor {} is in both {} and {}; pass one of the files", name, location->second.file,
                      file);
      shapes_[name] = std::move(shape);
    }
  } catch (const nlohmann::json::exception& error) {
    throw_invalid_file(file, error.what());
  }
}

Tensor SafetensorsReader::read(const std::string& name, std::int64_t offset, std::int64_t count) {
  const Location& location = locations_.at(name);
  Tensor elements = Tensor::empty(location.dtype, {count});
  std::ifstream stream(location.file, std::ios::binary);
  stream.seekg(location.first_byte + offset * static_cast<std::int64_t>(size_of(location.dtype)));
  stream.read(static_cast<char*>(elements.data()), static_cast<std::streamsize>(elements.nbytes()));
  if (!stream) throw_invalid_file(location.file, "cannot read tensor " + name);
  if (location.dtype == DType::boolean) {  // A bool with a byte other than 0 or 1 has undefined behavior.
    for (std::uint8_t& byte : std::span(static_cast<std::uint8_t*>(elements.data()), elements.nbytes()))
      byte = byte != 0 ? 1 : 0;
  }
  return elements;
}

void write_safetensors(TensorSource& source, const std::vector<ExportedTensor>& tensors, std::uint64_t step,
                       const std::string& path) {
  FileReplacement file = checked(FileReplacement::begin(path, {.mode = kSharedFileMode}));
  checked(file.append(header_of(source, tensors, step)));
  for (const ExportedTensor& tensor : tensors) {
    std::int64_t size = detail::element_count(source.shapes().at(tensor.source_name));
    constexpr auto kStride = static_cast<std::int64_t>(kChunk);
    bool overflows = false;
    for (std::int64_t offset = 0; offset < size; offset += kStride) {
      Tensor stored = source.read(tensor.source_name, offset, std::min(kStride, size - offset));
      overflows = overflows || (tensor.dtype == DType::f16 && overflows_f16(stored));
      Tensor elements = stored.to(tensor.dtype);
      checked(file.append({static_cast<const char*>(elements.data()), elements.nbytes()}));
    }
    if (overflows)
      announce(tensor.name +
               " has values beyond the range of f16, which became infinite; bf16 can hold them");
  }
  checked(file.commit(path));
}

std::size_t export_safetensors(const Manifest& manifest, Blobs& blobs, const std::string& path,
                               std::optional<DType> floating_type) {
  std::vector<ExportedTensor> tensors;
  for (const StoredTensor& stored : manifest.tensors) {
    if (stored.role == detail::TensorRole::optimizer) continue;
    DType dtype = is_floating(stored.dtype) ? floating_type.value_or(stored.dtype) : stored.dtype;
    tensors.push_back({stored.name, stored.name, dtype});
    for (const std::string& alias : stored.aliases) tensors.push_back({alias, stored.name, dtype});
  }
  // With the widest types first, every tensor is aligned.
  std::ranges::stable_sort(tensors, std::greater<>(),
                           [](const ExportedTensor& tensor) { return size_of(tensor.dtype); });
  CheckpointReader reader(manifest, blobs, false);
  write_safetensors(reader, tensors, manifest.step, path);
  return tensors.size();
}

}  // namespace troupe::train
