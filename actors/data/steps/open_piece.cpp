#include "actors/data/steps/open_piece.h"

#include <optional>
#include <utility>

#include "actors/data/base/unlinked_file.h"
#include "actors/data/read/bytes.h"
#include "actors/data/read/dataset_names.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/partition.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

Record partition_of(const File& file) {
  return file.partition.empty() ? Record::object() : parse_json(file.partition);
}

RowSet rows_of_input(const PythonParts& reply, const Plan& plan, const Piece& piece, Block& block) {
  std::vector<RowTag> tags(rows_in_reply(reply, 0));
  for (RowTag& tag : tags) tag.origin = {piece.id, block.lines++};
  block.records += tags.size();
  RowSet rows(plan.settings.is_plain);
  rows.add_reply(reply, 0, tags);
  return rows;
}

void read_table(const Plan& plan, const Piece& piece, Block& block, const std::function<void(RowSet)>& use) {
  const detail::Settings& settings = plan.settings;
  const File& file = piece.files.at(0);
  Record request = table_request(file, piece.part.layout.format);
  request.update({{"begin", piece.begin},
                  {"end", piece.end == 0 ? Record() : Record(piece.end)},
                  {"fields", settings.has_fields ? settings.needed_fields : std::vector{settings.column}},
                  {"optional_fields", settings.optional_fields},
                  {"needs_fields", !settings.has_fields},
                  {"partition", partition_of(file)},
                  {"is_plain", settings.is_plain},
                  {"block_bytes", plan.block_bytes()}});
  std::optional<UnlinkedFile> copy;
  for (std::size_t number = 0;; ++number) {
    PythonParts reply;
    try {
      if (piece.end == 0 &&
          !copy) {  // The file is compressed or remote, and both formats need random access.
        copy.emplace("troupe-table");
        const std::unique_ptr<Bytes> source = open_decompressed(file);
        for (std::string bytes; !(bytes = source->read_up_to(1 << 20)).empty();) copy->write(bytes);
        copy->flush();
        request["path"] = copy->path();
      }
      request["block"] = number;
      reply = PythonWorker::shared().exchange("read_table", request);
    } catch (const InvalidArgument& error) {
      if (!settings.skips_damaged_files) throw;
      block.damage = error.error().message;
    }
    if (reply.parts.empty()) return;
    use(rows_of_input(reply, plan, piece, block));
  }
}

RowSet read_files(const Plan& plan, const Piece& piece, Block& block) {
  Record request = {{"is_plain", plan.settings.is_plain}, {"column", ""}};
  if (plan.settings.is_plain) request["column"] = media_kind(piece.files.at(0).path);
  std::vector<Buffer> contents;
  for (const File& file : piece.files) {
    contents.push_back(Buffer::of(open_stored(file)->read_up_to(file.size + 1)));
    if (contents.back().bytes.size() != file.size)
      reject_file(file.path, "has changed its size during the run");
    request["paths"].push_back(file.path);
    request["partitions"].push_back(partition_of(file));
  }
  return rows_of_input(PythonWorker::shared().exchange("read_files", request, contents), plan, piece, block);
}

}  // namespace

Record table_request(const File& file, Format format) {
  return {{"name", file.path}, {"path", file.path}, {"is_parquet", format == Format::parquet}};
}

Buffer open_text(const Piece& piece) {
  if (piece.source == Piece::Source::part) return piece.text ? open_bytes(piece.text) : Buffer();
  return Buffer::of(read_lines(piece.files.at(0).path, piece.begin, piece.end));
}

void open_rows(const Plan& plan, const Piece& piece, Block& block, const std::function<void(RowSet)>& use) {
  if (piece.source == Piece::Source::table) return read_table(plan, piece, block, use);
  if (piece.source == Piece::Source::files) return use(read_files(plan, piece, block));
  RowSet rows(plan.settings.is_plain);
  if (piece.source == Piece::Source::slices) {
    rows.add_slices(piece.slices);
    rows = order_partition(rows, piece.order);
  } else {
    rows.add_stored(piece.rows);
  }
  use(piece.keying ? with_random_keys(std::move(rows), *piece.keying) : std::move(rows));
}

}  // namespace troupe::data
