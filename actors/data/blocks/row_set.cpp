#include "actors/data/blocks/row_set.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <map>
#include <numeric>
#include <utility>

#include "actors/data/blocks/arrow_layout.h"
#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/record_json.h"
#include "actors/data/read/records.h"

namespace troupe::data {
namespace {

// Reading a block can mean computing it again, which takes as long as the user's functions do.
constexpr std::chrono::hours kBlockTimeout{1};
constexpr std::size_t kBlockAlignment = 64;

struct BlockTrailer {
  std::uint64_t data_size = 0, rows = 0, description_size = 0, suffix_size = 0;
};

std::size_t padded(std::size_t size) {
  return (size + kBlockAlignment - 1) / kBlockAlignment * kBlockAlignment;
}

BlockTrailer trailer_of(std::string_view encoded) {
  BlockTrailer trailer;
  std::memcpy(&trailer, encoded.data() + encoded.size() - sizeof trailer, sizeof trailer);
  return trailer;
}

// `ending` is an encoded block or its suffix.
std::string_view tags_of(std::string_view ending) {
  BlockTrailer trailer = trailer_of(ending);
  return ending.substr(ending.size() - trailer.suffix_size, trailer.rows * sizeof(RowTag));
}

template <class T>
std::string_view bytes_of(const std::vector<T>& values) {
  return {reinterpret_cast<const char*>(values.data()), std::span(values).size_bytes()};
}

}  // namespace

struct RowSet::Part {
  Part(Buffer its_data, std::string its_description, std::size_t its_rows)
      : data(std::move(its_data)), description(std::move(its_description)), rows(its_rows) {
    for (std::size_t at = 0; !is_table() && at < data.bytes.size(); ends.push_back(at))
      at = data.bytes.find('\n', at) + 1;
  }
  explicit Part(const Buffer& encoded)
      : Part(data_of_block(encoded),
             std::string(tags_of(encoded.bytes).end(), trailer_of(encoded.bytes).description_size),
             trailer_of(encoded.bytes).rows) {}

  bool is_table() const { return !description.empty(); }
  Buffer lines(std::size_t first, std::size_t count) const {
    std::size_t begin = first == 0 ? 0 : ends[first - 1];
    return data.part(begin, ends[first + count - 1] - begin);
  }

