#include "actors/data/rows/rows_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "actors/support/checked.h"

namespace troupe::data {
namespace {

static_assert(sizeof(RowsHeader) == 64);

std::uint32_t token_width(std::uint32_t tokens_below) { return tokens_below <= 1 << 16 ? 2 : 4; }
std::uint64_t token_bytes(const RowsHeader& header) { return std::uint64_t{header.length} * header.width; }
std::uint64_t mask_bytes(const RowsHeader& header) { return (std::uint64_t{header.length} + 7) / 8; }
// A row of version 2 has the tokens, two masks, padding to a multiple of 4, and the number of used tokens.
std::uint64_t stride_with_masks(const RowsHeader& header) {
  return (token_bytes(header) + 2 * mask_bytes(header) + 7) / 4 * 4;
}

void write_header(const RowsHeader& header, UnlinkedFile& file) {
  file.rewind();
  file.write_values(std::span(&header, 1));
  file.flush();
}

template <class Stored>
void store_tokens(const std::vector<Token>& tokens, Token padding, std::span<Stored> to) {
  std::fill(std::copy(tokens.begin(), tokens.end(), to.begin()), to.end(), static_cast<Stored>(padding));
}

template <class T>
T value_at(const char* bytes) {
  T value{};
  std::memcpy(&value, bytes, sizeof value);
  return value;
}

}  // namespace

RowsWriter::RowsWriter(std::uint32_t length, std::uint32_t tokens_below) {
  header_.width = token_width(tokens_below);
  header_.length = length;
  write_header(header_, file_);
}

void RowsWriter::add(const RowList& rows) {
  if (header_.width == 4) {
    file_.write_values(std::span(rows.tokens));
  } else {
    std::vector<std::uint16_t> narrow(rows.tokens.begin(), rows.tokens.end());
    file_.write_values(std::span(narrow));
  }
  used_.insert(used_.end(), rows.used.begin(), rows.used.end());
}

void RowsWriter::finish() {
  file_.write_values(std::span(used_));
  header_.rows = used_.size();
  write_header(header_, file_);
}

ExampleRowsWriter::ExampleRowsWriter(std::uint32_t length, std::uint32_t tokens_below, Token padding,
                                     bool keeps_fields)
    : padding_(padding) {
  header_.width = token_width(tokens_below);
  header_.length = length;
  write_header(header_, file_);
  if (keeps_fields) fields_.emplace("troupe-fields");
}

void ExampleRowsWriter::add(const ExampleRow& row) {
  buffer_.assign(stride_with_masks(header_), 0);
  if (header_.width == 4)
    store_tokens(row.tokens, padding_,
                 std::span(reinterpret_cast<std::uint32_t*>(buffer_.data()), header_.length));
  else
    store_tokens(row.tokens, padding_,
                 std::span(reinterpret_cast<std::uint16_t*>(buffer_.data()), header_.length));
  auto* loss = reinterpret_cast<std::uint8_t*>(buffer_.data() + token_bytes(header_));
  auto* starts = loss + mask_bytes(header_);
  auto used = static_cast<std::uint32_t>(row.tokens.size());
  const std::uint8_t* values = row.loss_mask.data();
  for (std::uint32_t first = 0; first < used; first += 8) {
    unsigned bits = 0;
    for (std::uint32_t bit = 0; bit < std::min(8U, used - first); ++bit)
      bits |= unsigned{values[first + bit]} << bit;
    loss[first / 8] = static_cast<std::uint8_t>(bits);
  }
  for (std::uint32_t start : row.starts) starts[start / 8] |= static_cast<std::uint8_t>(1U << start % 8);
  std::memcpy(&buffer_[buffer_.size() - sizeof used], &used, sizeof used);
  file_.write(buffer_);
  ++header_.rows;
  if (!fields_) return;
  fields_->write(row.fields);
  field_offsets_.push_back(field_offsets_.back() + row.fields.size());
}

void ExampleRowsWriter::finish(std::string_view metadata) {
  if (fields_) {
    std::uint64_t fields_at = file_.position();
    for (std::uint64_t& offset : field_offsets_) offset += fields_at;
    file_.append(*fields_);
    header_.field_offsets_at = file_.position();
    file_.write_values(std::span(field_offsets_));
  }
  header_.metadata_at = file_.position();
  file_.write(metadata);
  file_.write("\n");
  write_header(header_, file_);
}

RowsFile::RowsFile(const std::string& path) {
  int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  struct stat found{};
  if (file < 0 || ::fstat(file, &found) != 0) throw_failure(system_error(errno, "cannot read " + path));
  size_ = static_cast<std::size_t>(found.st_size);
  void* bytes = size_ < sizeof header_ ? MAP_FAILED : ::mmap(nullptr, size_, PROT_READ, MAP_SHARED, file, 0);
  ::close(file);
  if (bytes != MAP_FAILED) {
    bytes_ = static_cast<const char*>(bytes);
    if (has_valid_layout()) return;
    ::munmap(bytes, size_);
  }
  throw_invalid("{} is not a prepared dataset that this version of Troupe can read", path);
}

RowsFile::~RowsFile() { ::munmap(const_cast<char*>(bytes_), size_); }

bool RowsFile::has_valid_layout() {
  header_ = value_at<RowsHeader>(bytes_);
  std::string_view mark(header_.mark, ::strnlen(header_.mark, sizeof header_.mark));
  has_masks_ = mark == "troupe rows 2\n";
  stride_ = has_masks_ ? stride_with_masks(header_) : token_bytes(header_);
  if ((header_.width != 2 && header_.width != 4) || stride_ == 0 || rows() > size_ / stride_) return false;
  std::uint64_t rows_end = sizeof header_ + rows() * stride_;
  if (!has_masks_) return mark == "troupe rows 1\n" && size_ == rows_end + rows() * sizeof(std::uint32_t);
  if (header_.metadata_at < rows_end || header_.metadata_at >= size_ || bytes_[size_ - 1] != '\n')
    return false;
  return header_.field_offsets_at == 0 ||
         header_.field_offsets_at == header_.metadata_at - (rows() + 1) * sizeof(std::uint64_t);
}

const char* RowsFile::row_start(std::uint64_t row) const {
  if (row >= rows()) throw_invalid("row {} is out of range: the dataset has {} rows", row, rows());
  return bytes_ + sizeof header_ + row * stride_;
}

std::uint32_t RowsFile::used_tokens(std::uint64_t row) const {
  constexpr std::size_t kSize = sizeof(std::uint32_t);
  return value_at<std::uint32_t>(has_masks_ ? row_start(row) + stride_ - kSize
                                            : bytes_ + sizeof header_ + rows() * stride_ + row * kSize);
}

void RowsFile::add(std::uint64_t row, RowList& to) const {
  const char* tokens = row_start(row);
  if (header_.width == 4) {
    const auto* from = reinterpret_cast<const std::uint32_t*>(tokens);
    to.tokens.insert(to.tokens.end(), from, from + length());
  } else {
    const auto* from = reinterpret_cast<const std::uint16_t*>(tokens);
    to.tokens.insert(to.tokens.end(), from, from + length());
  }
  to.used.push_back(used_tokens(row));
}

void RowsFile::read_masks(std::uint64_t row, std::span<bool> loss_mask,
                          std::span<std::int32_t> positions) const {
  const auto* loss = reinterpret_cast<const std::uint8_t*>(row_start(row) + token_bytes(header_));
  auto is_set = [](const std::uint8_t* mask, std::uint32_t i) { return (mask[i / 8] >> i % 8 & 1) != 0; };
  std::uint32_t used = used_tokens(row);
  std::int32_t position = 0;
  for (std::uint32_t i = 0; i < length(); ++i) {
    if (i == used || (has_masks_ && is_set(loss + mask_bytes(header_), i))) position = 0;
    positions[i] = position++;
    loss_mask[i] = has_masks_ ? is_set(loss, i) : i < used;
  }
}

std::string_view RowsFile::kept_fields(std::uint64_t row) const {
  (void)row_start(row);
  if (!has_masks_ || header_.field_offsets_at == 0) return {};
  const char* offsets = bytes_ + header_.field_offsets_at + row * sizeof(std::uint64_t);
  auto begin = value_at<std::uint64_t>(offsets);
  return std::string_view(bytes_, size_)
      .substr(begin, value_at<std::uint64_t>(offsets + sizeof begin) - begin);
}

std::string_view RowsFile::metadata() const {
  return has_masks_ ? std::string_view(bytes_, size_ - 1).substr(header_.metadata_at) : std::string_view();
}

}  // namespace troupe::data
