#include "actors/data/steps/shard_file.h"

#include <fmt/core.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>

#include "actors/data/read/record_json.h"
#include "actors/support/checked.h"
#include "actors/support/directories/temporary.h"
#include "core/os/files.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kRowGroupBytes = 16 << 20;

std::vector<RowSet> pieces_of(const RowSet& rows, std::size_t bytes) {
  const std::size_t count = std::clamp<std::size_t>(rows.bytes() / bytes, 1, rows.size());
  std::vector<RowSet> pieces;
  for (std::size_t i = 0, begin = 0; i < count; begin += pieces[i++].size())
    pieces.push_back(rows.slice(begin, (i + 1) * rows.size() / count - begin));
  return pieces;
}

void write_json_lines(const std::string& path, const RowSet& rows, bool is_compressed) {
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> file(::gzopen(path.c_str(), is_compressed ? "wbe3" : "wbeT"),
                                                     ::gzclose);
  bool is_written = file != nullptr;
  for (const RowSet& piece : pieces_of(rows, kPart)) {
    const std::string lines = piece.json_lines();
    is_written = is_written && ::gzfwrite(lines.data(), 1, lines.size(), file.get()) == lines.size();
  }
  if (!is_written || ::gzclose(file.release()) != Z_OK)
    throw_failure(system_error(errno, "cannot write " + path));
}

// Returns a description of each file, whose name is `path` with its number.
Record write_files(Record settings, const std::string& path, const RowSet& rows) {
  if (const std::string format = settings.at("format"); format.starts_with("jsonl")) {
    write_json_lines(path + "0", rows, format.ends_with(".gz"));
    return Record::array({{{"directory", ""}, {"schema", ""}, {"irregular", Record::array()}}});
  }
  settings.update({{"path", path}, {"is_plain", rows.is_plain()}});
  std::vector<Buffer> parts;
  // Python converts one piece at a time. The rows of troupe.data are in columns already.
  for (const RowSet& piece : rows.is_plain() ? pieces_of(rows, kRowGroupBytes) : std::vector{rows})
    settings["inputs"].push_back(piece.describe(parts));
  return PythonWorker::shared().exchange("write_table", std::move(settings), parts).fields.at("files");
}

}  // namespace

void write_shard(const Record& settings, const RowSet& rows, Block& block) {
  const fs::path staging = settings.at("staging").get<std::string>();
  std::optional<directories::TemporaryDirectory> own;
  if (::access(staging.c_str(), W_OK) != 0) own.emplace();
  const fs::path directory = own ? fs::path(own->path()) : staging;
  // An attempt that has been given up for dead may still be writing its own file.
  std::random_device random;
  const std::string prefix = fmt::format("{:08x}{:08x}-", random(), random());
  std::size_t number = 0;
  for (const Record& file : write_files(settings, directory / prefix, rows)) {
    const std::string name = prefix + std::to_string(number++);
    block.shards.push_back({name, file.at("directory"), file.at("schema"), file.at("irregular")});
    if (own) {
      block.shard_contents.push_back(put(checked(read_file(directory / name))));
      continue;
    }
    // A cached block is valid only with its shards.
    block.opened_files.push_back(state_of_file(directory / name));
  }
}

}  // namespace troupe::data