  Buffer data;
  std::string description;  // JSON. It is empty for lines.
  std::size_t rows;
  std::vector<std::size_t> ends;  // Of the lines.
  std::optional<StoredRows> stored;
};

std::size_t rows_in_reply(const PythonParts& reply, std::size_t part) {
  const Record& description = reply.fields.at("parts").at(part);
  return description.is_null() ? lines_in(reply.parts.at(part).bytes)
                               : description.at("rows").get<std::size_t>();
}

Buffer open_bytes(const ObjectRef<std::string>& object) {
  Object<std::string> opened = object.get(kBlockTimeout);
  return {*opened, opened.owner()};
}

Buffer data_of_block(const Buffer& encoded) { return encoded.part(0, trailer_of(encoded.bytes).data_size); }

StoredRows store_encoded(std::string_view data, std::string_view suffix) {
  const std::size_t size = data.size() + suffix.size();
  ObjectSpace space = troupe::detail::object_space(size, kObjectPatience);
  space.write(0, std::as_bytes(std::span(data)));
  space.write(data.size(), std::as_bytes(std::span(suffix)));
  const std::string_view whole(reinterpret_cast<const char*>(space.bytes()), size), tags = tags_of(whole);
  const BlockTrailer trailer = trailer_of(whole);
  StoredRows stored{
      {}, trailer.rows, trailer.data_size, XXH3_64bits(tags.data(), tags.size()), Hash().add(whole).end()};
  stored.object = ObjectRef<std::string>(space.seal(size));
  return stored;
}

void RowSet::add_part(std::shared_ptr<const Part> part, std::span<const RowTag> tags) {
  for (std::uint32_t i = 0; i < tags.size(); ++i)
    rows_.push_back({static_cast<std::uint32_t>(parts_.size()), i, tags[i]});
  parts_.push_back(std::move(part));
}

void RowSet::add_lines(Buffer lines, std::span<const RowTag> tags) {
  add_part(std::make_shared<Part>(std::move(lines), "", tags.size()), tags);
}

void RowSet::add_reply(const PythonParts& reply, std::size_t part, std::span<const RowTag> tags) {
  const Record& description = reply.fields.at("parts").at(part);
  add_part(std::make_shared<Part>(reply.parts.at(part), description.is_null() ? "" : dump_json(description),
                                  tags.size()),
           tags);
}

void RowSet::add_encoded(const Buffer& encoded) {
  std::vector<RowTag> tags(trailer_of(encoded.bytes).rows);
  std::ranges::copy(tags_of(encoded.bytes), reinterpret_cast<char*>(tags.data()));
  add_part(std::make_shared<Part>(encoded), tags);
}

void RowSet::add_stored(const Selection& selection) {
  const auto first = static_cast<std::uint32_t>(parts_.size());
  std::vector<std::string_view> tags;
  for (const StoredRows& block : selection.blocks) {
    Buffer encoded = open_bytes(block.object);
    auto part = std::make_shared<Part>(encoded);
    part->stored = block;
    parts_.push_back(std::move(part));
    tags.push_back(tags_of(encoded.bytes));
  }
  rows_.reserve(rows_.size() + selection.rows);
  for (const RowRange& range : selection.ranges) {
    for (std::uint32_t row = range.begin; row < range.begin + range.count; ++row) {
      rows_.push_back({first + range.block, row});
      std::memcpy(&rows_.back().tag, &tags[range.block][row * sizeof(RowTag)], sizeof(RowTag));
    }
  }
}

void RowSet::add_slices(const std::vector<ObjectSlice<char>>& slices) {
  auto bytes = std::make_shared<const std::vector<char>>(read_slices(slices, kBlockTimeout));
  const char* next = bytes->data();
  for (const ObjectSlice<char>& slice : slices) {
    add_encoded({{next, slice.size()}, bytes});
    next += slice.size();
  }
}

void RowSet::add(const RowSet& other) {
  for (Row row : other.rows_) {
    row.part += static_cast<std::uint32_t>(parts_.size());
    rows_.push_back(row);
  }
  parts_.insert(parts_.end(), other.parts_.begin(), other.parts_.end());
  has_new_keys_ |= other.has_new_keys_;
}

bool RowSet::has_tables() const {
  return std::ranges::any_of(rows_, [&](const Row& row) { return parts_[row.part]->is_table(); });
}

std::size_t RowSet::bytes() const {
  double sum = 0;
  for (const Row& row : rows_)
    sum += static_cast<double>(parts_[row.part]->data.bytes.size()) /
           static_cast<double>(parts_[row.part]->rows);
  return static_cast<std::size_t>(sum);
}

std::vector<RowTag> RowSet::tags() const {
  std::vector<RowTag> all(size());
  std::ranges::transform(rows_, all.begin(), &Row::tag);
  return all;
}

void RowSet::set_key(std::size_t row, std::uint64_t key) {
  rows_[row].tag.key = key;
  has_new_keys_ = true;
}

RowSet RowSet::pick(std::span<const std::size_t> rows) const {
  RowSet picked(is_plain_);
  picked.has_new_keys_ = has_new_keys_;
  picked.parts_ = parts_;
  picked.rows_.reserve(rows.size());
  for (std::size_t row : rows) picked.rows_.push_back(rows_.at(row));
  return picked;
}

RowSet RowSet::slice(std::size_t begin, std::size_t count) const {
  RowSet sliced = pick({});
  auto rows = std::span(rows_).subspan(begin, count);
  sliced.rows_.assign(rows.begin(), rows.end());
  return sliced;
}

std::vector<std::string> RowSet::columns() const {
  std::vector<std::string> names;
  std::set<std::string> known;
  std::vector<bool> is_seen(parts_.size());
  for (const Row& row : rows_) {
    if (is_seen[row.part] || !parts_[row.part]->is_table()) continue;
    is_seen[row.part] = true;
    const Record description = parse_json(parts_[row.part]->description);
    for (const std::string name : description.at("columns"))
      if (known.insert(name).second) names.push_back(name);
  }
  return names;
}

std::vector<std::string> RowSet::columns_with(const std::optional<UsedFields>& fields) const {
  std::vector<std::string> all = columns();
  if (!fields) return all;
  auto holds = [](const std::string& name, const std::string& path) {
    return path == name || path.starts_with(name + ".");
  };
  for (const std::string& path : fields->needed)
    if (std::ranges::none_of(all, [&](const std::string& name) { return holds(name, path); })) return all;
  std::vector<std::string> used = all;
  std::erase_if(used, [&](const std::string& name) {
    auto is_here = [&](const std::string& path) { return holds(name, path); };
    return std::ranges::none_of(fields->needed, is_here) && std::ranges::none_of(fields->optional, is_here);
  });
  return used.empty() ? all : used;
}

// The rows are of one part.
void RowSet::read_table(const std::optional<UsedFields>& fields, bool is_for_templates,
                        std::span<const std::size_t> rows, std::vector<Record>& records) const {
  const Part& part = *parts_[rows_[rows[0]].part];
  const RowSet own = pick(rows);
  const std::vector<std::string> names = own.columns_with(fields);
  const Record description = parse_json(part.description);
  if (!description.at("layout").is_null()) {
    const Record layout = parse_json(description["layout"].get_ref<const std::string&>());
    const ArrowBatch batch = open_layout(layout, part.data);
    std::vector<std::size_t> readable;
    for (std::size_t i = 0; i < layout.at("children").size(); ++i)
      if (std::ranges::count(names, batch.schema.children[i]->name) > 0 &&
          layout["children"][i].at("is_plain") == true && has_json_values(*batch.schema.children[i]))
        readable.push_back(i);
    if (readable.size() == names.size()) {
      for (std::size_t row : rows) {
        auto& members = (records[row] = Record::object()).get_ref<Record::object_t&>();
        members.reserve(readable.size());
        for (std::size_t i : readable)
          members.emplace_back(
              batch.schema.children[i]->name,
              value_at(*batch.schema.children[i], *batch.array.children[i], rows_[row].index));
      }
      return;
    }
  }
  PythonParts reply =
      own.ask_python("to_lines", {{"columns", names}, {"is_for_templates", is_for_templates}});
  std::size_t at = 0;
  for (std::size_t row : rows) records[row] = parse_json(next_line(reply.parts.at(0).bytes, at));
}

std::vector<Record> RowSet::records(const std::optional<UsedFields>& fields, bool is_for_templates) const {
  std::vector<Record> records(size());
  std::map<std::uint32_t, std::vector<std::size_t>> rows_by_table;
  for (std::size_t i = 0; i < size(); ++i) {
    const Part& part = *parts_[rows_[i].part];
    if (part.is_table())
      rows_by_table[rows_[i].part].push_back(i);
    else
      records[i] = parse_json(part.lines(rows_[i].index, 1).bytes);
  }
  for (const auto& [part, rows] : rows_by_table) read_table(fields, is_for_templates, rows, records);
  return records;
}

std::string RowSet::json_lines() const {
  std::string lines;
  if (has_tables()) {
    for (const Record& record : records()) {
      append_json(record, lines);
      lines += '\n';
    }
    return lines;
  }
  for (const Row& row : rows_) lines += parts_[row.part]->lines(row.index, 1).bytes;
  return lines;
}

ArrowBatch RowSet::arrow_batch() const {
  const RowSet table = as_table();
  const Part& part = *table.parts_[table.rows_[0].part];
  return open_layout(parse_json(parse_json(part.description).at("layout").get<std::string>()), part.data);
}

Record RowSet::describe(std::vector<Buffer>& parts) const {
  struct Span {
    std::int64_t first = INT64_MAX, end = 0;
    std::int64_t offset = 0;  // Of `first` among the rows that are sent.
  };
  std::vector<Span> spans(parts_.size());
  for (const Row& row : rows_) {
    spans[row.part].first = std::min<std::int64_t>(spans[row.part].first, row.index);
    spans[row.part].end = std::max<std::int64_t>(spans[row.part].end, row.index + 1);
  }
  Record described = Record::array();
  std::int64_t sent = 0;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    if (spans[i].end == 0) continue;
    const Part& part = *parts_[i];
    auto first = static_cast<std::size_t>(spans[i].first),
         count = static_cast<std::size_t>(spans[i].end) - first;
    spans[i].offset = std::exchange(sent, sent + spans[i].end - spans[i].first);
    parts.push_back(part.is_table() ? part.data : part.lines(first, count));
    described.push_back({part.is_table(), first, count});
  }
  std::vector<std::int64_t> indices;
  indices.reserve(size());
  bool is_in_order = sent == std::ssize(rows_);
  for (const Row& row : rows_) {
    indices.push_back(spans[row.part].offset + row.index - spans[row.part].first);
    is_in_order &= indices.back() + 1 == std::ssize(indices);
  }
  if (!is_in_order) parts.push_back(Buffer::of(std::string(bytes_of(indices))));
  return {{"parts", std::move(described)}, {"has_indices", !is_in_order}};
}

PythonParts RowSet::ask_python(std::string_view operation, Record request, std::vector<Buffer> more) const {
  std::vector<Buffer> parts;
  request["input"] = describe(parts);
  request["is_plain"] = is_plain_;
  std::ranges::move(more, std::back_inserter(parts));
  return PythonWorker::shared().exchange(operation, std::move(request), parts);
}

bool RowSet::is_one_block() const {
  if (rows_.empty() || parts_[rows_[0].part]->rows != size()) return false;
  for (std::size_t i = 0; i < size(); ++i)
    if (rows_[i].part != rows_[0].part || rows_[i].index != i) return false;
  return is_plain_ || parts_[rows_[0].part]->is_table();
}

std::vector<RowSet> RowSet::gather_in_python(const std::vector<std::size_t>& counts, bool has_layout,
                                             const std::vector<std::string>* columns) const {
  PythonParts reply = ask_python(
      "gather",
      {{"counts", counts}, {"has_layout", has_layout}, {"columns", columns ? Record(*columns) : Record()}});
  const std::vector<RowTag> all = tags();
  std::vector<RowSet> blocks;
  for (std::size_t i = 0, begin = 0; i < counts.size(); begin += counts[i++])
    blocks.emplace_back(is_plain_).add_reply(reply, i, std::span(all).subspan(begin, counts[i]));
  return blocks;
}

std::vector<RowSet> RowSet::compact(const std::vector<std::size_t>& counts, bool has_layout,
                                    const std::vector<std::string>* columns) const {
  if (counts.size() == 1 && columns == nullptr && is_one_block()) return {*this};
  if (!is_plain_ || has_tables()) return gather_in_python(counts, has_layout, columns);
  std::vector<RowSet> blocks;
  for (std::size_t i = 0, begin = 0; i < counts.size(); begin += counts[i++]) {
    const RowSet some = slice(begin, counts[i]);
    blocks.emplace_back(is_plain_).add_lines(Buffer::of(some.json_lines()), some.tags());
  }
  return blocks;
}

RowSet RowSet::as_table() const {
  const Part& first = *parts_[rows_.at(0).part];
  bool is_ready = is_one_block() && first.is_table() && !parse_json(first.description).at("layout").is_null();
  return is_ready ? *this : gather_in_python({size()}, true, nullptr).front();
}

std::string RowSet::suffix() const {
  const Part& part = *parts_[rows_.at(0).part];
  const std::size_t data_size = part.data.bytes.size();
  std::string tail = std::string(bytes_of(tags())) + part.description;
  tail.resize(padded(tail.size() + sizeof(BlockTrailer)));
  const BlockTrailer trailer{data_size, size(), part.description.size(), tail.size()};
  std::memcpy(&tail[tail.size() - sizeof trailer], &trailer, sizeof trailer);
  return tail.insert(0, padded(data_size) - data_size, 0);
}

std::string RowSet::encode() const { return std::string(parts_[rows_.at(0).part]->data.bytes) + suffix(); }

void RowSet::store(std::size_t block_bytes, Selection& to) const {
  if (rows_.empty()) return;
  const std::optional<StoredRows>& earlier = parts_[rows_[0].part]->stored;
  if (earlier && !has_new_keys_ && is_one_block()) return to.add(*earlier, 0, size());
  // A block may have twice the usual size, so that one which is a little too large is not cut.
  const std::size_t total = bytes();
  const std::size_t count = total < 2 * block_bytes ? 1 : std::min(total / block_bytes, size());
  std::vector<std::size_t> counts;
  for (std::size_t i = 0; i < count; ++i) counts.push_back((i + 1) * size() / count - i * size() / count);
  for (const RowSet& block : compact(counts, is_plain_))
    to.add(store_encoded(block.parts_[block.rows_[0].part]->data.bytes, block.suffix()), 0, block.size());
}

}  // namespace troupe::data
